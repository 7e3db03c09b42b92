// Package mesh passes ACE packets between neighbouring devices, without a relay.
//
// A [Node] keeps TLS 1.3 links to its neighbours, each bound to a proven ACE
// identity. It sends them the device's own packets, forwards their packets within
// fixed budgets, and gives the packets that it cannot forward to its custody
// store. When it has no room for a frame, it stops reading that link.
//
// The node reaches the endpoint only through [Host], which has no way to change
// the outbox: only the recipient's ACE receipt settles a message.
package mesh

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
)

const (
	recheckInterval = time.Minute
	closeGrace      = time.Second
)

// Standing is a peer's state in the endpoint's admission table.
type Standing int

// The standings. Only an admitted depositor gets the session quota.
const (
	Stranger Standing = iota
	Pending
	Admitted
	Blocked
)

func (s Standing) tier() string {
	if s == Admitted {
		return "session"
	}
	return "stranger"
}

// Host is the endpoint that a node works for. The node calls it concurrently and
// without holding a lock, so it may call any method of the node except Close.
// The context is cancelled when the node closes.
type Host interface {
	// Identity returns the current signer and an unexpired PublishedAgent of it.
	// When the agent changes, the node reconnects to show it to its neighbours.
	Identity(ctx context.Context) (*kel.Identity, *descriptor.PublishedAgent, error)
	// Standing is called for every frame.
	Standing(ctx context.Context, aceID string) (Standing, error)
	// Pin returns a peer's pinned log, or nil.
	Pin(ctx context.Context, aceID string) (*kel.State, error)
	// Refresh receives the verified agent of a pinned neighbour before its link is
	// up. An error refuses the link.
	Refresh(ctx context.Context, agent *descriptor.PublishedAgent) error
	// Pending reports whether the outbox still waits for the recipient's receipt.
	// The ID may come from a neighbour and be any text.
	Pending(ctx context.Context, messageID string) bool
	// InCustody reports a custodian's confirmation of a pending message, for display.
	InCustody(ctx context.Context, messageID, custodian string, expiresAt int64)
	// Deposited reports that a neighbour is being asked for custody of a message.
	Deposited(ctx context.Context, messageID, neighbour string)
	// DepositOrder returns the IDs of the queued messages. Those that were least recently
	// reported to Deposited for the neighbour come first.
	DepositOrder(ctx context.Context, neighbour string) []string
	// OfferBacklog passes the queued messages that [Node.WantsOffer] accepts to [Node.Offer].
	// It is called after links have come up. Its calls do not overlap.
	OfferBacklog(ctx context.Context)
	// Linked reports that a link has come up. It must not block.
	Linked(aceID string)
	// Deliver runs the receive pipeline and returns a disposition for each packet.
	// Its calls do not overlap.
	Deliver(ctx context.Context, packets []*packet.Packet) []Disposition
}

