package app

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/internal/mesh"
)

const (
	// maxMeshBatches limits the batches of packets whose receipts are still being copied
	// to relays. A new batch cancels the oldest; its receipts have taken the mesh already.
	maxMeshBatches = 32
	// meshReceiptGrace is how long a stopping node waits for those copies.
	meshReceiptGrace = 2 * time.Second
)

// meshHost implements [mesh.Host]. It always uses the session's current endpoint, so
// links survive a change of keys or settings.
type meshHost struct {
	session *Session
	on      func(core.Event)
	started chan struct{} // closed once the start of the node has been reported

	running      context.Context // cancelled when draining starts
	stopRunning  context.CancelFunc
	lifetime     context.Context // cancelled meshReceiptGrace later
	stopLifetime context.CancelFunc

	mu       sync.Mutex
	inFlight sync.WaitGroup
	batches  []*context.CancelFunc // oldest first
	resuming map[string]bool       // by neighbour; true if it must be resumed once more
}

func newMeshHost(s *Session, on func(core.Event)) *meshHost {
	h := &meshHost{session: s, on: on, started: make(chan struct{}), resuming: map[string]bool{}}
	h.running, h.stopRunning = context.WithCancel(context.Background())
	h.lifetime, h.stopLifetime = context.WithCancel(context.Background())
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

func (h *meshHost) InCustody(ctx context.Context, messageID, custodian string, expiresAt int64) {
	defer h.session.hold()()
	_ = h.session.Endpoint().NoteCustodian(ctx, messageID, custodian, expiresAt) // only for display
}

// Linked resumes sending to a neighbour in the background.
func (h *meshHost) Linked(aceID string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, active := h.resuming[aceID]
	h.resuming[aceID] = true
	if !active && h.running.Err() == nil {
		h.inFlight.Go(func() { h.resume(aceID) })
	}
}

func (h *meshHost) resume(aceID string) {
	again := func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		wanted := h.resuming[aceID]
		h.resuming[aceID] = false
		if !wanted {
			delete(h.resuming, aceID)
		}
		return wanted
	}
	for h.awaitStart() && again() {
		err := h.session.Use(func(e *core.Endpoint) error { return e.ResumeLink(h.running, aceID) })
		if err != nil && h.running.Err() == nil {
			h.session.app.Warn("could not send the pending messages over a new link; they wait for their next attempt: %v", err)
		}
	}
}

// awaitStart returns false if the host is draining.
func (h *meshHost) awaitStart() bool {
	select {
	case <-h.started:
	case <-h.running.Done():
	}
	return h.running.Err() == nil
}

// Deliver stores packets and answers them through the mesh. It does not wait for relays.
func (h *meshHost) Deliver(ctx context.Context, packets []*packet.Packet) []mesh.Disposition {
	dispositions := slices.Repeat([]mesh.Disposition{mesh.NoRoom}, len(packets))
	background, done, ok := h.beginBatch()
	if !ok {
		return dispositions
	}
	results, wait := h.session.Endpoint().ReceiveDirectAll(ctx, packets, h.on)
	go func() {
		defer done()
		wait(background)
	}()
	for i, r := range results {
		switch {
		case r.Outcome.Final():
			dispositions[i] = mesh.Final
		case !r.NoRoom:
			dispositions[i] = mesh.Forgot
		}
		if r.Permit { // messages may have been waiting for it
			h.Linked(r.From)
		}
	}
	return dispositions
}

// beginBatch reserves what a batch needs until done is called. It fails while the host
// is draining.
func (h *meshHost) beginBatch() (background context.Context, done func(), ok bool) {
	h.awaitStart()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running.Err() != nil {
		return nil, nil, false
	}
	background, cancel := context.WithCancel(h.lifetime)
	if h.batches = append(h.batches, &cancel); len(h.batches) > maxMeshBatches {
		(*h.batches[0])()
		h.batches = h.batches[1:]
	}
	h.inFlight.Add(1)
	release := h.session.hold()
	return background, func() {
		cancel()
		release()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.batches = slices.DeleteFunc(h.batches, func(c *context.CancelFunc) bool { return c == &cancel })
		h.inFlight.Done()
	}, true
}

// drain refuses further packets and waits for the background work.
func (h *meshHost) drain() {
	h.mu.Lock()
	h.stopRunning()
	h.mu.Unlock()
	defer h.stopLifetime()
	defer time.AfterFunc(meshReceiptGrace, h.stopLifetime).Stop()
	h.inFlight.Wait()
}
