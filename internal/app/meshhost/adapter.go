package meshhost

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
	// maxBatches limits the batches of packets whose receipts are still being copied
	// to relays. A new batch cancels the oldest; its receipts have taken the mesh already.
	maxBatches = 32
	// receiptGrace is how long a stopping node waits for those copies.
	receiptGrace = 2 * time.Second
)

// adapter implements [mesh.Host]. It always uses the owner's current endpoint, so
// links survive a change of keys or settings.
type adapter struct {
	*Host
	on      func(core.Event)
	started chan struct{} // closed once the start of the node has been reported

	running      context.Context // cancelled when draining starts
	stopRunning  context.CancelFunc
	lifetime     context.Context // cancelled receiptGrace later
	stopLifetime context.CancelFunc

	nextBacklog time.Time // used only by OfferBacklog

	mu       sync.Mutex
	inFlight sync.WaitGroup
	batches  []*context.CancelFunc // oldest first
	resuming map[string]bool       // by neighbour; true if it must be resumed once more
}

func newAdapter(host *Host, on func(core.Event)) *adapter {
	a := &adapter{Host: host, on: on, started: make(chan struct{}), resuming: map[string]bool{}}
	a.running, a.stopRunning = context.WithCancel(context.Background())
	a.lifetime, a.stopLifetime = context.WithCancel(context.Background())
	return a
}

func (a *adapter) Identity(ctx context.Context) (*kel.Identity, *descriptor.PublishedAgent, error) {
	e, keys, release := a.owner.Borrow()
	defer release()
	agent, err := e.LocalAgent(ctx)
	return keys.Identity, agent, err
}

func (a *adapter) Standing(ctx context.Context, aceID string) (mesh.Standing, error) {
	e, _, release := a.owner.Borrow()
	defer release()
	c, _, err := e.Contact(ctx, aceID)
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

func (a *adapter) Pin(ctx context.Context, aceID string) (*kel.State, error) {
	e, _, release := a.owner.Borrow()
	defer release()
	known, err := e.KnownPeer(ctx, aceID)
	if errors.Is(err, fault.UnknownPeer) {
		return nil, nil
	}
	return known.Log, err
}

func (a *adapter) Refresh(ctx context.Context, agent *descriptor.PublishedAgent) error {
	e, _, release := a.owner.Borrow()
	defer release()
	_, err := e.ImportAgent(ctx, agent.Raw())
	if errors.Is(err, fault.StaleDescriptor) { // the cached one is newer (04#caching)
		return nil
	}
	return err
}

func (a *adapter) Pending(ctx context.Context, messageID string) bool {
	e, _, release := a.owner.Borrow()
	defer release()
	out, err := e.OutboxEntry(ctx, messageID)
	return err == nil && (out.State == core.StateQueued || out.State == core.StateRelayed)
}

func (a *adapter) InCustody(ctx context.Context, messageID, custodian string, expiresAt int64) {
	e, _, release := a.owner.Borrow()
	defer release()
	_ = e.NoteCustodian(ctx, messageID, custodian, expiresAt) // only for display
}

// Linked resumes sending to a neighbour in the background.
func (a *adapter) Linked(aceID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, active := a.resuming[aceID]
	a.resuming[aceID] = true
	if !active && a.running.Err() == nil {
		a.inFlight.Go(func() { a.resume(aceID) })
	}
}

func (a *adapter) resume(aceID string) {
	again := func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		wanted := a.resuming[aceID]
		a.resuming[aceID] = false
		if !wanted {
			delete(a.resuming, aceID)
		}
		return wanted
	}
	for a.awaitStart() && again() {
		err := a.use(func(e *core.Endpoint) error { return e.ResumeLink(a.running, aceID) })
		if err != nil && a.running.Err() == nil {
			a.owner.Process.Warn("could not send the pending messages over a new link; they wait for their next attempt: %v", err)
		}
	}
}

// awaitStart returns false if the host is draining.
func (a *adapter) awaitStart() bool {
	select {
	case <-a.started:
	case <-a.running.Done():
	}
	return a.running.Err() == nil
}

// Deliver stores packets and answers them through the mesh. It does not wait for relays.
func (a *adapter) Deliver(ctx context.Context, packets []*packet.Packet) []mesh.Disposition {
	dispositions := slices.Repeat([]mesh.Disposition{mesh.NoRoom}, len(packets))
	background, done, ok := a.beginBatch()
	if !ok {
		return dispositions
	}
	e, _, release := a.owner.Borrow()
	results, wait := e.ReceiveDirectAll(ctx, packets, a.on)
	go func() {
		defer done()
		defer release()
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
			a.Linked(r.From)
		}
	}
	return dispositions
}

// beginBatch reserves what a batch needs until done is called. It fails while the host
// is draining.
func (a *adapter) beginBatch() (background context.Context, done func(), ok bool) {
	a.awaitStart()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running.Err() != nil {
		return nil, nil, false
	}
	background, cancel := context.WithCancel(a.lifetime)
	if a.batches = append(a.batches, &cancel); len(a.batches) > maxBatches {
		(*a.batches[0])()
		a.batches = a.batches[1:]
	}
	a.inFlight.Add(1)
	return background, func() {
		cancel()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.batches = slices.DeleteFunc(a.batches, func(c *context.CancelFunc) bool { return c == &cancel })
		a.inFlight.Done()
	}, true
}

// drain refuses further packets and waits for the background work.
func (a *adapter) drain() {
	a.mu.Lock()
	a.stopRunning()
	a.mu.Unlock()
	defer a.stopLifetime()
	defer time.AfterFunc(receiptGrace, a.stopLifetime).Stop()
	a.inFlight.Wait()
}
