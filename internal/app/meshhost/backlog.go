package meshhost

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// backlogInterval limits how often new links make the endpoint go through its backlog.
const backlogInterval = time.Second

func (a *adapter) Deposited(ctx context.Context, messageID, neighbour string) {
	e, _, release := a.owner.Borrow()
	defer release()
	_ = e.NoteDeposit(ctx, messageID, neighbour) // without the record, the message keeps its place
}

func (a *adapter) DepositOrder(ctx context.Context, neighbour string) []string {
	e, _, release := a.owner.Borrow()
	defer release()
	order, _ := e.DepositOrder(ctx, neighbour) // OfferBacklog reports an unreadable store
	return order
}

// OfferBacklog gives the node the queued messages for neighbours to forward: those attempted
// before it started, and those that needed a descriptor which a new link has brought.
func (a *adapter) OfferBacklog(context.Context) {
	ctx := a.running // it is cancelled before the node closes
	if err := backoff.Sleep(ctx, time.Until(a.nextBacklog)); err != nil {
		return
	}
	if !a.awaitStart() {
		return
	}
	node := a.node.Load()
	if node == nil {
		return
	}

	err := a.use(func(e *core.Endpoint) error {
		wanted := func(id string) bool { // those to a neighbour are sent by adapter.resume
			if !node.WantsOffer(id) {
				return false
			}
			out, err := e.ViewOutgoing(ctx, id)
			return err == nil && node.Neighbour(out.To) == nil
		}
		return e.OfferQueued(ctx, wanted, func(u delivery.Unposted) { node.Offer(u.Packet, *custodyFacts(u)) })
	})
	if err != nil && ctx.Err() == nil {
		a.owner.Process.Warn("could not offer the queued messages to the mesh; they wait for their next attempt: %v", err)
	}
	a.nextBacklog = time.Now().Add(backlogInterval)
}
