package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// taskMoves is an independent copy of the task profile's transition table.
var taskMoves = map[[2]string]string{
	{"", task.Invite}:           "invited",
	{"invited", task.Proposal}:  "proposed",
	{"invited", task.Cancel}:    "cancelled",
	{"proposed", task.Proposal}: "proposed",
	{"proposed", task.Accept}:   "accepted",
	{"proposed", task.Reject}:   "declined",
	{"proposed", task.Cancel}:   "cancelled",
	{"declined", task.Proposal}: "proposed",
	{"declined", task.Cancel}:   "cancelled",
	{"accepted", task.Confirm}:  "confirmed",
	{"accepted", task.Cancel}:   "cancelled",
}

// taskTypes repeats the types that advance a task, so that few tasks are cancelled early.
var taskTypes = slices.Concat(
	[]string{task.Invite, task.Reject, task.Cancel},
	slices.Repeat([]string{task.Proposal}, 3),
	slices.Repeat([]string{task.Accept, task.Confirm}, 8),
)

// ofTask lists the rejection codes that simulated task messages can get.
var ofTask = []string{string(fault.ThreadBusy), "transition_not_allowed", "wrong_role", "bad_reference", "stale_version"}

func isTask(messageType string) bool { return slices.Contains(taskTypes, messageType) }

// taskState is the result of replaying a task's history.
type taskState struct {
	state    string
	version  int
	proposer string // ACE ID
}

// next returns the state after a message, and whether the table allows the message.
func (s taskState) next(messageType, from string) (taskState, bool) {
	to, ok := taskMoves[[2]string{s.state, messageType}]
	if (messageType == task.Accept || messageType == task.Reject) && from == s.proposer {
		ok = false
	}
	if s.state = to; messageType == task.Proposal {
		s.version, s.proposer = s.version+1, from
	}
	return s, ok
}

// versionOf returns the version that a message must state, or 0 for none.
func (s taskState) versionOf(messageType string) int {
	switch messageType {
	case task.Invite, task.Cancel:
		return 0
	case task.Proposal:
		return s.version + 1
	}
	return max(s.version, 1)
}

func replayTask(entries []store.ThreadEntry) (s taskState) {
	for _, e := range entries {
		s, _ = s.next(e.Type, e.Sender)
	}
	return s
}

// negotiate advances a task. The hosts mostly take turns, and some messages cross.
func (w *world) negotiate(h, peer *host) {
	thread := fmt.Sprintf("task %d", w.rand.IntN(2))
	for range 2 + w.rand.IntN(6) {
		w.nested(h, "task", func() { h.sendTask(peer, thread, taskTypes) })
		if w.chance(0.85) {
			w.nestedPull(peer)
			w.nestedPull(h)
		}
		if w.broken != nil {
			return
		}
		h, peer = peer, h
	}
}

// completeTask takes a new task to its confirmation, which random steps seldom do.
func (w *world) completeTask(h, peer *host) {
	for _, messageType := range []string{task.Invite, task.Proposal, task.Accept, task.Confirm} {
		w.nested(h, "task", func() { h.sendTask(peer, "last task", []string{messageType}) })
		w.nestedPull(peer)
		w.nestedPull(h)
		if w.broken != nil {
			return
		}
		h, peer = peer, h
	}
}

// sendTask sends a task message of one of the types, usually one that the table allows.
func (h *host) sendTask(peer *host, thread string, types []string) {
	w, key := h.w, threadKey{peer.id.ACEID(), thread}
	v := h.load()
	now := replayTask(v.tasks[key].entries)
	allowed := func(messageType string) bool {
		_, ok := now.next(messageType, h.id.ACEID())
		return ok
	}
	choices := slices.DeleteFunc(slices.Clone(types), func(t string) bool { return !allowed(t) })
	if len(choices) == 0 || w.chance(0.1) {
		choices = types
	}
	m := core.OutMessage{To: key.peer, ThreadID: thread, Type: choices[w.rand.IntN(len(choices))], Body: wire.NewObject()}
	if version := now.versionOf(m.Type); version > 0 {
		m.Body = m.Body.With("version", wire.NewInt(int64(version)))
	}
	switch m.Type {
	case task.Invite:
		m.Body = m.Body.With("title", wire.NewString("review"))
	case task.Proposal:
		m.Body = m.Body.With("terms", wire.NewString("today"))
	}
	err := h.enqueue(m)
	code, valid := string(fault.CodeOf(err)), allowed(m.Type) && !v.busy(key, h.clock())
	switch {
	case err == nil && !valid:
		w.violate("a rule checks what is sent", "08#profile-rules", "%s sends %s in %q, which is %q", h.name, m.Type, thread, now.state)
	case !valid && slices.Contains(ofTask, code):
		w.count("task: refused")
	default:
		h.expect("enqueue", err, ofSend...)
	}
}

// tasksRun checks that each task's history follows the table, that every message states
// the right version, and that the history yields the stored state and only grows.
func tasksRun(h *host, before, after *view) string {
	for key, t := range after.tasks {
		var s taskState
		for _, e := range t.entries {
			m := h.w.sent.byID[e.MessageID]
			if m == nil || m.kind != e.Type || m.thread != key.id {
				return fmt.Sprintf("%q: nobody sent %s", key.id, e.MessageID)
			}
			if want := s.versionOf(e.Type); want > 0 && !strings.Contains(m.body, `"version":`+strconv.Itoa(want)+"}") {
				return fmt.Sprintf("%q: %s at version %d", key.id, m.body, s.version)
			}
			next, ok := s.next(e.Type, e.Sender)
			if !ok {
				return fmt.Sprintf("%q: %s in %q", key.id, e.Type, s.state)
			}
			s = next
		}
		if h.w.count("task: " + s.state); t.state != fmt.Sprintf("%s/%d", s.state, s.version) {
			return fmt.Sprintf("%q is %s, and its history is %+v", key.id, t.state, s)
		}
		if was := before.tasks[key].entries; len(was) > len(t.entries) || !slices.Equal(t.entries[:len(was)], was) {
			return fmt.Sprintf("%q has another history", key.id)
		}
	}
	return ""
}
