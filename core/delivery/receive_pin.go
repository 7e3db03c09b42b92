package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// refreshPin is step 3. It reports whether the pin cannot authenticate the packet: the
// pin is missing, it is still behind after a refresh, or the refresh failed
// permanently.
func (in *incoming) refreshPin(ctx context.Context) (behind bool, err error) {
	if in.sender.Pin == nil {
		return true, nil
	}
	if !in.isBehind(in.sender.Pin) {
		return false, nil
	}

	if in.tx != nil {
		return false, errNeedsNetwork
	}
	if err := in.claimRefresh(ctx); err != nil {
		return false, err
	}

	sender, err := in.lookUpSender(ctx)
	if isTransient(err) {
		return false, in.awaitPin(err)
	}
	if err != nil {
		// The pin may have moved although no descriptor was usable.
		return true, in.loadSender(ctx)
	}

	in.sender = sender
	return in.isBehind(sender.Pin), nil
}

// lookUpSender returns the sender with a newly fetched descriptor.
func (in *incoming) lookUpSender(ctx context.Context) (peers.Peer, error) {
	// The job may continue in the background, so it uses copies of the fields.
	directory := in.n.peers
	jobs := in.jobs
	before := in.sender
	seq := in.packet.Signature.Seq
	now := in.now

	var after peers.Peer
	_, err := jobs.call(ctx, "lookup "+before.ID, func(ctx context.Context) (err error) {
		after, err = directory.RefreshTo(ctx, before, seq, now)
		if err != nil {
			return err
		}

		pinMoved := before.Pin != nil && after.Pin.LastHash() != before.Pin.LastHash()
		if pinMoved {
			jobs.noteRepinned(before.ID)
		}
		return nil
	})
	if err != nil {
		return before, err
	}
	return after, nil
}

// isBehind reports whether the packet names a delegation newer than the pinned
// one.
func (in *incoming) isBehind(pin *kel.State) bool {
	delegation := pin.Delegated()
	return delegation == nil || in.packet.Signature.Seq > delegation.Seq
}

// claimRefresh allows one refresh per sender and PIN_REFRESH_INTERVAL_SECONDS.
func (in *incoming) claimRefresh(ctx context.Context) error {
	from := in.packet.From
	return in.n.store.Update(ctx, func(tx *store.Tx) error {
		refreshedAt, found, err := tx.PinRefreshed(from)
		if err != nil {
			return err
		}

		age := in.now - refreshedAt
		tooSoon := found && age >= 0 && age < wire.PinRefreshIntervalSeconds
		if tooSoon {
			return in.awaitPin(fault.New(fault.FetchFailed, "the pin of %s was refreshed %d s ago", from, age))
		}
		return tx.SetPinRefreshed(from, in.now)
	})
}

// awaitPin returns the retry of step 3. It records the waiting packet, so that
// checkOrder can keep the sender's later packets behind it until the inbox is
// refetched.
func (in *incoming) awaitPin(cause error) error {
	seq := in.packet.Signature.Seq
	lowest, waiting := in.jobs.unpinned[in.packet.From]
	if !waiting || seq < lowest {
		in.jobs.unpinned[in.packet.From] = seq
	}
	return retry(cause)
}

// checkOrder defers a packet if an earlier packet from the same sender is waiting for a
// pin that has now arrived. An earlier packet that the pin still cannot authenticate
// defers nothing, because anyone could have forged it.
func (in *incoming) checkOrder() error {
	seq, waiting := in.jobs.unpinned[in.packet.From]
	earlierIsReady := waiting && seq <= in.sender.Pin.Delegated().Seq
	if !earlierIsReady {
		return nil
	}

	in.result.early = true
	return retry(fault.New(fault.FetchFailed,
		"an earlier packet from %s was waiting for its key event log and must be processed first", in.packet.From))
}
