package store

import (
	"math"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// exchange writes the messages of one peer and of this identity's handler.
type exchange struct {
	*testing.T
	tx *Tx
}

func inExchange(t *testing.T, f func(exchange)) {
	t.Helper()
	if err := openNew(t).Update(t.Context(), func(tx *Tx) error { f(exchange{t, tx}); return nil }); err != nil {
		t.Fatal(err)
	}
}

func (x exchange) check(err error) {
	if x.Helper(); err != nil {
		x.Fatal(err)
	}
}

func (x exchange) receive(thread string) string {
	id := suite.NewMessageID()
	x.check(x.tx.AddMessage(Message{MessageID: id, Peer: "bob", Type: "t", ThreadID: thread, Body: []byte("{}"), ReceivedAt: 100}))
	return id
}

func (x exchange) write(thread string) string {
	id := suite.NewMessageID()
	x.check(x.tx.AddOutbox(OutboxEntry{MessageID: id, Peer: "bob", Type: "t", ThreadID: thread, RequestID: id, Content: []byte("{}"), State: Pending, CreatedAt: 100}))
	x.check(x.tx.AddAutomatic("bob", 100))
	return id
}

func TestMailboxMergesExactlyTheGeneratedThreads(t *testing.T) {
	t.Parallel()
	var threads []string
	for _, id := range []string{threadid.NewQuestion(""), threadid.NewQuestion("a"), threadid.NewAddressed(strings.Repeat("a", 32)), threadid.Reply(suite.NewMessageID())} {
		for i := range len(id) + 1 {
			for _, c := range []string{"", "-", "a", "G", "/", "é"} {
				threads = append(threads, id[:i]+c+id[i:], id[:i]+c+id[min(i+1, len(id)):])
			}
		}
	}
	inExchange(t, func(x exchange) {
		for _, thread := range threads {
			x.receive(thread)
			rows, err := x.tx.Mail(MailRange{Folder: "inbox", Before: math.MaxInt64, Limit: 1})
			x.check(err)
			if _, generated := threadid.Parse(thread); generated != (rows[0].ThreadID == "") {
				t.Errorf("%q is in the conversation %q", thread, rows[0].ThreadID)
			}
		}
		if rows, err := x.tx.MailBetween(1, math.MaxInt64); err != nil || len(rows) != len(threads) {
			t.Errorf("%d rows for %d messages: %v", len(rows), len(threads), err)
		}
	})
}

func TestInReplyToNamesTheOtherSidesMessage(t *testing.T) {
	t.Parallel()
	inExchange(t, func(x exchange) {
		mine, theirs := threadid.NewQuestion(""), threadid.NewQuestion("")
		asked, received, plain := x.write(mine), x.receive(theirs), x.write("")
		x.receive(mine)
		x.write(mine)
		x.write(theirs)
		for _, c := range []struct {
			peer, thread string
			author       Side
			want         string
		}{
			{"bob", mine, FromPeer, asked}, {"bob", mine, FromSelf, ""}, {"eve", mine, FromPeer, ""},
			{"bob", theirs, FromSelf, received}, {"bob", theirs, FromPeer, ""},
			{"bob", threadid.Reply(plain), FromPeer, plain}, {"bob", threadid.Reply(plain), FromSelf, ""}, {"eve", threadid.Reply(plain), FromPeer, ""},
		} {
			if got, err := x.tx.InReplyTo(c.peer, c.thread, c.author); got != c.want || err != nil {
				t.Errorf("%+v: %q, %v", c, got, err)
			}
		}
	})
}

func TestOnlyALaterAnswerIsAwaitedUntilTheReservationEnds(t *testing.T) {
	t.Parallel()
	inExchange(t, func(x exchange) {
		awaited := func(id string, now int64) bool {
			is, err := x.tx.IsAwaited("bob", id, now)
			x.check(err)
			return is
		}
		thread := threadid.NewQuestion("")
		question, answer := x.write(thread), x.receive(thread)
		if !awaited(answer, 100) || awaited(answer, 110) || awaited(x.receive(""), 100) {
			t.Error("a new question reserves its answer for 10 seconds, and nothing else")
		}
		x.check(x.tx.SetAwaited(question, thread, 0))
		x.check(x.tx.SetAwaited(x.write(thread), thread, 115))
		if awaited(answer, 100) || !awaited(x.receive(thread), 100) {
			t.Error("a follow-up reserves only later messages")
		}
	})
}

func TestQuestionsAreNoLoop(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const rounds = 15
	one, fresh := threadid.NewQuestion(""), func() string { return threadid.NewQuestion("") }
	for name, c := range map[string]struct {
		round func(x exchange, thread string)
		loop  bool
	}{
		"asking":                    {func(x exchange, q string) { x.write(q); x.receive(q); x.receive(q) }, false},
		"answering":                 {func(x exchange, q string) { x.receive(q); x.write(q) }, false},
		"replies in one thread":     {func(x exchange, _ string) { x.receive(one); x.write(one) }, true},
		"replies without a thread":  {func(x exchange, _ string) { x.write(threadid.Reply(x.receive(""))) }, true},
		"a question for a question": {func(x exchange, q string) { x.receive(q); x.write(fresh()) }, true},
	} {
		inExchange(t, func(x exchange) {
			for range rounds {
				c.round(x, fresh())
			}
			chains, err := x.tx.ReplyChains(10, 100)
			x.check(err)
			counted, err := x.tx.CountAutomatic("bob", 60, 100)
			if (len(chains) > 0) != c.loop || counted != rounds || err != nil {
				t.Error(name, chains, counted, err)
			}
		})
	}
}
