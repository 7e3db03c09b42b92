package core_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const day = int64(86400)

// texts returns what the messages of the inbox say, oldest first.
func (a *agent) texts() (texts []string) {
	a.t.Helper()
	list, err := a.Inbox(a.t.Context(), core.InboxFilter{})
	if err != nil {
		a.t.Fatal(err)
	}
	for _, m := range list {
		texts = append(texts, profile.TextOf(m.Body))
	}
	return texts
}

// handle marks all messages that have come.
func (a *agent) handle() {
	a.t.Helper()
	if _, err := a.MarkAllHandled(a.t.Context(), ""); err != nil {
		a.t.Fatal(err)
	}
}

// prune removes the messages that are as old as age, in seconds, after it has asked
// how many those are.
func (a *agent) prune(age int64) int64 {
	a.t.Helper()
	would, err := a.CountPrunable(a.t.Context(), age)
	if err != nil {
		a.t.Fatal(err)
	}
	removed, err := a.PruneInbox(a.t.Context(), age)
	if err != nil || removed != would {
		a.t.Fatalf("removed %d, and would have %d: %v", removed, would, err)
	}
	return removed
}

// What is handled and came long enough ago goes, and is no message afterwards; what
// is not handled stays. The log has how many went, and still what it knew of each.
func TestPruneInbox(t *testing.T) {
	t.Parallel()
	r, alice, waiting := handled(t, "one", "two")
	first, second := waiting[0], waiting[1]
	alice.inStore(func(tx *store.Tx) error {
		return tx.AddAudit(store.Audit{At: r.clock(), Event: "message.duplicate_ignored", Peer: first.From, MessageID: first.MessageID})
	})
	if err := alice.MarkHandled(t.Context(), first.From, first.MessageID); err != nil {
		t.Fatal(err)
	}
	if got := steps(alice.trace(first.MessageID)); !slices.Contains(got, "handled") || !slices.Contains(got, "message.duplicate_ignored") {
		t.Errorf("steps %v", got)
	}
	const moment = 60 // the clock of this relay goes on by itself
	r.ahead.Add(core.MinInboxAge - moment)
	if n := alice.prune(core.MinInboxAge); n != 0 {
		t.Errorf("%d went too early", n)
	}
	r.ahead.Add(moment)
	if n := alice.prune(core.MinInboxAge); n != 1 {
		t.Errorf("%d went", n)
	}
	if got := alice.texts(); !slices.Equal(got, []string{"two"}) {
		t.Errorf("left %q", got)
	}
	if _, err := alice.Message(t.Context(), first.MessageID, ""); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("the one that went: %v", err)
	}
	if err := alice.UnmarkHandled(t.Context(), first.From, first.MessageID); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("unmarked: %v", err)
	}
	wantSteps(t, alice.trace(first.MessageID), "message.duplicate_ignored")
	if _, err := alice.Trace(t.Context(), second.MessageID, ""); err != nil {
		t.Error(err)
	}
	log, err := alice.Audit(t.Context(), core.AuditFilter{Events: []audit.Event{audit.StorePruned}})
	if err != nil || len(log) != 1 || log[0].Count != 1 {
		t.Errorf("the log has %+v: %v", log, err)
	}

	_, err = alice.PruneInbox(t.Context(), core.MinInboxAge-1)
	_, counted := alice.CountPrunable(t.Context(), core.MinInboxAge-1)
	if !errors.Is(err, fault.InvalidArgument) || !errors.Is(counted, fault.InvalidArgument) {
		t.Errorf("less than the least: %v; %v", err, counted)
	}
}

// TestTraceOfAPrunedMessage: for as long as the seen store knows a message that is
// gone, its trace says so, and then that nothing is kept, never that it did not come.
func TestTraceOfAPrunedMessage(t *testing.T) {
	t.Parallel()
	r, alice, waiting := handled(t, "one")
	m := waiting[0]
	if err := alice.MarkHandled(t.Context(), m.From, m.MessageID); err != nil {
		t.Fatal(err)
	}
	r.ahead.Add(core.MinInboxAge)
	if n := alice.prune(core.MinInboxAge); n != 1 {
		t.Fatalf("%d went", n)
	}
	got := alice.trace(m.MessageID[:8])
	wantSteps(t, got, "seen")
	if got.MessageID != m.MessageID || got.Peer != m.From || got.State != "removed" || got.Outgoing {
		t.Errorf("trace %+v", got)
	}
	other := "ace:sha256:" + strings.Repeat("0", 64)
	_, err := alice.Trace(t.Context(), m.MessageID, other)
	if !errors.Is(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "or it has been pruned") {
		t.Errorf("from another: %v", err)
	}
	alice.inStore(func(tx *store.Tx) error { return tx.DeleteSeen(got.Events[0].At) })
	if _, err := alice.Trace(t.Context(), m.MessageID, ""); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("with nothing left: %v", err)
	}
}

