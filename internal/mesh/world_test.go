package mesh

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// abandonTime is long enough for a forward to be abandoned and judged.
const abandonTime = maxOverdue + time.Second

// classA describes a message that custodians carry.
var classA = custody.Message{Type: "example:note:1", PublishedPrekey: true, BodyBytes: 100}

// world is a set of devices with real nodes, stores, keys and TLS links. Their
// hosts are a small model of an endpoint: an outbox that only the recipient's
// receipt settles, and an inbox that answers every packet with a receipt.
type world struct {
	t       testing.TB
	skew    atomic.Int64 // of the wall clock
	prekey  *suite.EncapsulationKey
	devices []*device
	onEvent func(*device, Event)

	mu         sync.Mutex
	receiptFor map[string]string // message ID of a receipt -> the message it settles
	written    []written
}

// written is a frame that a node wrote to a link.
type written struct {
	from, to *device
	frame    *frame
	request  custody.Request
	data     []byte
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t testing.TB) *world {
	prekey := must(suite.ParseEncapsulationKey(suite.NewDecapsulationKey(suite.NewSeed()).PublicKey()))
	return &world{t: t, prekey: prekey, receiptFor: map[string]string{}}
}

// simulate runs a parallel test in virtual time.
func simulate(t *testing.T, test func(*testing.T, *world)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(t, newWorld(t)) })
}

func (w *world) now() time.Time { return time.Now().Add(time.Duration(w.skew.Load())) }

// pass lets virtual time pass and waits until every node is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func want[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// frames returns the written frames that match.
func (w *world) frames(match func(written) bool) []written {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.written), func(f written) bool { return !match(f) })
}

// copies returns the frames of a message that one device wrote to another.
func (w *world) copies(m *message, from, to *device) []written {
	return w.frames(func(f written) bool { return f.frame.id == m.id && f.from == from && f.to == to })
}

type device struct {
	w       *world
	id      string
	options Options
	node    *Node       // nil while stopped
	full    atomic.Bool // the host has no room for packets

	mu        sync.Mutex
	identity  *kel.Identity
	agent     *descriptor.PublishedAgent
	standings map[string]Standing // Admitted if absent
	pins      map[string]*kel.State
	refreshed int
	pending   map[string]bool
	received  map[string]int // by message ID, without receipts
	backlog   []*message     // offered when a link comes up; least recently deposited first
	events    []Event
	running   *Node
}

// newDevice returns a stopped device with custody enabled.
func (w *world) newDevice() *device {
	return w.deviceOf(must(kel.Ephemeral(w.now().Add(-60 * 24 * time.Hour).Unix())))
}

func (w *world) deviceOf(identity *kel.Identity) *device {
	d := &device{
		w: w, id: identity.ACEID(), identity: identity, standings: map[string]Standing{},
		pins: map[string]*kel.State{}, pending: map[string]bool{}, received: map[string]int{},
	}
	d.options = Options{
		Config: DefaultConfig(), Host: d, Now: w.now, OnEvent: d.record,
		Custody: custody.Options{
			Path: filepath.Join(w.t.TempDir(), "state", "custody.db"), Owner: d.id, VaultKey: suite.NewSeed(), Config: custody.DefaultConfig(),
		},
	}
	d.options.Config.Battery, d.options.Custody.Config.Enabled = batteryNone, true
	w.devices = append(w.devices, d)
	w.t.Cleanup(d.stop)
	return d
}

func (w *world) start() *device { return w.newDevice().start() }

func (d *device) start() *device {
	d.node = must(Start(context.Background(), d.options))
	d.locked(func() { d.running = d.node })
	return d
}

// assemble gives the device a node without goroutines, which the test drives.
func (d *device) assemble() *Node {
	d.node = must(newNode(d.options))
	d.node.cancel = func() {}
	return d.node
}

func (d *device) stop() {
	if d.node == nil {
		return
	}
	if d.running == nil { // assembled: no writer would drain the links
		clear(d.node.links)
	}
	if err := d.node.Close(); err != nil {
		d.w.t.Errorf("Close: %v", err)
	}
	d.node = nil
	d.locked(func() { d.running = nil })
}

func (d *device) restart() { d.stop(); d.start() }

func (d *device) configure(change func(*custody.Config)) {
	change(&d.options.Custody.Config)
	if err := d.node.Configure(d.options.Custody.Config); err != nil {
		d.w.t.Fatal(err)
	}
}

