package delivery

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// defaultCapacity is the number of unhandled messages at which a receiver stops
// consuming its inbox.
const defaultCapacity = 100_000

// Config configures a [Node].
type Config struct {
	Identity   *kel.Identity
	Store      *store.Store
	Net        Net
	Profiles   *profile.Set
	Accept     map[string]string // profile ID to digest; matching requests are accepted automatically (05#flow step 2)
	Home       string            // the identity's home relay, also used for lookups
	MoreRelays []string          // its other relays, which lookups use too
	URLs       wire.URLPolicy
	Policy     policy.Policy
	Capacity   int64 // maximum number of unhandled messages; 0 means 100,000
	// Patience is how long a started Reading waits for other peers' relays per page
	// before their requests continue in the background. 0 means one second.
	Patience time.Duration
	// Sequential disables overlapping work: the node waits for each request before it
	// prepares the next, unless the request exceeds Patience.
	Sequential bool
	// Reconnect expects the requests of lapsed contacts, and queues messages to them.
	Reconnect bool
	// Unposted, if not nil, is called with each packet that needs a way through the
	// mesh; see [Unposted].
	Unposted func(context.Context, Unposted)
	Links    Links // the zero value means none
	// Clock, if not nil, dates the later attempts of a call that makes several.
	Clock func() int64
	// Features is for ace's bundled features. nil means none.
	Features *feature.Host
	// ClockOffset, if not nil, returns the seconds to add to the local clock for deadlines.
	ClockOffset func() int64
}

// Node sends and receives for one identity. It is safe for concurrent use,
// except that one goroutine receives at a time.
type Node struct {
	id         *kel.Identity
	store      *store.Store
	net        Net
	profiles   *profile.Set
	home       string
	moreRelays []string
	verify     descriptor.Options
	seen       SeenStore
	owner      atomic.Pointer[ownerRules]
	second     atomic.Pointer[func() policy.Policy] // see AlsoWithhold
	capacity   int64
	waitLimit  time.Duration
	unposted   func(context.Context, Unposted)
	links      Links
	router     *route.Router
	peers      *peers.Directory
	clock      func() int64
	features   *feature.Host

	clockOffset func() int64 // or nil

	sequential bool
	reconnect  bool
	lifetime   atomic.Int64 // see SetLifetime
	resumed    atomic.Int64 // see Resumed

	postLifetime    atomic.Int64 // see SetPostLifetime
	sendingReceipts atomic.Bool  // SendPendingReceipts is running

	rechecks     peers.LookupTimes // of withYoungPrekey
	resendChecks peers.LookupTimes // of Resend
	relayChecks  peers.LookupTimes // of wakeAfterRound, by relay

	lastCache atomic.Pointer[txCache] // the last chunk's cache; nil while a chunk is using it

	fileLimits   atomic.Pointer[FileLimits]
	downloadWork chan struct{}
	files        *outgoingFiles
}

// ownerRules holds the settings that [Node.Follow] replaces.
type ownerRules struct {
	policy policy.Policy
	accept map[string]string
}

// Follow replaces Config.Policy and Config.Accept.
func (n *Node) Follow(p policy.Policy, accept map[string]string) {
	n.owner.Store(&ownerRules{policy: p, accept: accept})
}

func (n *Node) policy() policy.Policy { return n.owner.Load().policy }

