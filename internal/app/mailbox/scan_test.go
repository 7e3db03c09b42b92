package mailbox

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
)

// Both kinds of index give the same messages in the same order, across batches and pages.
func TestArrivalsAgreeWithFolders(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	check(mailboxtest.Fill(f.ctx, f.store, 3*batchSize, start))
	handled := f.add(text{Peer: bob, Text: "handled"})
	f.update(func(tx *store.Tx) { must(tx.SetHandled(bob, handled, start)) })
	must(f.Archive(f.ctx, at(2)))
	must(f.Trash(f.ctx, at(4)))
	all := f.messages(Query{Filter: Filter{Folder: All}})

	for _, filter := range []Filter{
		{Unhandled: true},
		{Unhandled: true, Folder: Trash},
		{Unhandled: true, Folder: All, Thread: "job-3"},
		{Unhandled: true, Words: []string{"000005"}},
		{Received: true, Folder: All, Peer: bob},
		{Received: true, Folder: All, Since: start - 120},
	} {
		var want []Position
		for _, m := range all {
			if filter.Matcher()(m) {
				want = append(want, m.Position)
			}
		}
		equal(t, fmt.Sprintf("pages of %+v", filter), f.positionsOf(filter), fmt.Sprint(want))

		slices.Reverse(want)
		equal(t, fmt.Sprintf("oldest first of %+v", filter), f.oneByOne(Query{Filter: filter, OldestFirst: true}), want)
	}
}

func TestSkipQuiet(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	quiet := f.add(text{Peer: bob, Text: "quiet"})
	f.add(text{Peer: bob, Text: "waking"})
	f.update(func(tx *store.Tx) { check(tx.SetQuiet(bob, quiet, start)) })

	q := Query{Filter: Filter{Unhandled: true}}
	equal(t, "all", f.oneByOne(q), []Position{2, 1})
	q.SkipQuiet = true
	equal(t, "without quiet messages", f.oneByOne(q), []Position{2})
}

// oneByOne reads the results of a query as a polling front end does.
func (f *fixture) oneByOne(q Query) (positions []Position) {
	for {
		m, found, err := f.First(f.ctx, q)
		check(err)
		if !found {
			return positions
		}

		positions = append(positions, m.Position)
		q.Behind = m.Arrival
	}
}
