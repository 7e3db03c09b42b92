package sim

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/faultdisk"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
)

// host is a machine with one endpoint. Its process may die, and its files may
// be lost or restored from a copy.
type host struct {
	w     *world
	n     int
	name  string // also its handle
	shape shapeHost
	relay *relay   // its home
	more  []*relay // its other relays
	root  *suite.SigningKey
	next  *suite.SigningKey // the committed next root
	id    *kel.Identity
	was   *kel.State      // the previous key log
	wasIn int             // the step that replaced it
	logs  map[string]bool // last-event hash of every log it has had
	vault *suite.Seed

	delegated atomic.Pointer[kel.Delegated] // of id, for signers on the endpoint's goroutines

	dir      string // the store's folder; changes after each death
	moves    int
	copy     string // folder of an older copy of the store, or ""
	disk     *disk
	unwatch  func()
	endpoint *core.Endpoint
	files    *store.Store // the test's own connection to the store

	line                *slownet.Line
	inRequest           atomic.Int32 // requests in flight
	skew                int64
	requests            int // in this step
	dieBefore, dieAfter int // the request at which the host dies, 0: none

	// Past events that can excuse an undelivered message.
	lost, restored, rotated, recovered bool
	changedRelays, left                bool // left: it has stopped using a relay

	beforeRaces map[string][]*peerState // by ACE ID: the states before the races of this operation

	view         *view                  // the store after the last step
	looked       int                    // disk.written when view was loaded
	told         map[received]int       // message events emitted, since this store began
	shown        map[entryID]wire.Value // fetched relay entries not yet acknowledged
	fetches      map[entryID]int        // how often each entry was fetched
	blocked      map[string]bool        // ACE IDs it has ever blocked
	asked        map[string]bool        // by message ID: its recipient was looked up while it was claimed
	gate         *gate                  // holds back its streams
	listening    bool
	hasFiles     bool  // the file profile is enabled
	asleep       int64 // seconds to sleep after receiving the next page
	rivalry      bool  // a second process is running
	raced        bool  // a second process ran in this step
	unregistered map[*relay]bool
	unsure       bool                   // its disk has failed, so a failed commit may appear after a restart
	withdrew     bool                   // it has unregistered at some time
	awaited      map[*relay]bool        // its queue there may not be empty
	keys         map[string]bool        // IDs of all prekeys that this store has held
	published    map[string]*suite.Seed // by ID: the published prekeys of all its stores

	keep       int64                 // seconds to keep handled messages; 0 means forever
	keptUp     int64                 // time of the last upkeep after the faults stopped
	inviting   bool                  // the owner invites a peer in this step
	deciding   bool                  // the owner decides about peers in this step
	refused    map[refusedRound]bool // those that no lookup has followed yet
	outages    outages
	lookups    map[string]*kel.State       // the last log that a lookup returned in this step, by ACE ID
	posting    map[string]bool             // messages with an attempt in flight
	receipted  map[string]bool             // by message ID: its last receipt was sent or permanently rejected
	routeless  map[string]bool             // by ID of a fetched message: the last lookup of its sender found no route
	retryAfter map[nthAttempt]int64        // Retry-After seconds received in this step
	exhausted  bool                        // it has deleted prekeys early
	forgot     map[string]bool             // ACE IDs forgotten in this step
	requested  map[string]bool             // ACE IDs that were sent a contact request in this step
	issued     map[string][][]byte         // the permits that left in this step, by ACE ID
	revoked    map[string]bool             // ACE IDs that it has revoked and not admitted since
	posts      map[nthAttempt]*post        // attempts in this step
	posted     map[[sha256.Size]byte]*post // packets in this step, by the digest of the request
	handlers   *handlers
	policy     policy.Policy
	owner      owner
}

// received identifies a message at its recipient.
type received struct{ from, id string }

var names = []string{"anna", "bert", "cora", "dirk"}

