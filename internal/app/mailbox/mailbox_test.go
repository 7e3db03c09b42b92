package mailbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
)

const start = 1_800_000_000

var bob, carol = mailboxtest.Peer(1), mailboxtest.Peer(2)

type text = mailboxtest.Text

// fixture is a mailbox with a clock that the test sets.
type fixture struct {
	*Mailbox
	ctx   context.Context
	clock int64
}

func open(t testing.TB, path string, key *suite.Seed) *fixture {
	s := must(store.Open(t.Context(), path, key))
	t.Cleanup(func() { check(s.Close()) })
	f := &fixture{ctx: t.Context(), clock: start}
	f.Mailbox = New(s, func() int64 { return f.clock })
	return f
}

func inMemory(t testing.TB) *fixture { return open(t, "", suite.NewSeed()) }

func storePath(t testing.TB) string { return filepath.Join(t.TempDir(), "ace", "store.db") }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s:\n got %+v\nwant %+v", what, got, want)
	}
}

func (f *fixture) update(do func(*store.Tx)) {
	check(f.store.Update(f.ctx, func(tx *store.Tx) error { do(tx); return nil }))
}

func (f *fixture) add(m text) (id string) {
	f.clock++
	m.At = f.clock
	f.update(func(tx *store.Tx) { id = must(mailboxtest.Add(tx, m)) })
	return id
}

// messages reads every page of a query.
func (f *fixture) messages(q Query) (list []Message) {
	for {
		p := must(f.Messages(f.ctx, q))
		list = append(list, p.Messages...)
		if q.Cursor = p.Next; p.Next == 0 {
			return list
		}
	}
}

// conversations reads every page of a query.
func (f *fixture) conversations(q Query) (list []Conversation) {
	for {
		p := must(f.Conversations(f.ctx, q))
		list = append(list, p.Conversations...)
		if q.Cursor = p.Next; p.Next == 0 {
			return list
		}
	}
}

func (f *fixture) positionsOf(filter Filter) string {
	var list []Position
	for _, m := range f.messages(Query{Filter: filter}) {
		list = append(list, m.Position)
	}
	return fmt.Sprint(list)
}

func at(positions ...Position) Selection { return Selection{Messages: positions} }

func TestFilters(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	f.add(text{Peer: bob, Text: "Cafe\u0301 at\r\n\"noon\""})
	f.add(text{Peer: bob, Text: "ΟΔΟΣ 100%", Outgoing: true})
	f.add(text{Peer: carol, ThreadID: "job-7", Text: "noon 会議です"})
	f.add(text{Peer: carol, Text: "noon"})
	must(f.Archive(f.ctx, at(3)))
	must(f.Trash(f.ctx, at(4)))
	must(f.MarkSeen(f.ctx, at(1)))
	for _, c := range []struct {
		filter Filter
		want   string
	}{
		{Filter{}, "[3 2 1]"},
		{Filter{Folder: All, Words: []string{"noon"}}, "[4 3 1]"},
		{Filter{Words: []string{"CAFÉ", `at "noon"`}}, "[1]"},
		{Filter{Words: []string{"οδος", "%"}}, "[2]"},
		{Filter{Words: []string{"会議"}}, "[3]"},
		{Filter{Words: []string{"message"}}, "[]"},
		{Filter{Peer: bob, Received: true}, "[1]"},
		{Filter{Sent: true}, "[2]"},
		{Filter{State: "delivered"}, "[2]"},
		{Filter{Thread: "job-7"}, "[3]"},
		{Filter{Type: "ace:commerce:rfq:1"}, "[]"},
		{Filter{Unseen: true}, "[3]"},
		{Filter{Seen: true}, "[2 1]"},
		{Filter{Unhandled: true}, "[3 1]"}, // seen and archived messages still wait for a handler
		{Filter{Since: start + 2, Before: start + 3}, "[2]"},
	} {
		equal(t, fmt.Sprintf("%+v", c.filter), f.positionsOf(c.filter), c.want)
	}
	for word, want := range map[string]int{"café": 1, "100": 1, "会議": 0} {
		equal(t, "inbox conversations with "+word, len(f.conversations(Query{Filter: Filter{Words: []string{word}}})), want)
	}
}

func TestScansCrossBatchesAndFolders(t *testing.T) {
	t.Parallel()
	const n = 3*batchSize + 2
	f := inMemory(t)
	check(mailboxtest.Fill(f.ctx, f.store, n, start))
	equal(t, "conversations", len(f.conversations(Query{Limit: n})), n/2)
	must(f.Archive(f.ctx, at(1, batchSize, n)))
	next := Position(n)
	check(f.Search(f.ctx, Query{}, func(m Message) error {
		equal(t, "Search", m.Position, next)
		next--
		return nil
	}))
	end := must(f.After(f.ctx, 0, Filter{}, func(m Message) error {
		next++
		equal(t, "After", m.Position, next)
		return nil
	}))
	equal(t, "end", []Position{next, end}, []Position{n, n})
}

func TestSearchStreamsAndCanBeCancelled(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	check(mailboxtest.Fill(f.ctx, f.store, 2*batchSize, start))
	hits := 0
	check(f.Search(f.ctx, Query{}, func(Message) error {
		if hits++; hits == 1 {
			must(f.Trash(f.ctx, at(1))) // the scan has not reached it yet
		}
		return nil
	}))
	equal(t, "hits", hits, 2*batchSize-1)

	ctx, cancel := context.WithCancel(f.ctx)
	hits = 0
	err := f.Search(ctx, Query{}, func(Message) error { hits++; cancel(); return nil })
	if !errors.Is(err, context.Canceled) || hits != 1 {
		t.Errorf("%d hits, error %v", hits, err)
	}
}

