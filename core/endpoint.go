package core

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Config configures an [Endpoint]. Only Identity is required.
type Config struct {
	Identity *kel.Identity // from keystore, or [kel.Ephemeral] in tests
	// StorePath is the path of the SQLite file. Its folder must have mode 0700. If
	// it is empty, the store is in memory and lost on Close. That suits tests and
	// temporary agents; nothing receives what their peers send later.
	StorePath string
	VaultKey  *suite.Seed // encrypts prekey seeds and message content in the store; required with StorePath
	// Relay is the canonical URL of the home relay. The owner chose it, so it is
	// exempt from the blocked-address policy and may have a private address. If it
	// is empty, operations that need a home relay fail. To change it, see
	// [Endpoint.PlanMove].
	Relay string
	// MoreRelays are up to three other relays, chosen by the owner like Relay. The
	// identity registers, publishes its descriptor and blocks, and receives at each. The
	// card record and the handle stay at Relay. Changing the list is a move too.
	MoreRelays []string
	// TemporaryRelay says that Relay replaces the home relay only for this endpoint.
	// Publishing there is then not a move, and contacts are not told.
	TemporaryRelay bool

	Profiles []*profile.Manifest // profiles to enable in addition to core; listed in the descriptor
	// Rules are the rules of third-party profiles. The rules of an official
	// profile apply automatically when it is enabled (08#profile-rules).
	Rules []profile.Rule
	// Accept maps profile IDs to profile digests. Contact requests for these
	// profiles are accepted automatically (acceptProfiles in 05#flow step 2).
	Accept map[string]string
	// Card is the card record to publish. Set Handle, Card, Pay, ERC8004, Listed
	// and Contact ("open", or the default "closed"). The endpoint sets the rest.
	Card descriptor.CardRecord
	// Ext holds the descriptor's extensions, keyed by profile ID, or null
	// (04#extensions). Expired credentials are omitted when it is published.
	Ext wire.Value
	// Loopback allows relays on loopback addresses, over plain HTTP too, including
	// relays named in peers' descriptors. Use it only for development.
	Loopback bool
	Clock    func() int64 // returns Unix seconds; nil means the system clock
	// PeersAtOnce is the number of concurrent requests for messages; 0 means 8. Up to
	// 128 requests whose relays are silent for a second do not count toward the limit,
	// except that 1 makes sending strictly sequential, receipts included.
	// Messages to one peer are always sent in order.
	PeersAtOnce int
	// Network sets proxies and certificate authorities.
	Network Network
	// Transport, if not nil, replaces the HTTP transport, for tests without a
	// network. See [relayclient.Config].
	Transport http.RoundTripper
	// Trace, if not nil, is called after each HTTP attempt, possibly from several
	// goroutines at once.
	Trace func(relayclient.Exchange)
	// Heard, if not nil, is a liveness signal. It is called whenever Listen reads
	// data, including heartbeats, and after each round of Poll. It must not block.
	Heard func()
	// Policy restricts which messages the identity sends and receives. The zero
	// value allows all.
	Policy    policy.Policy
	ReceiveBy string // describes this process to others that find the receive lock busy
	// ListensSince is the start time to record in the receive lock. When this
	// endpoint replaces another in the same process, set it to the old one's
	// [Endpoint.ListensSince]. 0 means the time when Listen or Poll starts.
	ListensSince int64
	// Capacity is the maximum number of unhandled messages; 0 means 100,000. At
	// the limit, new messages stay at the relay (06#receive-pipeline step 10).
	Capacity int64
	// KeepHandled is the number of seconds after arrival at which upkeep deletes a
	// handled message. It must be at least [MinInboxAge]; 0 means never.
	KeepHandled int64
	// KeepSent is the number of seconds after its outcome at which upkeep deletes an
	// outgoing message; less than 7 days counts as 7 days. 0 means the same as
	// KeepHandled, and [KeepForever] means never.
	KeepSent int64
	// Lifetime is the default of OutMessage.Lifetime for texts and files, at most
	// [MaxLifetime]. 0 means seven days from the first attempt.
	Lifetime int64
	// PostLifetime replaces Lifetime for the text of a post to a room. 0 means [MaxLifetime].
	PostLifetime int64
	// Reconnect lets contacts reach the identity again after their permits have lapsed. A
	// closed card is then published as open for up to 400 days, and the requests of
	// strangers are dropped. Messages to such a contact are queued.
	Reconnect bool
	// MaxFileBytes and MaxFilesBytes limit each received file and all of them together.
	// 0 means 1 GiB and 8 GiB.
	MaxFileBytes, MaxFilesBytes int64
	// AuditSeconds and AuditRows limit the age and size of the audit log. 0 means
	// 90 days and 100,000 rows.
	AuditSeconds, AuditRows int64
	// Mesh carries packets without a relay. The zero value means none.
	Mesh Mesh
	// Features attaches ace's bundled features, which other programs cannot define. Open
	// calls each function once, before the endpoint is usable.
	Features []func(*Endpoint) feature.Hooks
	// MessageTimes announces that the endpoint understands times of writing and deadlines. Peers
	// then state Message.WrittenAt in late messages, and rely on the program to respect
	// Message.ValidUntil. Sending with OutMessage.ValidFor does not need it.
	MessageTimes bool
}