func (w *world) addHost(n int, s stageHost) {
	h := &host{
		w: w, n: n, name: names[n], shape: shapes[w.plan.shape].hosts[n], root: s.root, next: s.next, vault: s.vault,
		gate: newGate(), logs: map[string]bool{}, forgot: map[string]bool{}, requested: map[string]bool{}, issued: map[string][][]byte{},
		refused: map[refusedRound]bool{},
		outages: newOutages(),
		lookups: map[string]*kel.State{}, posting: map[string]bool{}, receipted: map[string]bool{}, routeless: map[string]bool{}, retryAfter: map[nthAttempt]int64{},
		dir: filepath.Join(w.dir, names[n]), disk: &disk{},
		shown: map[entryID]wire.Value{}, fetches: map[entryID]int{}, asked: map[string]bool{}, blocked: map[string]bool{},
		unregistered: map[*relay]bool{}, awaited: map[*relay]bool{}, revoked: map[string]bool{}, posts: map[nthAttempt]*post{}, posted: map[[sha256.Size]byte]*post{},
		published: map[string]*suite.Seed{}, handlers: newHandlers(), owner: newOwner(), line: slownet.NewLine(), beforeRaces: map[string][]*peerState{},
	}
	h.line.SetRates(w.plan.mode.rate, w.plan.mode.rate)
	if n < len(w.plan.policies) {
		h.policy = policies[w.plan.policies[n]]
	}
	h.relay = w.relays[h.shape.relay]
	h.become(s.state, s.key)
	w.hosts = append(w.hosts, h)
	h.open()
	h.begin()
}

func (h *host) clock() int64 { return h.w.now.Load() + h.skew }

func (h *host) path() string { return filepath.Join(h.dir, "store.db") }

// begin takes the store as the new baseline, as needed after a loss or restore.
func (h *host) begin() {
	clear(h.issued)
	clear(h.lookups)
	h.handlers.endStep()
	clear(h.revoked)
	h.told, h.keys = map[received]int{}, map[string]bool{}
	h.view, h.looked = h.load(), h.disk.written
}

// open starts the endpoint's process, which may die while opening.
func (h *host) open() {
	h.handlers.restart()
	h.unwatch = faultdisk.Watch(h.dir, func(op faultdisk.Op) int32 { return h.disk.hook(h.w, op) })
	c := h.config()
	for {
		var err error
		if h.endpoint, err = core.Open(h.w.ctx, c); err == nil {
			break
		}
		h.endpoint = nil
		h.expect("open", err)
		if h.w.broken != nil {
			panic(err)
		}
		h.shelter()
		if h.disk.dead.Load() {
			h.move()
			c.StorePath = h.path()
		}
	}
	h.watchFiles()
}

func (h *host) config() core.Config {
	card := descriptor.CardRecord{Handle: h.name, Contact: descriptor.ContactOpen}
	if h.shape.closed {
		card.Contact = descriptor.ContactClosed
	}
	c := core.Config{
		Identity: h.id, StorePath: h.path(), VaultKey: h.vault, Relay: h.relay.url(), MoreRelays: urlsOf(h.more), Card: card, Clock: h.clock, Transport: h,
		ReceiveBy: "sim", Capacity: h.shape.capacity, KeepHandled: h.keep, Policy: h.policy,
	}
	if !h.w.plan.mode.concurrent {
		c.PeersAtOnce = 1
	}
	for _, id := range []string{profile.TextID, profile.CommerceID, profile.DelegationID} {
		c.Profiles = append(c.Profiles, profile.OfficialByID(id))
	}
	c.Profiles = append(c.Profiles, task.Manifest(), revoke.Manifest())
	if h.hasFiles {
		c.Profiles = append(c.Profiles, file.Manifest())
	}
	if h.w.plan.rooms {
		c.Features = append(c.Features, func(e *core.Endpoint) feature.Hooks { return room.Rooms{Endpoint: e}.Hooks() })
	}
	if h.shape.obliges {
		c.Accept = map[string]string{profile.TextID: c.Profiles[0].Digest}
	}
	return c
}