func (d *device) locked(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *device) record(e Event) {
	d.locked(func() { d.events = append(d.events, e) })
	if d.w.onEvent != nil {
		d.w.onEvent(d, e)
	}
}

func (d *device) eventsOf(kind string) []Event {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.events), func(e Event) bool { return e.Kind != kind })
}

func (d *device) setStanding(peer *device, s Standing) { d.locked(func() { d.standings[peer.id] = s }) }
func (d *device) counters() custody.Counters           { return d.node.Custody().Counters() }
func (d *device) stored() int                          { return d.node.Custody().Usage().Entries }

// files returns the names of the custody files that exist.
func (d *device) files() []string { return must(filepath.Glob(d.options.Custody.Path + "*")) }

func (d *device) Identity(context.Context) (*kel.Identity, *descriptor.PublishedAgent, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.w.now().Unix(); d.agent == nil || now < d.agent.IssuedAt || now >= d.agent.ExpiresAt {
		fields := descriptor.Fields{ExpiresAt: now + 7*86400, Relays: []string{"https://relay.example"}, Prekey: d.w.prekey.PublicKey()}
		agent, err := descriptor.Build(d.identity, fields, now, -1, descriptor.Options{})
		if err != nil {
			return nil, nil, err
		}
		d.agent = agent
	}
	return d.identity, d.agent, nil
}

func (d *device) Standing(_ context.Context, id string) (Standing, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s, ok := d.standings[id]; ok {
		return s, nil
	}
	return Admitted, nil
}

func (d *device) Pin(_ context.Context, id string) (*kel.State, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pins[id], nil
}

func (d *device) Refresh(context.Context, *descriptor.PublishedAgent) error {
	d.locked(func() { d.refreshed++ })
	return nil
}

func (d *device) Pending(_ context.Context, id string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pending[id]
}

func (d *device) InCustody(context.Context, string, string, int64) {}
func (d *device) Linked(string)                                    {}

func (d *device) Deliver(_ context.Context, packets []*packet.Packet) []Disposition {
	dispositions := make([]Disposition, len(packets))
	for i, p := range packets {
		if d.full.Load() {
			dispositions[i] = NoRoom
		} else {
			d.deliver(p)
		}
	}
	return dispositions
}

func (d *device) deliver(p *packet.Packet) {
	d.w.mu.Lock()
	settled, isReceipt := d.w.receiptFor[p.MessageID]
	d.w.mu.Unlock()
	if isReceipt {
		d.locked(func() { delete(d.pending, settled) })
		return
	}
	receipt := d.seal(p.From, suite.NewMessageID(), 100)
	d.w.mu.Lock()
	d.w.receiptFor[receipt.MessageID] = p.MessageID
	d.w.mu.Unlock()
	var node *Node
	d.locked(func() { d.received[p.MessageID]++; node = d.running })
	if !node.Send(receipt) {
		node.SendReceipt(receipt)
	}
}

func (d *device) seal(to, id string, size int) *packet.Packet {
	var identity *kel.Identity
	d.locked(func() { identity = d.identity })
	return must(packet.Seal(identity, to, id, d.w.now().Unix(), make([]byte, size), d.w.prekey))
}

// message is an outbox entry.
type message struct {
	id       string
	from, to *device
	facts    custody.Message
}

func (d *device) send(to *device) *message { return d.sendAs(to, classA) }

func (d *device) sendAs(to *device, facts custody.Message) *message {
	m := &message{suite.NewMessageID(), d, to, facts}
	d.locked(func() { d.pending[m.id] = true })
	m.attempt()
	return m
}

// attempt offers a newly encrypted packet, as the outbox does on its schedule.
func (m *message) attempt() {
	m.from.node.Offer(m.from.seal(m.to.id, m.id, m.facts.BodyBytes), m.facts)
}

func (m *message) pending() bool { return m.from.Pending(context.Background(), m.id) }

// arrivals counts the copies that the recipient's pipeline got.
func (m *message) arrivals() (n int) {
	m.to.locked(func() { n = m.to.received[m.id] })
	return n
}

// pipe is an in-memory connection with a buffer, like a socket.
type pipe struct {
	a, b   net.Conn
	frozen atomic.Bool // nothing more arrives, but writes still succeed
}

