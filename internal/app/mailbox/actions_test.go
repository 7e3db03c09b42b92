package mailbox

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var everything = Query{Filter: Filter{Folder: All}}

// checkTotals compares what the triggers maintain with a count of the messages.
func (f *fixture) checkTotals(t *testing.T) {
	t.Helper()
	counts := must(f.Counts(f.ctx))
	for folder, count := range map[Folder]FolderCount{Inbox: counts.Inbox, Archive: counts.Archive, Trash: counts.Trash} {
		var want []Conversation
		var total FolderCount
		for _, m := range f.messages(Query{Filter: Filter{Folder: folder}, Limit: 7}) {
			i := slices.IndexFunc(want, func(c Conversation) bool { return c.Key == m.Key() })
			if i < 0 {
				i, want = len(want), append(want, Conversation{Key: m.Key(), Peer: m.Peer, Folder: folder, Last: m})
			}
			want[i].Messages++
			total.Messages++
			if m.Unseen {
				want[i].Unseen++
				total.Unseen++
			}
		}
		equal(t, "count of "+string(folder), count, total)
		equal(t, "conversations of "+string(folder), f.conversations(Query{Filter: Filter{Folder: folder}, Limit: 2}), want)
	}
}

func TestRandomActionsKeepTotalsAndUndoExactly(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	f, r := inMemory(t), rand.New(rand.NewPCG(1, 2))
	actions := []func(context.Context, Selection) (Change, error){f.MarkSeen, f.MarkUnseen, f.Archive, f.Trash, f.Restore}
	for range 150 {
		f.add(text{Peer: []string{bob, carol}[r.IntN(2)], ThreadID: []string{"", "job"}[r.IntN(2)], Text: "x", Outgoing: r.IntN(3) == 0})
		before := f.messages(everything)
		m := before[r.IntN(len(before))]
		s := at(m.Position)
		if r.IntN(2) == 0 {
			s.Conversations = f.conversations(Query{Conversation: m.Key(), Filter: Filter{Folder: m.Folder}})
		}
		change := must(actions[r.IntN(len(actions))](f.ctx, s))
		switch r.IntN(5) {
		case 0:
			check(f.Undo(f.ctx, change))
			equal(t, "after undo", f.messages(everything), before)
		case 1:
			f.update(func(tx *store.Tx) { must(tx.SetAllHandled(m.Peer.ID, f.clock)) })
		case 2:
			f.update(func(tx *store.Tx) { must(tx.UnsetHandled(m.Peer.ID, m.MessageID)) })
		case 3:
			f.update(func(tx *store.Tx) {
				must(tx.PurgeTrash(f.clock-5, f.clock))
				must(tx.DeleteSettled(f.clock - 20))
				_, _, err := tx.DeleteHandled(f.clock-20, &store.HandledPlace{})
				check(err)
			})
		}
		f.checkTotals(t)
	}
}

func TestActionsSkipLaterArrivals(t *testing.T) {
	t.Parallel()
	const n = 2*batchSize + 1
	f := inMemory(t)
	for range n {
		f.add(text{Peer: bob, Text: "listed"})
	}
	listed := Selection{Conversations: f.conversations(Query{})}
	f.add(text{Peer: bob, Text: "later"})
	equal(t, "seen", must(f.MarkSeen(f.ctx, listed)).Len(), n)
	equal(t, "trashed", must(f.Trash(f.ctx, listed)).Len(), n)
	equal(t, "counts", must(f.Counts(f.ctx)), Counts{Inbox: FolderCount{1, 1}, Trash: FolderCount{n, 0}})
}

func TestUndoKeepsALaterMove(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	f.add(text{Peer: bob, Text: "x"})
	trashed := must(f.Trash(f.ctx, at(1)))
	must(f.Archive(f.ctx, at(1)))
	check(f.Undo(f.ctx, trashed))
	equal(t, "archive", f.positionsOf(Filter{Folder: Archive}), "[1]")
}