func TestPeerNames(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	name := func() string { return must(f.PeerNames(f.ctx, bob)).Name() }
	equal(t, "no name", name(), "ace:sha256:000100010001")
	f.update(func(tx *store.Tx) { check(tx.SetHandlePin("https://relay.example", "bob", bob)) })
	equal(t, "handle", name(), "@bob@relay.example")
	f.update(func(tx *store.Tx) { check(tx.SetName(bob, "bobby")) })
	equal(t, "petname", name(), "bobby")
}

func TestFindWhenAPeerReusesAnID(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	id := f.add(text{Peer: bob, Text: "mine", Outgoing: true})
	equal(t, "by prefix", must(f.Find(f.ctx, id[:8], Filter{})).Text(), "mine")
	f.update(func(tx *store.Tx) { check(tx.AddMessage(store.Message{MessageID: id, Peer: bob, Body: []byte("{}")})) })
	for _, typed := range []string{id, id[:7], "--------"} {
		_, err := f.Find(f.ctx, typed, Filter{})
		equal(t, typed, fault.CodeOf(err), fault.InvalidArgument)
	}
	equal(t, "by direction", must(f.Find(f.ctx, id, Filter{Received: true})).Position, 2)
}

func TestDraftsAreSealedAndCommitted(t *testing.T) {
	t.Parallel()
	path, key := storePath(t), suite.NewSeed()
	f, other := open(t, path, key), open(t, path, key)
	f.add(text{Peer: bob, Text: "hello"})
	draft := Draft{Key: Key{Peer: bob}, Text: "a confidential plan", UpdatedAt: f.clock}
	check(f.SaveDraft(f.ctx, draft))
	tooLong := Draft{Key: draft.Key, Text: strings.Repeat("x", maxDraftBytes+1)}
	equal(t, "too long", fault.CodeOf(f.SaveDraft(f.ctx, tooLong)), fault.InvalidArgument)
	equal(t, "draft", must(other.LoadDraft(f.ctx, draft.Key)), draft)
	equal(t, "HasDraft", f.conversations(Query{})[0].HasDraft, true)
	for _, name := range []string{path, path + "-wal"} {
		equal(t, "plaintext in "+name, bytes.Contains(must(os.ReadFile(name)), []byte("confidential")), false)
	}
	check(f.SaveDraft(f.ctx, Draft{Key: draft.Key}))
	equal(t, "drafts", must(other.Drafts(f.ctx)), nil)
}

func TestBackupKeepsTheMailbox(t *testing.T) {
	t.Parallel()
	path, key := storePath(t), suite.NewSeed()
	f := open(t, path, key)
	check(mailboxtest.Fill(f.ctx, f.store, 6, start))
	must(f.Trash(f.ctx, at(1, 2)))
	must(f.MarkSeen(f.ctx, at(4)))
	check(f.SaveDraft(f.ctx, Draft{Key: Key{Peer: bob}, Text: "later"}))
	check(os.WriteFile(path+".copy", nil, 0o600))
	check(f.store.Snapshot(f.ctx, path+".copy", start))
	restored := open(t, path+".copy", key)
	equal(t, "messages", restored.messages(everything), f.messages(everything))
	equal(t, "drafts", must(restored.Drafts(f.ctx)), must(f.Drafts(f.ctx)))
	restored.checkTotals(t)
}

func TestDamagedRowsAreListed(t *testing.T) {
	t.Parallel()
	path := storePath(t)
	f, wrongKey := open(t, path, suite.NewSeed()), open(t, path, suite.NewSeed())
	f.add(text{Peer: bob, Text: "hello"})
	wrongKey.add(text{Peer: bob, Text: "hello"})
	wrongKey.add(text{Peer: bob, Text: "hello", Outgoing: true})
	check(wrongKey.SaveDraft(f.ctx, Draft{Key: Key{Peer: bob}, Text: "hello"}))
	equal(t, "damaged", f.positionsOf(Filter{Damaged: true}), "[3 2]")
	equal(t, "search", f.positionsOf(Filter{Words: []string{"hello"}}), "[1]")
	equal(t, "last message", f.conversations(Query{})[0].Last.Damaged, true)
	equal(t, "draft", must(f.Drafts(f.ctx))[0].Damaged, true)
}

func TestRevisionFollowsCommits(t *testing.T) {
	t.Parallel()
	path, key := storePath(t), suite.NewSeed()
	file, other, memory := open(t, path, key), open(t, path, key), inMemory(t)
	for name, c := range map[string]struct{ reader, writer *fixture }{"own": {file, file}, "other": {file, other}, "memory": {memory, memory}} {
		revision := func() int64 { return must(c.reader.store.Revision(t.Context())) }
		before := revision()
		c.writer.add(text{Peer: bob, Text: "hello"})
		equal(t, name+": changed by a commit", revision() != before, true)
		// A front end marks messages as seen on every change. That must not loop.
		must(c.writer.MarkSeen(t.Context(), at(1)))
		before = revision()
		must(c.writer.MarkSeen(t.Context(), at(1)))
		equal(t, name+": after no change", revision(), before)
	}
}
