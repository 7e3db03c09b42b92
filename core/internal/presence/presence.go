// Package presence keeps an identity reachable. It owns what the identity's own relays
// hold and what the store records of that: the registration, the descriptor and its
// prekey, the card record, confirmed blocks, moves between relays, and the upkeep
// schedule. It never contacts a peer or a peer's relay.
//
// Start with [Service.Publish]. core.Endpoint documents the behaviour that library users
// see, with its error codes.
package presence

import (
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Config configures a [Service]. Fields without a comment are those of core.Config.
type Config struct {
	Identity *kel.Identity
	Store    *store.Store
	Client   *relayclient.Client
	// Anonymous returns a new client without an identity, for one relay.
	Anonymous func(relay string) *relayclient.Client
	Clock     func() int64
	URLs      wire.URLPolicy

	Relay          string
	Relays         []string // the result of [CheckRelays]
	TemporaryRelay bool
	MeshOnly       bool // there is no relay, and links carry the descriptor
	Sequential     bool // contact one relay at a time

	Profiles     *profile.Set
	Card         descriptor.CardRecord
	Ext          wire.Value
	MessageTimes bool
	// Node returns the node, which knows what the documents must offer to lapsed and
	// expected contacts. It is created after the service.
	Node func() *delivery.Node
}

// Service maintains one identity at its relays. It is safe for concurrent use.
type Service struct {
	config Config
	store  *store.Store
	client *relayclient.Client
	relays []string // the current relays, the home relay first

	upkeepRequested atomic.Bool
}

// New returns a service for c. It does no I/O.
func New(c Config) *Service {
	return &Service{config: c, store: c.Store, client: c.Client, relays: c.Relays}
}

func (s *Service) aceID() string { return s.config.Identity.ACEID() }

// now reads the clock. Code: invalid_argument if the time is not a valid wire integer.
func (s *Service) now() (int64, error) {
	now := s.config.Clock()
	return now, fault.Wrap(fault.InvalidArgument, wire.CheckTime(now))
}

// options returns the options for verifying the identity's own documents.
func (s *Service) options() descriptor.Options { return descriptor.Options{URLs: s.config.URLs} }