// A handler's queue that has seen all that was there finds what comes after the
// last message has gone.
func TestPrunedInboxIsHandledOn(t *testing.T) {
	t.Parallel()
	r, alice, waiting := handled(t, "one")
	queue := &core.HandlerQueue{}
	alice.waiting(queue)
	alice.handle()
	r.ahead.Add(core.MinInboxAge)
	if n := alice.prune(core.MinInboxAge); n != 1 {
		t.Fatalf("%d went", n)
	}
	if _, _, wait, ok, err := alice.BeginHandling(t.Context(), waiting[0].From, waiting[0].MessageID); ok || wait != 0 || err != nil {
		t.Errorf("the one that went is begun: %v, in %d s: %v", ok, wait, err)
	}
	alice.inStore(func(tx *store.Tx) error {
		return tx.AddMessage(store.Message{MessageID: "next", Peer: waiting[0].From, Type: profile.TextType, Body: []byte("{}"), ReceivedAt: r.clock()})
	})
	if got := alice.waiting(queue); len(got) != 1 || got[0].MessageID != "next" {
		t.Errorf("%+v wait", got)
	}
}

// A message whose receipt was lost is receipted when it comes again, and not taken
// in a second time, though nothing else is left of it (06#deduplication).
func TestPrunedMessageComesAgain(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	out := bob.send(alice, "once")
	wantKinds(t, alice.pull(), core.EventMessage)
	alice.handle()
	alice.sql(fmt.Sprintf("UPDATE message SET received_at = received_at - %d", core.MinInboxAge))
	if n := alice.prune(core.MinInboxAge); n != 1 {
		t.Fatalf("%d went", n)
	}
	r.ahead.Add(60)
	if _, err := bob.Attempt(t.Context(), out.MessageID); err != nil {
		t.Fatal(err)
	}
	report, err := alice.Pull(t.Context(), 0, func(e core.Event) { t.Errorf("%s: it was taken in again", e.Kind) })
	if got := alice.texts(); err != nil || report.Duplicates != 1 || len(got) != 0 {
		t.Errorf("%+v, with %q in the inbox: %v", report, got, err)
	}
	fetched, err := bob.Pull(t.Context(), 0, func(core.Event) {})
	if err != nil || fetched.Fetched != 2 || bob.outbox()[0].State != core.StateDelivered {
		t.Errorf("of two receipts: %+v: %v", fetched, err)
	}
}

// Upkeep keeps handled messages forever, unless the owner has set a retention period.
func TestUpkeepPrunesTheInbox(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r, alice, _ := handled(t, "one", "two")
	alice.handle()
	r.ahead.Add(365*day + 1)
	if report := alice.upkeep(); report.Pruned != 0 || len(alice.texts()) != 2 {
		t.Errorf("without a word: %d went", report.Pruned)
	}
	alice.reopen(func(c *core.Config) { c.KeepHandled = 366 * day })
	if report := alice.upkeep(); report.Pruned != 0 {
		t.Errorf("a day too early: %d went", report.Pruned)
	}
	alice.reopen(func(c *core.Config) { c.KeepHandled = 365 * day })
	if report := alice.upkeep(); report.Pruned != 2 || len(alice.texts()) != 0 {
		t.Errorf("%d went, %q are left", report.Pruned, alice.texts())
	}
	if got := alice.events(core.AuditFilter{Events: audit.Match("store.*")}); !slices.Equal(got, []audit.Event{audit.StorePruned}) {
		t.Errorf("the log has %q", got)
	}
	for _, keep := range []int64{-1, core.MinInboxAge - 1} {
		config := alice.config
		config.StorePath, config.KeepHandled = "", keep
		if _, err := core.Open(t.Context(), config); !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("kept for %d s: %v", keep, err)
		}
	}
}

// A trade's messages are kept as long as its thread (commerce#bounds-and-retention).
// That is forever for an open thread in which both sides have sent, and 30 days for a
// finished one. Other messages in the thread are pruned.
func TestPruneLeavesTheThreads(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r, buyer, seller := traders(t)
	r.stand()
	seller.reopen(func(c *core.Config) { c.KeepHandled = core.MinInboxAge })
	buyer.deliver(seller, commerce.RFQ, wire.M("need", wire.NewString("x")))
	seller.deliver(buyer, commerce.Offer, wire.M("price", wire.NewString("1")), wire.M("currency", wire.NewString("USDC")))
	if _, err := buyer.Enqueue(t.Context(), core.OutMessage{To: seller.ACEID(), ThreadID: "t", Body: profile.TextBody("please")}); err != nil {
		t.Fatal(err)
	}
	if _, err := buyer.RetryDue(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantKinds(t, seller.pull(), core.EventMessage)
	seller.handle()
	types := func() (types []string) {
		t.Helper()
		list, err := seller.Inbox(t.Context(), core.InboxFilter{})
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range list {
			types = append(types, m.Type)
		}
		return types
	}
	r.ahead.Add(core.MinInboxAge)
	seller.upkeep()
	if got := types(); !slices.Equal(got, []string{commerce.RFQ}) {
		t.Errorf("of an open thread are left %q", got)
	}
	seller.sql("UPDATE thread SET state = 'rejected', final = 1") // as a message of today would
	seller.sql(fmt.Sprintf("UPDATE thread SET head_at = %d", r.clock()))
	r.ahead.Add(30 * day)
	seller.upkeep()
	if got := types(); !slices.Equal(got, []string{commerce.RFQ}) {
		t.Errorf("of a thread that has ended are left %q", got)
	}
	r.ahead.Add(60)
	seller.upkeep()
	if got := types(); len(got) != 0 {
		t.Errorf("behind the thread are left %q", got)
	}
}