// New returns a node and starts the seen store of a new endpoint. Codes:
// storage_failed, lock_busy.
func New(ctx context.Context, c Config, now int64) (*Node, error) {
	n := &Node{
		id:           c.Identity,
		store:        c.Store,
		net:          c.Net,
		profiles:     c.Profiles,
		home:         c.Home,
		moreRelays:   c.MoreRelays,
		features:     c.Features,
		downloadWork: make(chan struct{}, 1),
		verify:       descriptor.Options{URLs: c.URLs, KELs: kel.NewCache(peers.CacheSize)},
		seen:         SeenStore{Capacity: minSeenCapacity},
		capacity:     cmp.Or(c.Capacity, defaultCapacity),
		waitLimit:    cmp.Or(c.Patience, defaultWaitLimit),
		unposted:     c.Unposted,
		links:        c.Links,
		router:       route.New(route.Config{Net: c.Net, Link: c.Links.send, Store: c.Store, Sequential: c.Sequential}),
		clock:        c.Clock,
		clockOffset:  c.ClockOffset,

		sequential: c.Sequential,
		reconnect:  c.Reconnect,
	}

	n.peers = peers.New(peers.Config{
		Identity:        c.Identity,
		Store:           c.Store,
		Verify:          n.verify,
		Router:          n.router,
		OwnRelays:       slices.Concat([]string{c.Home}, c.MoreRelays),
		Net:             c.Net,
		OnNewPermit:     n.wakeForPermit,
		OnNewDescriptor: n.wakeForDescriptor,
		OnKeyAnnounced:  n.wakeInFlight,
	})
	n.files = &outgoingFiles{n: n, work: make(chan struct{}, 1)}
	n.Follow(c.Policy, c.Accept)
	n.LimitFiles(FileLimits{})

	if n.features == nil {
		n.features = feature.NewHost(feature.Config{})
	}
	n.features.Bind(feature.Outbox{
		Queue:    n.queueForFeature,
		Judge:    n.judgeForFeature,
		Copy:     n.copyForFeature,
		Resume:   n.resumeForFeature,
		Contacts: n.contactsForFeature,
	})

	err := c.Store.Update(ctx, func(tx *store.Tx) error {
		if err := tx.Bind(c.Identity.ACEID()); err != nil {
			return err
		}
		return n.seen.Start(tx, now)
	})
	if err != nil {
		return nil, err
	}
	return n, nil
}

// ownAgent returns the identity's own PublishedAgent, or nil if it is missing, has
// expired or lacks the current log.
func (n *Node) ownAgent(tx *store.Tx, now int64) (*descriptor.PublishedAgent, error) {
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok {
		return nil, err
	}

	agent, err := descriptor.DecodeStored(own.Raw)
	if err != nil {
		return nil, err
	}
	if !agent.Usable(now, n.id.State()) {
		return nil, nil
	}
	return agent, nil
}

// needOwnAgent is like ownAgent, but fails with identity_unavailable instead of
// returning nil.
func (n *Node) needOwnAgent(ctx context.Context, now int64) (agent *descriptor.PublishedAgent, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		agent, err = n.ownAgent(tx, now)
		return err
	})
	if err != nil {
		return nil, err
	}

	if agent == nil {
		return nil, fault.New(fault.IdentityUnavailable, "this identity has no valid entry at a relay: publish first")
	}
	return agent, nil
}

// contactSetting returns the contact setting of the local card record. Without
// one the agent is closed (04#card-record).
func (n *Node) contactSetting(tx *store.Tx) (string, error) {
	own, ok, err := tx.Own(store.OwnCard)
	if err != nil || !ok {
		return descriptor.ContactClosed, err
	}

	card, err := descriptor.DecodeStoredCard(own.Raw)
	if err != nil {
		return "", err
	}
	return card.Contact, nil
}

// shares reports whether a profile is installed here and is in a peer's list with the
// same digest (08#installation-and-announcement).
func (n *Node) shares(profileID string, listed []descriptor.Profile) bool {
	own, ok := n.profiles.Profile(profileID)
	if !ok || profileID == profile.CoreID {
		return false
	}

	for _, p := range listed {
		if p.ID == profileID {
			return p.Digest == own.Digest
		}
	}
	return false
}

// onAllCores calls do for each item and waits for the calls. A sequential node makes them
// in order.
func onAllCores[T any](n *Node, items []T, do func(T)) {
	var next atomic.Int64
	work := func() {
		for i := next.Add(1); i <= int64(len(items)); i = next.Add(1) {
			do(items[i-1])
		}
	}

	var workers sync.WaitGroup
	defer workers.Wait()
	if !n.sequential {
		for range min(runtime.GOMAXPROCS(0), len(items)) - 1 {
			workers.Go(work)
		}
	}
	work()
}

// isOwnRelay reports whether the identity receives at a relay.
func (n *Node) isOwnRelay(relay string) bool {
	return relay != "" && (relay == n.home || slices.Contains(n.moreRelays, relay))
}

// checkOther fails with invalid_argument unless id is the ACE ID of another identity.
func (n *Node) checkOther(id string) error {
	if !wire.IsACEID(id) || id == n.id.ACEID() {
		return fault.New(fault.InvalidArgument, "%.80q is not the ACE ID of another agent", id)
	}
	return nil
}
