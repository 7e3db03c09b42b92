package task_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
)

// threads is the state of one party with one task in memory.
type threads struct {
	thread profile.Thread
	ids    []string
	open   int // reported as the number of open tasks
}

func (s *threads) Thread(_, _ string) (profile.Thread, error) { return s.thread, nil }
func (s *threads) CountOpen(string) (int, error)              { return s.open, nil }

func (s *threads) Append(_, _ string, e profile.ThreadEntry, state string, _ bool) error {
	if slices.Contains(s.ids, e.MessageID) {
		return nil
	}
	s.ids = append(s.ids, e.MessageID)
	if s.thread.Length == 0 {
		s.thread.Opener = e.From
	}
	s.thread.State, s.thread.Length, s.thread.Before, s.thread.Head = state, s.thread.Length+1, s.thread.Head, e
	return nil
}

type message struct {
	from, messageType string
	version           int  // 0 for none
	terms             bool // of an invite
}

func (m message) body() wire.Value {
	body := wire.NewObject()
	if m.version != 0 {
		body = body.With("version", wire.NewInt(int64(m.version)))
	}
	if m.messageType == task.Invite {
		body = body.With("title", wire.NewString("review"))
	}
	if m.terms || m.messageType == task.Proposal {
		body = body.With("terms", wire.NewString("today"))
	}
	return body
}

// pair runs the rule at both parties, a and b.
type pair struct {
	a, b threads
	sent int
}

// send returns the code on which both parties must agree. Each commits twice, whatever
// the code: a repeated or late receipt must change nothing.
func (p *pair) send(t *testing.T, m message) fault.Code {
	t.Helper()
	p.sent++
	e := profile.Event{From: m.from, To: map[string]string{"a": "b", "b": "a"}[m.from], MessageID: fmt.Sprint(p.sent), Type: m.messageType, ThreadID: "t"}
	set := profile.NewSet()
	if err := set.Install(task.Manifest()); err != nil {
		t.Fatal(err)
	}
	if known, _ := set.Type(m.messageType); known.Schema.Match(m.body()) != nil {
		t.Fatalf("%+v does not match its schema", m)
	}
	var codes []fault.Code
	for _, s := range []profile.State{{Local: "a", Threads: &p.a}, {Local: "b", Threads: &p.b}} {
		codes = append(codes, fault.CodeOf(task.Rule{}.Check(s, e, m.body())))
		for range 2 {
			if err := (task.Rule{}).Commit(s, e, m.body()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if codes[0] != codes[1] || p.a.thread != p.b.thread {
		t.Fatalf("the parties differ after %+v: %q, %+v, %+v", m, codes, p.a.thread, p.b.thread)
	}
	return codes[0]
}

// The digest is announced to peers, so the manifest must never change.
func TestDigest(t *testing.T) {
	t.Parallel()
	if got := task.Manifest().Digest; got != "db10f3beaaa151728511d3b7bea446444702bd18e0d3a32d1e99ea1d62146312" {
		t.Errorf("digest %s", got)
	}
}

func TestCodes(t *testing.T) {
	t.Parallel()
	var p pair
	for i, step := range []struct {
		message
		want fault.Code
	}{
		{message{"a", task.Cancel, 0, false}, task.TransitionNotAllowed},
		{message{"a", task.Invite, 0, false}, ""},
		{message{"b", task.Invite, 0, true}, task.TransitionNotAllowed},
		{message{"b", task.Accept, 1, false}, task.TransitionNotAllowed},
		{message{"b", task.Proposal, 2, false}, task.BadReference},
		{message{"b", task.Proposal, 1, false}, ""},
		{message{"b", task.Accept, 1, false}, task.WrongRole},
		{message{"a", task.Proposal, 1, false}, task.StaleVersion},
		{message{"a", task.Proposal, 2, false}, ""},
		{message{"a", task.Accept, 1, false}, task.StaleVersion},
		{message{"b", task.Accept, 1, false}, task.StaleVersion},
		{message{"b", task.Accept, 3, false}, task.BadReference},
		{message{"b", task.Confirm, 2, false}, task.TransitionNotAllowed},
		{message{"b", task.Accept, 2, false}, ""},
		{message{"a", task.Proposal, 3, false}, task.TransitionNotAllowed},
		{message{"a", task.Confirm, 1, false}, task.StaleVersion},
		{message{"a", task.Confirm, 2, false}, ""},
		{message{"b", task.Cancel, 0, false}, task.TransitionNotAllowed},
	} {
		if got := p.send(t, step.message); got != step.want {
			t.Errorf("step %d, %+v: code %q, want %q", i, step.message, got, step.want)
		}
	}
}

func TestRefusedInvites(t *testing.T) {
	t.Parallel()
	for want, c := range map[fault.Code]struct {
		to, thread string
		open       int
	}{
		fault.InvalidBody:  {"b", "", 0},
		task.WrongParty:    {"a", "t", 0},
		task.LimitExceeded: {"b", "t", 1000},
		"":                 {"b", "t", 999},
	} {
		s := profile.State{Local: "a", Threads: &threads{open: c.open}}
		e := profile.Event{From: "a", To: c.to, Type: task.Invite, ThreadID: c.thread}
		if err := (task.Rule{}).Check(s, e, wire.NewObject()); fault.CodeOf(err) != want {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
}

// model restates the rule as facts about the history instead of a table of states.
type model struct {
	exists, over, agreed bool
	version              int
	proposer             string // of the unanswered proposal, or ""
}

func (w *model) take(m message) bool {
	open := w.exists && !w.over
	switch {
	case m.messageType == task.Invite && !w.exists:
		if w.exists = true; m.terms {
			w.version, w.proposer = 1, m.from
		}
	case m.messageType == task.Proposal && open && !w.agreed && m.version == w.version+1:
		w.version, w.proposer = m.version, m.from
	case (m.messageType == task.Accept || m.messageType == task.Reject) && open && w.proposer != "" && w.proposer != m.from && m.version == w.version:
		w.agreed, w.proposer = m.messageType == task.Accept, ""
	case m.messageType == task.Confirm && open && w.agreed && m.version == w.version, m.messageType == task.Cancel && open:
		w.over = true
	default:
		return false
	}
	return true
}

func TestRandomMessagesFollowTheModel(t *testing.T) {
	t.Parallel()
	types, reached := task.Rule{}.Types(), map[task.State]bool{}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var p pair
		var w model
		for range 40 {
			m := message{from: []string{"a", "b"}[random.IntN(2)], messageType: types[random.IntN(len(types))]}
			if m.messageType == task.Cancel && random.IntN(8) > 0 {
				continue // most tasks should get further
			}
			if _, ok := (task.Status{}).VersionFor(m.messageType); ok {
				m.version = max(1, w.version-1+random.IntN(3))
			}
			m.terms = m.messageType == task.Invite && random.IntN(2) == 0
			before := p.a.thread
			code, want := p.send(t, m), w.take(m)
			status := task.StatusOf(p.a.thread)
			if (code == "") != want || (p.a.thread != before) != want || status.Version != w.version || status.State.Final() != w.over {
				t.Fatalf("seed %d: %+v after %+v gave %q and %+v; the model has %+v", seed, m, before, code, status, w)
			}
			reached[status.State] = true
		}
	}
	if len(reached) != 7 {
		t.Errorf("reached only %v", reached)
	}
}
