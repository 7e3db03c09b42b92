package app

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/internal/custody"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/meshctl"
)

// meshHooks connects an endpoint to the identity's mesh node, in whichever process
// that runs. The hooks do nothing while there is no node.
func (s *Session) meshHooks() core.Mesh {
	var said sync.Map // a batch gets each note once
	offer := func(ctx context.Context, u delivery.Unposted) {
		if note := s.offerToMesh(ctx, u); note != "" {
			if _, repeated := said.LoadOrStore(note, true); !repeated {
				s.app.Say("%s", note)
			}
		}
	}
	return core.Mesh{Offer: offer, ConfirmsClock: func() bool {
		// A neighbour refuses the proof of a clock that is ahead of its own.
		node := s.mesh.Load()
		return node != nil && len(node.Peers().Peers) > 0
	}}
}

// offerToMesh passes a packet to the node. It returns a note for the sender, or "".
func (s *Session) offerToMesh(ctx context.Context, u delivery.Unposted) (note string) {
	m := custodyFacts(u)
	if node := s.mesh.Load(); node != nil {
		meshctl.OfferTo(node, u.Packet, m)
		return ""
	}
	_, err := meshctl.Call(ctx, s.Identity().Store.Dir(), meshctl.Request{Op: meshctl.Offer, Packet: u.Packet.Raw(), Message: m})
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, meshctl.ErrNotRunning):
		if !u.Receipt && s.app.Config().MeshOf(s.Identity().Name).On() {
			return "the mesh is configured but not running; start ace mesh serve to offer the message to your neighbours"
		}
	case err != nil:
		s.app.Warn("could not pass the packet to the mesh: %v", err)
	case !u.Receipt:
		return "no relay is reachable, so the message is offered to your mesh neighbours" + custodyCaveat(*m, len(u.Packet.Raw()))
	}
	return ""
}

// custodyFacts returns what decides whether a packet may go into custody, or nil for a
// receipt.
func custodyFacts(u delivery.Unposted) *custody.Message {
	if u.Receipt {
		return nil
	}
	return &custody.Message{
		Type: u.Type, Governed: u.Governed, PublishedPrekey: !u.PeerPrekey,
		BodyBytes: u.BodyBytes, DescriptorAge: u.Packet.Timestamp - u.DescriptorIssuedAt,
	}
}

// offerQueued gives a node the queued messages that it does not have: those attempted
// before it started, and those that needed a descriptor which a new link has brought. It
// does so after each signal on linkUp, at most once a second, until ctx is cancelled.
func (s *Session) offerQueued(ctx context.Context, node *mesh.Node, linkUp <-chan struct{}) {
	for {
		select {
		case <-linkUp:
		case <-ctx.Done():
			return
		}
		err := s.Use(func(e *core.Endpoint) error {
			return e.OfferQueued(ctx, node.WantsOffer, func(u delivery.Unposted) { node.Offer(u.Packet, *custodyFacts(u)) })
		})
		if err != nil && ctx.Err() == nil {
			s.app.Warn("could not offer the queued messages to the mesh; they wait for their next attempt: %v", err)
		}
		sleep(ctx, 1)
	}
}

// custodyCaveat warns a sender who might leave too early that no neighbour will store
// an attempt (custody#the-classes).
func custodyCaveat(m custody.Message, size int) string {
	retry := m
	retry.PublishedPrekey = true
	switch {
	case m.Carried(size):
		return ""
	case retry.Carried(size):
		return "; only the next attempt can go into custody, so keep the node running"
	}
	return "; they can forward it but cannot take it into custody"
}

const (
	// maxMeshReceipts limits the receipts in flight for packets from the mesh. Each
	// tries its sender's relays first, which can take until they time out.
	maxMeshReceipts = 32
	// meshReceiptGrace is how long a stopping node waits for those receipts.
	meshReceiptGrace = 2 * time.Second
)

// meshHost implements [mesh.Host]. It always uses the session's current endpoint, so
// links survive a change of keys or settings.
type meshHost struct {
	session  *Session
	on       func(core.Event)
	started  chan struct{}   // closed once the start of the node has been reported
	slots    chan struct{}   // semaphore for receipts
	lifetime context.Context // of receipts
	cancel   context.CancelFunc

	mu       sync.Mutex
	draining bool
	inFlight sync.WaitGroup // packets whose receipt has not been attempted yet
}

func newMeshHost(s *Session, on func(core.Event)) *meshHost {
	h := &meshHost{session: s, on: on, started: make(chan struct{}), slots: make(chan struct{}, maxMeshReceipts)}
	h.lifetime, h.cancel = context.WithCancel(context.Background())
	return h
}

func (h *meshHost) Identity(ctx context.Context) (*kel.Identity, *descriptor.PublishedAgent, error) {
	defer h.session.hold()()
	current := h.session.state()
	agent, err := current.endpoint.LocalAgent(ctx)
	return current.keys.Identity, agent, err
}

func (h *meshHost) Standing(ctx context.Context, aceID string) (mesh.Standing, error) {
	defer h.session.hold()()
	c, _, err := h.session.Endpoint().Contact(ctx, aceID)
	switch admission.State(c.State) {
	case admission.Admitted:
		return mesh.Admitted, err
	case admission.Pending:
		return mesh.Pending, err
	case admission.Blocked:
		return mesh.Blocked, err
	}
	return mesh.Stranger, err
}

func (h *meshHost) Pin(ctx context.Context, aceID string) (*kel.State, error) {
	defer h.session.hold()()
	known, err := h.session.Endpoint().KnownPeer(ctx, aceID)
	if errors.Is(err, fault.UnknownPeer) {
		return nil, nil
	}
	return known.Log, err
}

func (h *meshHost) Refresh(ctx context.Context, agent *descriptor.PublishedAgent) error {
	defer h.session.hold()()
	_, err := h.session.Endpoint().ImportAgent(ctx, agent.Raw())
	if errors.Is(err, fault.StaleDescriptor) { // the cached one is newer (04#caching)
		return nil
	}
	return err
}

func (h *meshHost) Pending(ctx context.Context, messageID string) bool {
	defer h.session.hold()()
	out, err := h.session.Endpoint().OutboxEntry(ctx, messageID)
	return err == nil && (out.State == core.StateQueued || out.State == core.StateRelayed)
}

// Deliver stores a packet and sends its receipt in the background, so that an
// unresponsive relay does not delay later packets.
func (h *meshHost) Deliver(ctx context.Context, p *packet.Packet) (final bool) {
	done, ok := h.begin(ctx)
	if !ok {
		return false
	}
	final, answer, err := h.session.Endpoint().ReceiveDirect(ctx, p, h.on)
	if err != nil {
		done()
		return false // the sender retries
	}
	go func() {
		defer done()
		answer(h.lifetime)
	}()
	return final
}

// begin reserves what one packet needs until done is called. It fails while the host
// is draining.
func (h *meshHost) begin(ctx context.Context) (done func(), ok bool) {
	select {
	case <-h.started:
	case <-ctx.Done():
		return nil, false
	}
	select {
	case h.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.draining {
		<-h.slots
		return nil, false
	}
	h.inFlight.Add(1)
	release := h.session.hold()
	return func() {
		release()
		<-h.slots
		h.inFlight.Done()
	}, true
}

// drain refuses further packets and waits for the receipts in flight.
func (h *meshHost) drain() {
	h.mu.Lock()
	h.draining = true
	h.mu.Unlock()
	defer h.cancel()
	defer time.AfterFunc(meshReceiptGrace, h.cancel).Stop()
	h.inFlight.Wait()
}