func newPipe() *pipe {
	p := &pipe{}
	var innerA, innerB net.Conn
	p.a, innerA = net.Pipe()
	p.b, innerB = net.Pipe()
	relay := func(from, to net.Conn) {
		chunks := make(chan []byte, 1024)
		go func() {
			defer close(chunks)
			buffer := make([]byte, 32<<10)
			for {
				n, err := from.Read(buffer)
				if err != nil {
					return
				}
				chunks <- slices.Clone(buffer[:n])
			}
		}()
		for chunk := range chunks {
			if !p.frozen.Load() {
				to.Write(chunk)
			}
		}
		if !p.frozen.Load() {
			to.Close()
		}
	}
	go relay(innerA, innerB)
	go relay(innerB, innerA)
	return p
}

func (p *pipe) cut() {
	p.a.Close()
	p.b.Close()
	synctest.Wait()
}

// tap records the frames that a node writes to a link.
type tap struct {
	net.Conn
	from, to *device
	failing  atomic.Bool
}

func (c *tap) Write(data []byte) (int, error) {
	if c.failing.Load() {
		return 0, io.ErrClosedPipe
	}
	if len(data) > 4 {
		f, request, err := decodeFrame(data[4:])
		if err != nil {
			c.from.w.t.Errorf("a node wrote a malformed frame: %v", err)
			return 0, err
		}
		w := c.from.w
		w.mu.Lock()
		w.written = append(w.written, written{c.from, c.to, f, request, data[4:]})
		w.mu.Unlock()
	}
	return c.Conn.Write(data)
}

// shake runs both sides of a handshake.
func shake(a, b *Node, rawA, rawB net.Conn) (la, lb *link, errA, errB error) {
	var wg sync.WaitGroup
	side := func(n *Node, raw net.Conn, role string, l **link, err *error) {
		wg.Go(func() {
			*l = newLink(raw, role, "pipe")
			if *err = n.handshake(context.Background(), *l, ""); *err != nil {
				raw.Close()
			}
		})
	}
	side(a, rawA, roleDial, &la, &errA)
	side(b, rawB, roleAccept, &lb, &errB)
	wg.Wait()
	return la, lb, errA, errB
}

// connect links two running devices and records their frames.
func (w *world) connect(a, b *device) *pipe {
	w.t.Helper()
	p := newPipe()
	la, lb, errA, errB := shake(a.node, b.node, p.a, p.b)
	if errA != nil || errB != nil {
		w.t.Fatalf("handshake: dialler %v, acceptor %v", errA, errB)
	}
	la.conn, lb.conn = &tap{Conn: la.conn, from: a, to: b}, &tap{Conn: lb.conn, from: b, to: a}
	if errA, errB := a.node.register(context.Background(), la), b.node.register(context.Background(), lb); errA != nil || errB != nil {
		w.t.Fatalf("register: dialler %v, acceptor %v", errA, errB)
	}
	synctest.Wait()
	return p
}

// line connects each device to the next.
func (w *world) line(devices ...*device) {
	for i := 1; i < len(devices); i++ {
		w.connect(devices[i-1], devices[i])
	}
}

func (d *device) linkTo(peer *device) *link {
	d.node.mu.Lock()
	defer d.node.mu.Unlock()
	return d.node.links[peer.id]
}

func (d *device) isolate() {
	for _, l := range d.node.linkList() {
		l.raw.Close()
	}
	synctest.Wait()
}

// inject writes any bytes as a frame, past the device's own node and the tap.
func (d *device) inject(to *device, data []byte) {
	if err := writeBody(d.rawTo(to), data); err != nil {
		d.w.t.Fatal(err)
	}
	synctest.Wait()
}

func (d *device) rawTo(to *device) net.Conn {
	return d.linkTo(to).conn.(*tap).Conn
}

// frameTo returns a frame with a new packet of this device.
func (d *device) frameTo(to *device) *frame {
	return packetFrame(d.seal(to.id, suite.NewMessageID(), 100), 8, d.w.now().UnixMilli())
}

func (d *device) custodyReceipt(to *device, content string) *frame {
	return must(controlFrame(d.identity, to.id, content, d.w.now().UnixMilli()))
}

// suppresses reports whether the suppression cache has a key of the message.
func (n *Node) suppresses(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.seen.entries {
		if e.Value.(cachedKey).id == id {
			return true
		}
	}
	return false
}

func writeFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
