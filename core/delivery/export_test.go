package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// What the frozen cases of the rules ask for, for the tests alone.
var (
	TestOnlyRetryDelay = retryDelay
	TestOnlyPermitDue  = peers.PermitDue
)

// TestOnlySeenCapacity returns C of the node's seen store.
func (n *Node) TestOnlySeenCapacity() int64 { return n.seen.Capacity }

// TestOnlySeenTx is the seen store in one transaction.
type TestOnlySeenTx struct{ tx *seenTx }

// TestOnlyIn returns the seen store in tx.
func (s SeenStore) TestOnlyIn(tx *store.Tx) TestOnlySeenTx { return TestOnlySeenTx{s.in(tx)} }

// Judge and Commit are those of a transaction.
func (s TestOnlySeenTx) Judge(e store.Seen) (Verdict, error)  { return s.tx.judge(e) }
func (s TestOnlySeenTx) Commit(e store.Seen, now int64) error { return s.tx.commit(e, now) }

// TestOnlySettle is ReceivePage with the outcome of each entry given.
func (n *Node) TestOnlySettle(ctx context.Context, ids []string, now int64, outcome func(id string) Outcome) (Page, error) {
	var entries []Entry
	for _, id := range ids {
		entries = append(entries, Entry{StreamID: id, Packet: wire.NewObject()})
	}
	b := &batch{r: n.NewReading(), on: func(Result) {}}
	return b.r.receive(ctx, entries, b.on, func(ctx context.Context, due []fetched) error {
		for _, f := range due {
			b.unreported = []*processed{{fetched: f, result: Result{Outcome: outcome(f.StreamID)}, now: now, retried: true}}
			if err := b.report(ctx); err != nil || b.ended {
				return err
			}
		}
		return nil
	})
}

// TestOnlyReceiveCandidate takes a stranger's packet through the pipeline, and
// lets something happen behind step 2.
func (n *Node) TestOnlyReceiveCandidate(ctx context.Context, raw wire.Value, now int64, meanwhile func()) (Result, error) {
	in := &incoming{n: n, now: now, jobs: n.newDispatcher()}
	if err := errors.Join(in.decode(raw), in.loadSender(ctx)); err != nil {
		return Result{}, err
	}
	meanwhile()
	if err := in.conclude(ctx, in.receiveCandidate(ctx)); err != nil {
		return in.result, err
	}
	err := (&batch{r: n.NewReading()}).answer(ctx, &chunkEntry{in: in, answer: true})
	return in.result, err
}

// TestOnlyAttemptAhead makes the first attempt of a message for another one.
func (n *Node) TestOnlyAttemptAhead(ctx context.Context, messageID string, now int64) error {
	return n.attemptOne(ctx, messageID, now, isFirst).Err
}

// TestOnlyKELs is the node's memory of verified logs.
func (n *Node) TestOnlyKELs() *kel.Cache { return n.verify.KELs }

// TestOnlyPolicy is the policy of the node.
func (n *Node) TestOnlyPolicy() policy.Policy { return n.policy() }

// TestOnlyMaxAhead is how many entries a reading remembers.
const TestOnlyMaxAhead = maxWindow

// TestOnlyMaxOrderedReceipts is the largest page whose receipts are sent one by one.
const TestOnlyMaxOrderedReceipts = maxOrderedReceipts
