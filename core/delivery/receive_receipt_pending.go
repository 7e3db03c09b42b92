package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// A full relay gains room when recipients acknowledge their packets, but it refuses the receipts
// that 06#receive-pipeline step 11 requires first. Such a receipt is therefore stored, and its
// packet is acknowledged. This departs from the single attempt of 06#receipts.

// pendingReceiptTimeout limits how long an unresponsive relay delays a pull.
const pendingReceiptTimeout = 5 * time.Second

// metFullRelay reports whether no relay has accepted the receipt, and one of them is full.
func (r *outgoingReceipt) metFullRelay() bool {
	return slices.ContainsFunc(r.Failures, func(f route.Failure) bool { return errors.Is(f.Err, relayerr.ErrFull) })
}

// noteFull records that a peer's relay has just refused a receipt because it is full.
func (d *dispatcher) noteFull(peer string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fullUntil[peer] = time.Now().Add(failPause)
}

// isFull reports whether a peer's relay was full a moment ago. Posting each further receipt
// would use up the relay's request limit, which fetching needs too.
func (d *dispatcher) isFull(peer string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.fullUntil[peer])
}

// sendOrStoreReceipts is [Node.sendReceipts], except that it stores the receipts for a full relay.
// A stored receipt is done and has no error.
func (n *Node) sendOrStoreReceipts(ctx context.Context, d *dispatcher, receipts []*outgoingReceipt) {
	var toSend, toStore []*outgoingReceipt
	for _, r := range receipts {
		if d.isFull(r.to.ID) {
			toStore = append(toStore, r)
		} else {
			toSend = append(toSend, r)
		}
	}

	n.sendReceipts(ctx, toSend...)
	for _, r := range toSend {
		if r.metFullRelay() {
			d.noteFull(r.to.ID)
			toStore = append(toStore, r)
		}
	}
	if len(toStore) == 0 {
		return
	}

	err := n.store.Update(ctx, func(tx *store.Tx) error {
		for _, r := range toStore {
			if err := tx.AddPendingReceipt(r.to.ID, r.body.MessageID, r.body.Value().Canonical(), r.now); err != nil {
				return err
			}
		}
		return nil
	})
	for _, r := range toStore {
		r.Done = true
		r.Err = err
	}
}

// SendPendingReceipts sends the receipts that a full relay has refused. A relay that still fails
// gets one request. The call does nothing while another one runs.
//
// Codes: storage_failed, lock_busy.
func (n *Node) SendPendingReceipts(ctx context.Context, clock func() int64) error {
	if !n.sendingReceipts.CompareAndSwap(false, true) {
		return nil
	}
	defer n.sendingReceipts.Store(false)

	var due []string
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.PendingReceiptPeers(clock())
		return err
	})
	if err != nil {
		return err
	}

	failedRoutes := map[string]bool{}
	for _, peer := range due {
		relays, _ := n.Route(ctx, peer) // preparing the receipt reports a failure

		// A single receipt tests the relay before a whole batch is signed.
		for limit := 1; !failedRoutes[relays]; limit = relayapi.MaxBatchEntries {
			receipts, err := n.loadPendingReceipts(ctx, peer, limit, clock())
			if err != nil {
				return err
			}
			if len(receipts) == 0 {
				break
			}

			failedRoutes[relays], err = n.attemptPendingReceipts(ctx, receipts)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// loadPendingReceipts returns a peer's oldest pending receipts, unprepared.
func (n *Node) loadPendingReceipts(ctx context.Context, peer string, limit int, now int64) ([]*outgoingReceipt, error) {
	var bodies [][]byte
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		bodies, err = tx.PendingReceipts(peer, limit)
		return err
	})
	if err != nil {
		return nil, err
	}

	var receipts []*outgoingReceipt
	for _, raw := range bodies {
		value, err := wire.Parse(raw, 1)
		if err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
		body, err := DecodeReceipt(value)
		if err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
		receipts = append(receipts, &outgoingReceipt{to: peers.Peer{ID: peer}, body: *body, now: now, waited: true})
	}
	return receipts, nil
}

// attemptPendingReceipts sends one peer's receipts, and deletes those that need no further attempt.
// It reports whether one has failed transiently.
func (n *Node) attemptPendingReceipts(ctx context.Context, receipts []*outgoingReceipt) (failed bool, err error) {
	sending, cancel := progress.WithTimeout(ctx, pendingReceiptTimeout)
	defer cancel()
	n.sendReceipts(sending, receipts...)

	err = n.store.Update(ctx, func(tx *store.Tx) (err error) {
		for _, r := range receipts {
			switch {
			case !r.Done:
			case r.metFullRelay():
				failed = true
			case receiptFailure(sending, r.Err) != nil:
				failed = true
				err = tx.PostponeReceipts(r.to.ID, r.now+nextDelay(1, r.Err))
			default:
				err = tx.DeletePendingReceipt(r.to.ID, r.body.MessageID, r.body.Value().Canonical())
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return failed, err
}