// Endpoint sends and receives messages for one identity. Create it with [Open].
// It is safe for concurrent use.
type Endpoint struct {
	config   Config
	relays   []string // the current relays, the home relay first
	urls     wire.URLPolicy
	profiles *profile.Set
	store    *store.Store
	client   *relayclient.Client
	net      *relayNet
	node     *delivery.Node
	sender   *sender.Sender
	presence *presence.Service
	features *feature.Host

	listens     atomic.Int64  // when this process started listening, or 0
	reconnected chan struct{} // see [Endpoint.routeMayWork]

	pairingChanged chan struct{} // see [Endpoint.followReceived]
	fetched        chan struct{} // see [Endpoint.watchInstallations]
	searchedAt     atomic.Int64  // see [Endpoint.noteFetched]

	storeRecreated bool

	keepHandled atomic.Int64 // Config.KeepHandled, updated by [Endpoint.Follow]
	keepSent    atomic.Int64 // Config.KeepSent, likewise

	clockOffset atomic.Pointer[int64] // see [Endpoint.ClockOffset]
}

// Open returns an endpoint for c, creating its store if necessary. It makes no
// network requests. The caller must call [Endpoint.Close].
//
// A store that was used before and is now empty is refused with [store.ErrEmptied].
// One that was removed is created again; see [Endpoint.StoreRecreated].
//
// Codes: invalid_argument, storage_failed, lock_busy.
func Open(ctx context.Context, c Config) (*Endpoint, error) {
	if c.Identity == nil {
		return nil, fault.New(fault.InvalidArgument, "an endpoint needs an identity")
	}
	if c.Clock == nil {
		c.Clock = func() int64 { return time.Now().Unix() }
	}
	if c.PeersAtOnce == 0 {
		c.PeersAtOnce = defaultPeersAtOnce
	}
	if c.Card.Contact == "" {
		c.Card.Contact = descriptor.ContactClosed
	}
	e := &Endpoint{config: c, reconnected: make(chan struct{}, 1)}
	e.pairingChanged, e.fetched = make(chan struct{}, 1), make(chan struct{}, 1)
	e.keepHandled.Store(c.KeepHandled)
	e.keepSent.Store(c.KeepSent)
	e.listens.Store(c.ListensSince)
	if c.Loopback {
		e.urls = wire.Development
	}
	var err error
	if e.relays, err = presence.CheckRelays(c.Relay, c.MoreRelays, e.urls); err != nil {
		return nil, err
	}
	if err := c.Policy.Check(nil); err != nil {
		return nil, err
	}
	if c.KeepHandled != 0 && c.KeepHandled < MinInboxAge {
		return nil, fault.New(fault.InvalidArgument, "handled messages must be kept for at least %d days", MinInboxAge/86400)
	}
	hooks, profiles := e.attachFeatures()
	if e.profiles, err = install(profiles, c.Rules); err != nil {
		return nil, err
	}
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	if e.store, err = openStore(ctx, c); err != nil {
		return nil, err
	}
	e.store.BoundAudit(store.AuditBounds{Seconds: c.AuditSeconds, Rows: c.AuditRows})
	e.client = c.Network.newClient(relayclient.Config{
		Identity: c.Identity, URLs: e.urls, Configured: presence.OwnRelays(ctx, e.store, e.relays, now), Transport: c.Transport, Trace: c.Trace, Heard: c.Heard,
		HomeDate: e.noteRelayDate,
	})
	e.presence = presence.New(presence.Config{
		Identity: c.Identity, Store: e.store, Client: e.client, Clock: c.Clock, URLs: e.urls,
		Anonymous: func(relay string) *relayclient.Client {
			return c.Network.newClient(relayclient.Config{URLs: e.urls, Configured: []string{relay}, Transport: c.Transport})
		},
		Relay: c.Relay, Relays: e.relays, TemporaryRelay: c.TemporaryRelay, MeshOnly: e.meshOnly(), Sequential: c.PeersAtOnce == 1,
		Profiles: e.profiles, Card: c.Card, Ext: c.Ext, MessageTimes: c.MessageTimes,
		Node: func() *delivery.Node { return e.node },
	})
	e.net = &relayNet{client: e.client, home: c.Relay}
	e.features = feature.NewHost(feature.Config{
		Features: hooks, Store: e.store, Now: e.now, Send: e.sendDueTo, Find: e.findAt, Connect: e.connectForFeature, NotifyRevoked: e.notifyRevoked,
	})
	e.node, err = delivery.New(ctx, delivery.Config{
		Identity: c.Identity, Store: e.store, Net: e.net, Profiles: e.profiles,
		Accept: c.Accept, Home: c.Relay, MoreRelays: c.MoreRelays, URLs: e.urls, Policy: c.Policy, Capacity: c.Capacity,
		Reconnect: c.Reconnect, Sequential: c.PeersAtOnce == 1, Unposted: c.Mesh.Offer, Links: c.Mesh.Links, Clock: c.Clock,
		Features: e.features, ClockOffset: e.deadlineOffset,
	}, now)
	if err == nil {
		e.sender = sender.New(sender.Config{Outbox: e.node, Clock: c.Clock, Slots: c.PeersAtOnce})
		e.node.SetLifetime(c.Lifetime)
		e.node.SetPostLifetime(c.PostLifetime)
		e.limitFiles(c.MaxFileBytes, c.MaxFilesBytes)
		e.storeRecreated, err = e.store.AuditLoss(ctx, now)
	}
	if err == nil {
		err = e.importJournal(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// openStore opens the store. An in-memory store without a vault key gets a
// random one.
func openStore(ctx context.Context, c Config) (*store.Store, error) {
	if c.VaultKey != nil {
		return store.Open(ctx, c.StorePath, c.VaultKey)
	}
	if c.StorePath != "" {
		return nil, fault.New(fault.InvalidArgument, "the store %s needs its vault key", c.StorePath)
	}
	vault := suite.NewSeed()
	defer vault.Destroy()
	return store.Open(ctx, "", vault)
}

// Close closes the store and the idle connections to relays. If a file has just ended, it
// first takes up to two seconds to delete its upload from the relay.
func (e *Endpoint) Close() error {
	e.releaseBeforeClose()
	e.client.Close()
	return e.store.Close()
}

// ACEID returns the identity's ACE ID.
func (e *Endpoint) ACEID() string { return e.config.Identity.ACEID() }

// StoreRecreated reports whether [Open] found that the store had been removed after
// earlier use, and created an empty one. The audit log records that too.
func (e *Endpoint) StoreRecreated() bool { return e.storeRecreated }

// now reads the clock. Code: invalid_argument if the time is not a valid wire
// integer (02#wire-integers).
func (e *Endpoint) now() (int64, error) {
	now := e.config.Clock()
	return now, fault.Wrap(fault.InvalidArgument, wire.CheckTime(now))
}
