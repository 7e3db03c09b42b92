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
	p, err := in.refreshed(ctx)
	switch {
	case isTransient(err):
		return false, in.awaitPin(err)
	case err != nil:
		// The pin may have moved although no descriptor was usable.
		return true, in.loadSender(ctx)
	}
	in.sender = p
	return in.isBehind(p.Pin), nil
}

// refreshed looks up the sender and returns it with the new descriptor.
func (in *incoming) refreshed(ctx context.Context) (peers.Peer, error) {
	n, before, now := in.n, in.sender, in.now
	jobs, seq := in.jobs, in.packet.Signature.Seq
	var after peers.Peer
	_, err := jobs.call(ctx, "lookup "+before.ID, func(ctx context.Context) (err error) {
		after, err = n.peers.RefreshTo(ctx, before, seq, now)
		if err == nil && before.Pin != nil && after.Pin.LastHash() != before.Pin.LastHash() {
			jobs.noteRepinned(before.ID)
		}
		return err
	})
	if err != nil {
		return before, err
	}
	return after, nil
}

// isBehind reports whether the packet names a delegation newer than the pinned
// one.
func (in *incoming) isBehind(pin *kel.State) bool {
	d := pin.Delegated()
	return d == nil || in.packet.Signature.Seq > d.Seq
}

// claimRefresh allows one refresh per sender and PIN_REFRESH_INTERVAL_SECONDS.
func (in *incoming) claimRefresh(ctx context.Context) error {
	return in.n.store.Update(ctx, func(tx *store.Tx) error {
		at, ok, err := tx.PinRefreshed(in.packet.From)
		if err != nil {
			return err
		}
		if since := in.now - at; ok && since >= 0 && since < wire.PinRefreshIntervalSeconds {
			return in.awaitPin(fault.New(fault.FetchFailed, "the pin of %s was refreshed %d s ago", in.packet.From, since))
		}
		return tx.SetPinRefreshed(in.packet.From, in.now)
	})
}

// awaitPin returns the retry of step 3. It records the waiting packet, so that
// checkOrder can keep the sender's later packets behind it until the inbox is
// refetched.
func (in *incoming) awaitPin(why error) error {
	from, seq := in.packet.From, in.packet.Signature.Seq
	if lowest, ok := in.jobs.unpinned[from]; !ok || seq < lowest {
		in.jobs.unpinned[from] = seq
	}
	return retry(why)
}

// checkOrder defers a packet if an earlier packet from the same sender is waiting for a
// pin that has now arrived. An earlier packet that the pin still cannot authenticate
// defers nothing, because anyone could have forged it.
func (in *incoming) checkOrder() error {
	seq, waits := in.jobs.unpinned[in.packet.From]
	if !waits || seq > in.sender.Pin.Delegated().Seq {
		return nil
	}
	in.result.early = true
	return retry(fault.New(fault.FetchFailed, "an earlier packet from %s was waiting for its key event log and must be processed first", in.packet.From))
}
