// Package sealedpermit carries permits in a descriptor, each encrypted to its holder.
//
// Permits expire, and a new signing key voids them. If neither of two closed contacts holds a
// valid one, no packet can pass in either direction, and the two must pair again by
// invitation (06#security-considerations). An invitation is a descriptor and a permit, and
// needs only a private channel (05#invitations). The contact can look the descriptor up, so
// the permit travels in its ext (04#extensions), and no card has to open.
//
// docs/spec/link-format.md specifies the format. The package does no I/O.
package sealedpermit

import (
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// ID is the key in ext, and the profile that a descriptor lists while it has that key.
const ID = "ace-toolkit:sealed-permit:1"

// manifest gives the profile its digest (08#digests). No message of its type is sent.
const manifest = `{"id":"` + ID + `","messages":[{"schema":{"additionalProperties":false,"properties":{},"required":[],"type":"object"},"type":"` + ID + `"}]}`

const (
	// Max is the number of sealed permits that fit into an ext.
	Max = 4
	// entryBytes is more than a sealed permit needs in canonical JSON.
	entryBytes = 8000
	// frameBytes is more than the extension needs around its entries.
	frameBytes = 64
	// maxProfiles is the limit of 04#fields.
	maxProfiles = 32
)

// Rule says when a lapsed contact resumes. The first two runs publish a descriptor and a
// sealed permit, the third sends a request with it, and the fourth accepts that request.
// Upkeep takes these steps, and only ace maintain runs it more than once an hour.
const Rule = "resumes by itself, at the latest once you have each run ace twice, in turn and between an hour and six days apart"

// Room returns how many sealed permits fit into a descriptor with these profiles and ext.
func Room(profiles []descriptor.Profile, ext wire.Value) int {
	if len(profiles) >= maxProfiles || slices.ContainsFunc(profiles, isOurs) {
		return 0
	}
	return min(Max, max(0, wire.MaxExtBytes-len(ext.Canonical())-frameBytes)/entryBytes)
}

func isOurs(p descriptor.Profile) bool { return p.ID == ID }

// Add returns the profiles and ext of a descriptor that also carries the results of [Seal].
func Add(profiles []descriptor.Profile, ext wire.Value, sealed []wire.Value) ([]descriptor.Profile, wire.Value) {
	if len(sealed) == 0 {
		return profiles, ext
	}
	if ext.Kind() == wire.Null {
		ext = wire.NewObject()
	}
	return append(slices.Clip(profiles), descriptor.Profile{ID: ID, Digest: suite.Hex256([]byte(manifest))}),
		ext.With(ID, wire.NewObject(wire.M("permits", wire.NewArray(sealed...))))
}

// Without returns the profiles and ext that a descriptor's owner has chosen. It undoes [Add].
func Without(a *descriptor.PublishedAgent) ([]descriptor.Profile, wire.Value) {
	if _, ok := a.Ext.Get(ID); !ok {
		return a.Profiles, a.Ext
	}
	ext := a.Ext.Without(ID)
	if len(ext.Members()) == 0 {
		ext = wire.Value{}
	}
	return slices.DeleteFunc(slices.Clone(a.Profiles), isOurs), ext
}

// header binds a sealed permit to its purpose and to both identities.
func header(issuer, subject string) []byte { return []byte(ID + " " + issuer + " " + subject) }

// Seal encrypts a permit to its subject's published prekey. The result names neither the
// subject nor the prekey.
func Seal(permit, prekey []byte, issuer, subject string) (wire.Value, error) {
	public, err := suite.ParseEncapsulationKey(prekey)
	if err != nil {
		return wire.Value{}, err
	}
	secret, encapsulated, err := public.Encapsulate()
	if err != nil {
		return wire.Value{}, err
	}
	defer clear(secret)
	key := suite.PacketKey(secret, header(issuer, subject))
	defer clear(key)
	sealed, err := suite.Seal(key, permit, nil)
	return wire.NewString(wire.EncodeBase64(append(encapsulated, sealed...))), err
}

// Entries returns up to [Max] sealed permits of an ext. It skips malformed ones.
func Entries(ext wire.Value) (entries [][]byte) {
	value, _ := ext.Get(ID)
	list, _ := value.Get("permits")
	items := list.Items()
	for _, item := range items[:min(len(items), Max)] {
		text, _ := item.AsString()
		if entry, err := wire.DecodeBase64(text); err == nil && len(entry) > suite.KEMCiphertextBytes {
			entries = append(entries, entry)
		}
	}
	return entries
}

// Open returns the content of the first of [Entries] that is sealed to a prekey, or nil. The
// caller must verify it as a permit.
func Open(entries [][]byte, prekey *suite.Seed, issuer, subject string) []byte {
	private := suite.NewDecapsulationKey(prekey)
	defer private.Destroy()
	for _, entry := range entries {
		secret, err := private.Decapsulate(entry[:suite.KEMCiphertextBytes])
		if err != nil {
			continue
		}
		key := suite.PacketKey(secret, header(issuer, subject))
		permit, err := suite.Open(key, entry[suite.KEMCiphertextBytes:], nil)
		clear(secret)
		clear(key)
		if err == nil {
			return permit
		}
	}
	return nil
}
