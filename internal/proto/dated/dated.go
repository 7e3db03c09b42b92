// Package dated is the bundled profile ace-toolkit:dated:1. Its only message wraps another one,
// and adds the time of writing and a deadline. A packet's own timestamp is
// that of an attempt, which can be weeks after the writing.
//
// An endpoint lists the profile without installing it, so users can neither queue a wrapper
// nor name the profile in a contact request.
//
// docs/spec/dated-profile.md specifies the format. The package does no I/O.
package dated

import (
	_ "embed"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
)

// ID is the ID of the profile and the type of its message.
const ID = "ace-toolkit:dated:1"

// maxProfiles is the limit of 04#fields.
const maxProfiles = 32

//go:embed dated.json
var manifestText []byte

var manifest = sync.OnceValue(func() *profile.Manifest {
	m, err := profile.ParseManifest(manifestText)
	if err != nil {
		panic("ace: internal error: dated manifest: " + err.Error())
	}
	return m
})

// Times is what a wrapper adds to a message, in Unix seconds.
type Times struct {
	WrittenAt  int64
	ValidUntil int64 // the message is expired from this time on; 0 means never
}

// Add appends the profile to those of a descriptor, if one slot stays free for sealed permits.
func Add(profiles []descriptor.Profile) []descriptor.Profile {
	present := slices.ContainsFunc(profiles, func(p descriptor.Profile) bool { return p.ID == ID })
	if present || len(profiles)+2 > maxProfiles {
		return profiles
	}
	return append(slices.Clip(profiles), listing())
}

// Listed reports whether the owner of a descriptor accepts wrappers. agent may be nil.
func Listed(agent *descriptor.PublishedAgent) bool {
	return agent != nil && slices.Contains(agent.Profiles, listing())
}

func listing() descriptor.Profile { return descriptor.Profile{ID: ID, Digest: manifest().Digest} }

// Wrap returns the wrapper of a message, in the same thread.
//
// Code: invalid_body if the wrapper is too large or too deep for a packet.
func Wrap(inner packet.Content, times Times) (packet.Content, error) {
	members := []wire.Member{
		wire.M("writtenAt", wire.NewInt(times.WrittenAt)),
		wire.M("type", wire.NewString(inner.Type)),
		wire.M("schemaDigest", wire.NewString(inner.SchemaDigest)),
		wire.M("body", inner.Body),
	}
	if times.ValidUntil != 0 {
		members = append(members, wire.M("validUntil", wire.NewInt(times.ValidUntil)))
	}

	wrapper := inner
	wrapper.Type = ID
	wrapper.SchemaDigest = manifest().Messages[0].Digest
	wrapper.Body = wire.NewObject(members...)
	if _, err := wrapper.Canonical(); err != nil {
		return packet.Content{}, err
	}
	return wrapper, nil
}

// IsWrapper reports whether content has the wrapper's type and schema digest.
func IsWrapper(content packet.Content) bool {
	return content.Type == ID && content.SchemaDigest == manifest().Messages[0].Digest
}

// Unwrap undoes [Wrap]. The caller must check the inner type and body. Code: invalid_body.
func Unwrap(wrapper packet.Content) (packet.Content, Times, error) {
	r := wire.NewReader(wrapper.Body, "content.body")
	times := Times{WrittenAt: readTime(r, "writtenAt")}
	if r.Has("validUntil") {
		times.ValidUntil = readTime(r, "validUntil")
	}

	inner := wrapper
	inner.Type = r.Matching("type", "namespaced identifier", wire.IsNamespacedID)
	inner.SchemaDigest = r.HexDigest("schemaDigest")
	inner.Body = r.Value("body")
	if kind := inner.Body.Kind(); kind != wire.Object {
		r.FailMember("body", "is %s, not an object", kind)
	}

	if err := r.Close(); err != nil {
		return packet.Content{}, Times{}, fault.Wrap(fault.InvalidBody, err)
	}
	return inner, times, nil
}

// readTime refuses 0, which would otherwise turn a deadline in the past into no deadline.
func readTime(r *wire.Reader, name string) int64 {
	seconds := r.Int(name)
	if seconds < 1 {
		r.FailMember(name, "must be at least 1")
	}
	return seconds
}