func (h *host) watchFiles() {
	// Injected faults must not affect the test's own connection.
	h.shelter()
	dead := h.disk.dead.Swap(false)
	var err error
	if h.files, err = store.Open(h.w.ctx, h.path(), h.vault); err != nil {
		h.w.t.Fatal(err)
	}
	h.disk.dead.Store(dead)
}

// close shuts the process down cleanly.
func (h *host) close() {
	h.shelter()
	var err error
	if h.endpoint != nil {
		err = h.endpoint.Close() // its last requests are checked against the store
	}
	err = errors.Join(err, h.files.Close())
	h.unwatch()
	if err != nil && !h.disk.dead.Load() {
		h.w.violate("a store closes", "06#error-codes", "%v", err)
	}
}

// die kills the process: nothing it does afterwards reaches its files or a
// relay.
func (h *host) die() {
	h.disk.dead.Store(true)
}

// rise restarts a dead host from its surviving files.
func (h *host) rise() {
	h.w.count("died")
	clear(h.issued)
	clear(h.lookups)
	old := h.dir
	h.copyFiles(h.nextDir())
	h.close()
	remove(h.w.t, old)
	h.disk.dead.Store(false)
	h.open()
}

// move is rise for a host that died while opening its store.
func (h *host) move() {
	h.copyFiles(h.nextDir())
	h.unwatch()
	h.disk.dead.Store(false)
	h.unwatch = faultdisk.Watch(h.dir, func(op faultdisk.Op) int32 { return h.disk.hook(h.w, op) })
}

func (h *host) nextDir() string {
	h.moves++
	return filepath.Join(h.w.dir, fmt.Sprintf("%s-%d", h.name, h.moves))
}

// copyFiles moves the host to a new folder that holds the surviving store
// files.
func (h *host) copyFiles(to string) {
	if h.disk.power {
		h.w.count("lost power")
		h.exportSynced(to)
	} else {
		h.export(to)
	}
	h.exportBlobs(to)
	h.disk.power, h.disk.synced = false, nil
	h.dir = to
}

func (h *host) exportSynced(to string) {
	err := os.Mkdir(to, 0o700)
	for name, data := range h.disk.synced {
		err = errors.Join(err, os.WriteFile(filepath.Join(to, name), data, 0o600))
	}
	if err != nil {
		h.w.t.Fatal(err)
	}
}

func (h *host) export(to string) {
	if err := os.Mkdir(to, 0o700); err != nil {
		h.w.t.Fatal(err)
	}
	for _, name := range files {
		err := copyFile(filepath.Join(h.dir, name), filepath.Join(to, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			h.w.t.Fatal(err)
		}
	}
}

// restart stops the process, calls change and starts the process again.
func (h *host) restart(change func()) {
	h.close()
	h.disk.dead.Store(false)
	change()
	h.open()
}

// keepCopy saves a copy of the store for restore.
func (h *host) keepCopy() {
	if h.copy != "" {
		remove(h.w.t, h.copy)
	}
	h.copy = h.nextDir()
	h.export(h.copy)
}

// restore replaces the store with the saved copy.
func (h *host) restore() {
	h.restart(func() {
		h.dir = h.copy
		h.copy = ""
	})
	h.restored = true
	h.begin()
	h.forgetSent()
}

// lose leaves the host with its identity and an empty store.
func (h *host) lose() {
	h.restart(func() { h.dir = h.nextDir() })
	h.lost = true
	h.begin()
	h.forgetSent()
}

// forgetSent marks the sent messages that the store no longer has.
func (h *host) forgetSent() {
	for _, m := range h.w.sent.list {
		if m.from == h && h.view.entry(m.id) == nil {
			m.gone = true
		}
	}
}

// settleStep ends a step: it restarts a dead host and checks its store.
func (h *host) settleStep() {
	if h.disk.dead.Load() {
		h.rise()
	}
	h.shelter()
	h.look()
}

// look reloads the store if it changed, and checks every rule against the
// previous view.
func (h *host) look() {
	clear(h.beforeRaces)
	if h.disk.written == h.looked {
		clear(h.lookups)    // already pinned
		clear(h.retryAfter) // their attempts were not recorded
		h.handlers.endStep()
		return
	}
	h.looked = h.disk.written
	if h.disk.failed.Load() {
		h.unsure = true
		clear(h.issued) // the writes may have failed
		clear(h.lookups)
	}
	before := h.view
	h.view = h.load()
	for _, r := range slices.Concat(rules, handlerRules, policyRules) {
		if what := r.check(h, before, h.view); what != "" {
			h.w.violate(r.name, r.cite, "%s: %s", h.name, what)
		}
	}
	h.deciding, h.inviting = false, false
	clear(h.posts)
	clear(h.posted)
	clear(h.forgot)
	clear(h.requested)
	clear(h.issued)
	clear(h.lookups)
	clear(h.retryAfter)
	h.handlers.endStep()
	h.owner = newOwner()
}

// ofNetwork lists the codes that network faults explain in any operation. After
// a key change, the host has no descriptor to send until it reaches its relay.
var ofNetwork = []fault.Code{fault.RelayUnavailable, fault.RelayProtocolError, fault.NotRegistered, fault.IdentityUnavailable}

// refusedAs reports whether a relay rejected a request with the given code. A
// replay occurs when the network duplicates both a request and its one retry. A
// stale seq occurs when another process of the host has replaced the
// delegation.
func refusedAs(err error, code fault.Code) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Remote == string(code)
}