// Options are the arguments of [Start].
type Options struct {
	Config  Config
	Custody custody.Options // its Owner is the node's ACE ID
	Host    Host
	URLs    wire.URLPolicy // for neighbours' descriptors

	// OnEvent, if not nil, is called concurrently and must not block.
	OnEvent func(Event)
	// Now, Listen and Dial replace the wall clock and the network if not nil.
	Now    func() time.Time
	Listen func(ctx context.Context, network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Node is a running mesh node. It is safe for concurrent use.
type Node struct {
	id       string
	cfg      Config
	host     Host
	urls     wire.URLPolicy
	onEvent  func(Event)
	now      func() time.Time // wall clock; timers and rates use time.Now
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	tls      *tls.Config
	store    *custody.Store
	restored custody.Restored
	battery  batteryMonitor

	listeners []net.Listener
	unproven  unprovenSet

	cancel                                                 context.CancelFunc
	tasks                                                  sync.WaitGroup
	wakeFlusher, wakeCustodian, wakeRecheck, wakeDeliverer signal
	wakeMeetings                                           signal

	// proofMu lets one proof be parsed at a time, because its tree can take 45
	// times the memory of its text.
	proofMu sync.Mutex
	// linkEventMu reports links going up and down in the order of the changes. It
	// is taken before mu.
	linkEventMu sync.Mutex

	// mu is never held during a call to the host, the store or a connection.
	mu           sync.Mutex
	links        map[string]*link // that are up, by ACE ID
	queue        []*forward       // oldest first
	redeliveries map[redeliveryKey]bool
	queuedBytes  int       // of queue and redeliveries
	seen         *keyCache // the suppression cache
	budget       bucket
	limits       neighbourLimits
	offers       []*offer // oldest first
	receipts     custody.Receipts
	handled      *keyCache // packets for this device that reached a final result
	strangers    bucket
	inbox        []inbound // oldest first, including those that the host is processing
	inboxBytes   int
	room         chan struct{} // closed and replaced when the inbox has new room
	diallers     []*dialler
	status       Status
}

// Start restores the custody store, or erases it if custody is disabled, and
// then listens and dials. ctx bounds only the start. The caller makes sure that
// one node runs per identity. Codes: invalid_argument, also for an address that
// cannot be bound; storage_failed.
func Start(ctx context.Context, o Options) (*Node, error) {
	if err := o.Config.Validate(o.Custody.Config); err != nil {
		return nil, err
	}
	n, err := newNode(o)
	if err != nil {
		return nil, err
	}
	n.eraseBlocked(ctx)
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n.cancel = cancel
	if o.Listen == nil {
		o.Listen = listen
	}
	for _, text := range o.Config.listenAddresses() {
		a, _ := parseAddress(text) // validated above
		listener, err := o.Listen(ctx, a.network, a.addr)
		if err != nil {
			_ = n.Close() // the listening error is the one to report
			return nil, fault.Wrapf(fault.InvalidArgument, err, "mesh.listen: cannot listen on %s", a)
		}
		n.listeners = append(n.listeners, listener)
		n.status.Listen = append(n.status.Listen, addressOf(listener.Addr()))
	}
	for _, text := range unique(o.Config.Peers) {
		want, a, _ := parsePeer(text)
		n.diallers = append(n.diallers, &dialler{address: a, want: want, configured: true, status: Dialling{Addr: a.String(), NextTryAt: n.status.StartedAt}})
	}

	for _, loop := range []func(context.Context){n.flushLoop, n.custodianLoop, n.deliverLoop, n.recheckLoop, n.meetingLoop} {
		n.tasks.Go(func() { loop(running) })
	}
	for _, listener := range n.listeners {
		n.tasks.Go(func() { n.acceptLoop(running, listener) })
	}
	for _, d := range n.diallers {
		n.tasks.Go(func() { n.dialLoop(running, d) })
	}
	if o.Config.Discover {
		n.tasks.Go(func() { n.discoverLoop(running) })
	}
	return n, nil
}

// newNode returns a node with a restored store and no goroutines.
func newNode(o Options) (*Node, error) {
	if o.Host == nil || !wire.IsACEID(o.Custody.Owner) {
		return nil, fault.New(fault.InvalidArgument, "a mesh node needs a host and its own ACE ID")
	}
	n := &Node{
		id: o.Custody.Owner, cfg: o.Config, host: o.Host, urls: o.URLs, onEvent: o.OnEvent, now: o.Now, dial: o.Dial,
		battery: batteryMonitor{source: o.Config.Battery},
		room:    make(chan struct{}), wakeDeliverer: newSignal(), wakeMeetings: newSignal(),
		wakeFlusher: newSignal(), wakeCustodian: newSignal(), wakeRecheck: newSignal(),
		links: map[string]*link{}, redeliveries: map[redeliveryKey]bool{}, limits: neighbourLimits{},
		seen: newKeyCache(suppressionTime), handled: newKeyCache(echoTime),
	}
	if n.now == nil {
		n.now = time.Now
	}
	if n.dial == nil {
		n.dial = new(net.Dialer).DialContext
	}
	n.status = Status{
		Identity: n.id, StartedAt: n.now().Unix(), Listen: []string{},
		LinkRefused: map[string]int64{}, LinkClosed: map[string]int64{}, Frames: FrameCounts{Dropped: map[string]int64{}},
	}
	if n.cfg.Discover {
		n.status.Discovery = &Discovery{Networks: []string{}}
	}
	var err error
	if n.tls, err = newTLSConfig(); err != nil {
		return nil, fault.Wrapf(fault.IdentityUnavailable, err, "cannot create the link certificate")
	}
	if n.store, n.restored, err = custody.Restore(o.Custody, n.nowMS()); err != nil {
		return nil, err
	}
	return n, nil
}

// Close gives frames that are about to be written up to a second, then closes
// the links, waits for every goroutine and closes the store. It may be called
// more than once. Code: storage_failed.
func (n *Node) Close() error {
	for deadline := time.Now().Add(closeGrace); n.sending() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	n.cancel()
	for _, listener := range n.listeners {
		listener.Close()
	}
	for _, l := range n.linkList() {
		n.closeLink(l, errStopped)
	}
	n.tasks.Wait()
	return n.store.Close()
}

// sending reports whether a link has frames to write, or an own frame waits for
// a token.
func (n *Node) sending() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		if l.writing || len(l.queue) > 0 {
			return true
		}
	}
	if len(n.links) == 0 {
		return false
	}
	return !n.flushOffers(time.Now()) || slices.ContainsFunc(n.queue, func(fw *forward) bool { return fw.from == nil })
}

// Configure applies new [custody] settings. Disabling custody erases the store,
// and a shorter hold applies to the records already stored. Codes:
// invalid_argument, which changes nothing; storage_failed.
func (n *Node) Configure(c custody.Config) error {
	if err := n.cfg.Validate(c); err != nil {
		return err
	}
	defer n.wakeCustodian.notify()
	return n.store.Configure(c, n.nowMS())
}

// Custody returns the node's store, for inspection and erasure. The node closes it.
func (n *Node) Custody() *custody.Store { return n.store }

// Restored reports what the node found in its store at start.
func (n *Node) Restored() custody.Restored { return n.restored }

// Recheck makes the node examine its links and depositors now, rather than within
// a minute. It closes the links and erases the records of blocked peers.
// Call it after an admission, a pin or the device's own keys have changed.
func (n *Node) Recheck() { n.wakeRecheck.notify() }

func (n *Node) recheckLoop(ctx context.Context) {
	ticker := time.NewTicker(recheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			n.forgetSettled(ctx)
		case <-n.wakeRecheck:
		case <-ctx.Done():
			return
		}
		n.eraseBlocked(ctx)
		n.recheckLinks(ctx)
	}
}

func (n *Node) linkList() []*link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.links))
}

func (n *Node) nowMS() int64 { return n.now().UnixMilli() }

func (n *Node) emit(e Event) {
	if n.onEvent != nil {
		e.At = n.now().Unix()
		n.onEvent(e)
	}
}

// signal wakes one goroutine. Notifications that it has not seen yet coalesce.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns false if ctx ends first.
func (s signal) wait(ctx context.Context) bool {
	select {
	case <-s:
		return true
	case <-ctx.Done():
		return false
	}
}

// unique removes repeated addresses and keeps the order.
func unique(texts []string) []string {
	var kept []string
	for _, text := range texts {
		if !slices.Contains(kept, text) {
			kept = append(kept, text)
		}
	}
	return kept
}
