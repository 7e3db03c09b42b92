// Package peers keeps what one identity knows about other identities: their pinned key event
// logs, descriptors and card records, and the permits and prekeys exchanged with them. It
// neither sends packets nor decides who is admitted; package delivery does both.
//
// Start with [Directory.Load], which reads a [Peer] from the store. [Directory.Lookup] asks
// relays for a descriptor, and [Directory.Adopt] verifies and pins it.
//
// A method that takes a transaction never uses the network. A method that takes a context
// opens its own transactions, so the caller must not be inside one.
package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// CacheSize limits the entries of each per-peer cache in memory.
const CacheSize = 64

// Config configures a [Directory].
type Config struct {
	Identity  *kel.Identity
	Store     *store.Store
	Verify    descriptor.Options // with a cache of logs and without a pin
	Router    *route.Router
	OwnRelays []string // the identity's relays, beginning with its home
	Net       Net

	// OnNewPermit is called when a peer's permit arrives, unless it is already held and valid.
	// It runs just before tx stores the permit. After an error, the permit is not stored.
	OnNewPermit func(tx *store.Tx, permit NewPermit, now int64) error
	// OnNewDescriptor is called after tx has replaced a peer's descriptor with a different one.
	OnNewDescriptor func(tx *store.Tx, news NewDescriptor, now int64) error
	// OnKeyAnnounced is called when a peer is issued its first permit under a new signing key.
	OnKeyAnnounced func(tx *store.Tx, peer string, now int64) error
}

// Net is the relay operation that a [Directory] needs.
type Net interface {
	// Lookup asks a relay, anonymously, for the unverified PublishedAgent of an ACE ID.
	Lookup(ctx context.Context, relay, aceID string) (wire.Value, error)
}

// NewPermit describes a permit that has arrived.
type NewPermit struct {
	Peer   string
	First  bool // no earlier permit from the peer is stored, not even an invalid one
	Renews bool // it replaces a permit that is still valid
}

// NewDescriptor describes a descriptor that has arrived.
type NewDescriptor struct {
	Peer  Peer // with the new descriptor and pin, but without its Contact
	Moved bool // it lists other relays than the previous one
}

// Directory reads and updates the peers of one identity. It is safe for concurrent use.
type Directory struct {
	id              *kel.Identity
	store           *store.Store
	verify          descriptor.Options
	router          *route.Router
	ownRelays       []string
	net             Net
	onNewPermit     func(*store.Tx, NewPermit, int64) error
	onNewDescriptor func(*store.Tx, NewDescriptor, int64) error
	onKeyAnnounced  func(*store.Tx, string, int64) error

	unknown  LookupTimes // the lookups that found no descriptor
	searched LookupTimes // see ClaimSearch

	// Caches of parsed and verified rows.
	logs    parseCache[wire.Value]
	agents  parseCache[*descriptor.PublishedAgent]
	permits parseCache[*admission.Permit]
	checked *admission.PermitCache
}

// New returns a directory with empty caches.
func New(c Config) *Directory {
	return &Directory{
		id:              c.Identity,
		store:           c.Store,
		verify:          c.Verify,
		router:          c.Router,
		ownRelays:       c.OwnRelays,
		net:             c.Net,
		onNewPermit:     c.OnNewPermit,
		onNewDescriptor: c.OnNewDescriptor,
		onKeyAnnounced:  c.OnKeyAnnounced,
		checked:         admission.NewPermitCache(2 * CacheSize),
	}
}