// ofRotation lists the codes that a new signing key explains, until its holder
// has sent new permits.
var ofRotation = []fault.Code{fault.NotPermitted, fault.StalePeerBinding}

// heldAnOutdatedRequest reports whether a request that was held before this step carries a
// descriptor that has expired, so that no reply can be encrypted to it.
func (h *host) heldAnOutdatedRequest() bool {
	return slices.ContainsFunc(h.view.requests, func(q store.Request) bool {
		request, err := delivery.DecodeRequest(q)
		if err != nil {
			return false
		}
		source, err := descriptor.DecodeStored(request.Source.Canonical())
		return err == nil && source.ExpiresAt <= h.clock()
	})
}

// expect checks that err has one of codes, or a code that this step's faults
// explain.
func (h *host) expect(what string, err error, codes ...fault.Code) {
	h.w.turnstile.handOver() // other turns may have passed during the operation
	if err == nil || h.disk.dead.Load() {
		return
	}
	code := fault.CodeOf(err)
	h.w.note("   %s: %s", what, code)
	switch {
	case slices.Contains(codes, code):
	case h.listening && refusedAs(err, relayapi.StaleSeq):
	case h.raced && refusedAs(err, fault.StaleDescriptor): // another process has published a later one
	case h.excused() && h.withdrew && refusedAs(err, fault.StaleDescriptor): // the host forgot its last descriptor, and the relay no longer serves it
	case h.w.anyExcused() && code == fault.StaleDescriptor: // from a peer that forgot its last descriptor
	case code == fault.KELConflict && (what == "decide" || what == "accept") && h.w.anyRecovered(): // the request predates the fork
	case code == fault.KELConflict && h.w.anyRecovered() && h.relayServesSupersededLog():
	case code == fault.InvalidAuthorization && h.seesADescriptorEnded():
	case code == fault.InvalidAuthorization && errors.Is(err, delivery.ErrNoReply) && h.heldAnOutdatedRequest():
	case code == fault.UnknownPeer && (what == "decide" || what == "accept") && h.heldAnOutdatedRequest(): // no relay has a current one
	case (h.rivalry || h.listening) && code == fault.LockBusy:
	case h.disk.failed.Load() && (code == fault.StorageFailed || code == fault.LockBusy):
	case !h.w.calm && (slices.Contains(ofNetwork, code) || refusedAs(err, relayapi.Replay)):
	case h.w.anyRotated() && slices.Contains(ofRotation, code):
	case (h.w.blocks || h.w.anyUnregistered()) && code == fault.NotPermitted:
	default:
		h.w.violate("no wrong code", "06#error-codes", "%s: %s fails with %v", h.name, what, err)
	}
}
