package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/proto/dated"
)

// incoming is one packet on its way through the receive pipeline.
type incoming struct {
	n     *Node
	now   int64
	jobs  *dispatcher
	tx    *store.Tx // the chunk's transaction; nil if the packet is processed alone
	cache *txCache  // of the open transaction
	ahead ahead

	packet    *packet.Packet
	sender    peers.Peer // as the store held it at step 2
	candidate bool       // the sender is not authenticated by a pin or by recovery data
	state     *kel.State // the log that authenticates the packet; nil until it is known
	failedPin bool       // neither the pin of step 2 nor a carried recovery verifies the packet

	plaintext []byte
	peerKey   bool            // the packet was decrypted with a peer prekey
	content   *packet.Content // nil before step 7; only Prekey is set if that step fails
	times     dated.Times     // of the wrapper that step 7 has removed, or zero

	contact  *admission.Contact         // of an ace:contact:1
	source   *descriptor.PublishedAgent // verified, of an ace:contact:1
	recovery *recovery                  // verified, of a recovery candidate
	receipt  *ReceiptBody               // of an ace:receipt:1
	current  string                     // the sender's published prekey after a refresh, "" unless needed
	permit   *admission.Permit          // verified: the reply permit of a contact, the renewal of a receipt

	result Result
	accept bool // a contact request was accepted, now or earlier, and needs a reply

	refusal string // why the link of a contact request no longer works, or ""
}

// view runs f in the chunk's transaction, or else in a new read transaction.
func (in *incoming) view(ctx context.Context, f func(*store.Tx) error) error {
	if in.tx != nil {
		return f(in.tx)
	}
	return in.n.store.View(ctx, in.withNewCache(f))
}

// update is like view, for an f that writes.
func (in *incoming) update(ctx context.Context, f func(*store.Tx) error) error {
	if in.tx != nil {
		return f(in.tx)
	}
	return in.n.store.Update(ctx, in.withNewCache(f))
}

// withNewCache wraps f so that it starts with an empty cache.
func (in *incoming) withNewCache(f func(*store.Tx) error) func(*store.Tx) error {
	return func(tx *store.Tx) error {
		in.cache = newTxCache(tx, in.n.seen)
		in.cache.at(in.now)
		return f(tx)
	}
}

// run runs steps 1 to 3 of 06#receive-pipeline, and then the remaining steps for either
// a pinned sender or a candidate. It returns nil for a delivered packet, a [stop] for any
// other disposition, or a local failure.
func (in *incoming) run(ctx context.Context, raw wire.Value) error {
	if err := in.decode(raw); err != nil { // step 1
		return err
	}
	if err := in.loadSender(ctx); err != nil {
		return err
	}

	decision := in.decideSender() // step 2
	if decision.Reason == access.Blocked {
		return drop(decision.Err())
	}
	if !decision.Passes {
		return in.receiveCandidate(ctx)
	}

	if err := in.followRecovery(ctx); err != nil {
		return err
	}
	behind, err := in.refreshPin(ctx) // step 3
	if err != nil {
		return err
	}
	if behind {
		return in.receiveCandidate(ctx)
	}

	if err := in.checkOrder(); err != nil {
		return err
	}
	return in.receivePinned(ctx)
}

// receivePinned runs steps 4 to 10 for a packet that the sender's pin can authenticate.
func (in *incoming) receivePinned(ctx context.Context) error {
	in.state = in.sender.Pin
	if err := in.verifySignature(in.state); err != nil { // step 4
		return err
	}
	if err := in.checkWindow(); err != nil { // step 5
		return err
	}
	if err := in.open(ctx); err != nil { // step 6
		return err
	}

	disposition := in.checkContent(ctx) // steps 7 and 8
	return in.commit(ctx, disposition)  // steps 9 and 10
}

// checkContent parses and checks the decrypted content of a pinned sender.
func (in *incoming) checkContent(ctx context.Context) error {
	if err := in.readContent(); err != nil { // step 7
		return err
	}
	if err := in.matchBody(); err != nil { // step 8
		return err
	}
	return in.checkCore(ctx)
}

// receiveCandidate processes a packet that can be authenticated only by the source it
// carries. It follows the order that 06#receive-pipeline gives for contact and recovery
// candidates. Any failure before authentication drops the packet. The pin changes only
// in the transaction of step 10.
func (in *incoming) receiveCandidate(ctx context.Context) error {
	in.candidate = true
	if err := in.checkWindow(); err != nil { // step 5
		return err
	}
	if err := in.open(ctx); err != nil { // step 6
		return err
	}

	disposition := in.authenticateCandidate(ctx) // steps 7, 8 and 4
	return in.commit(ctx, disposition)           // steps 9 and 10
}

// authenticateCandidate parses the decrypted content, and authenticates the sender by the
// recovery data or the contact body in it.
func (in *incoming) authenticateCandidate(ctx context.Context) error {
	if err := in.readContent(); err != nil { // step 7
		return err
	}

	if proof := in.recoveryProof(); proof != nil {
		if err := in.authenticateRecovery(proof); err != nil {
			return err
		}
		return in.matchBody() // step 8
	}

	if err := in.matchBody(); err != nil { // step 8
		return err
	}
	return in.authenticateContact(ctx)
}

// conclude sets in.result from what run has returned. It writes an audit event for a dropped,
// rejected or duplicate packet, unless the packet is a step of a file transfer.
func (in *incoming) conclude(ctx context.Context, disposition error) error {
	result := &in.result
	if in.packet != nil {
		result.MessageID = in.packet.MessageID
		result.From = in.packet.From
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	stopped, isStop := errors.AsType[*stop](disposition)
	switch {
	case disposition == nil:
		result.Outcome = Delivered
	case isStop:
		result.Outcome = stopped.outcome
		result.Code = fault.CodeOf(stopped.cause)
		result.Elsewhere = stopped.outcome == Retry
	default: // the storage failure of step 10
		result.Outcome = Retry
		result.Code = fault.CodeOf(disposition)
	}

	isTransferStep := in.content != nil && filepart.Is(in.content.Type)
	if isTransferStep && !in.candidate {
		result.Transfer = true
	}
	if result.Transfer {
		return nil
	}

	if result.Outcome == Rejected {
		in.describeRejection(stopped.cause)
	}
	switch result.Outcome {
	case Dropped, Rejected, Duplicate:
		return in.update(ctx, func(tx *store.Tx) error { return noteResult(tx, *result, in.now) })
	}
	return nil
}

// replyDue reports whether the packet is a contact request that was accepted, or that was
// refused because of its link.
func (in *incoming) replyDue() bool {
	decided := in.accept || in.refusal != ""
	committed := in.result.Outcome == Delivered || in.result.Outcome == Duplicate
	return decided && committed
}

// receiptBody returns the receipt for the packet's outcome, and whether one is due.
// Every authenticated packet that is delivered, a duplicate or rejected gets a receipt,
// unless it belongs to the core profile (06#receipts).
func (in *incoming) receiptBody() (body ReceiptBody, due bool) {
	if in.content != nil && isCore(in.content.Type) {
		return ReceiptBody{}, false
	}

	switch in.result.Outcome {
	case Delivered, Duplicate:
		return ReceiptBody{MessageID: in.result.MessageID, Outcome: OutcomeDelivered}, true

	case Rejected:
		body = ReceiptBody{MessageID: in.result.MessageID, Outcome: OutcomeRejected, Code: string(in.result.Code)}
		if in.result.Code == fault.UnknownPrekey {
			body.Prekey = in.packet.Prekey
		}
		return body, true
	}
	return ReceiptBody{}, false
}
