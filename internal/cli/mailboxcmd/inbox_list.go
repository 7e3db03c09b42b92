package mailboxcmd

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// inboxEntry is a received message in a list. Handling is null if the message is
// handled or no handler has been run for it.
type inboxEntry struct {
	view.MessageResult
	Handling *handlingResult `json:"handling"`
	// Agent has the message, or the message waits for it. FromAgent is the own agent that wrote it.
	Agent     *string `json:"agent"`
	FromAgent *string `json:"from_agent"`
	label     agents.Label
	seen      bool // set only for a person at a terminal
}

// handlingResult describes a handler's attempts at a message.
type handlingResult struct {
	Attempts int `json:"attempts"`
	Failures int `json:"failures"`
	// Running says that an attempt has started and has no result yet.
	Running bool `json:"running"`
	// CutOff says that the process which ran that attempt has exited.
	CutOff bool `json:"cut_off"`
	// LastExit is the exit status of the last failure, or 128 plus the number of a
	// signal. It is null before the first failure. Reason describes the failure.
	LastExit      *int    `json:"last_exit"`
	Reason        *string `json:"reason"`
	LastAttemptAt int64   `json:"last_attempt_at"`
	NextAttemptAt *int64  `json:"next_attempt_at"` // null while running and after giving up
	GivenUp       bool    `json:"given_up"`

	skipped bool
}

func newHandlingResult(h core.Handling) *handlingResult {
	r := &handlingResult{
		Attempts: h.Attempts, Failures: h.Failures, Running: h.Running, LastAttemptAt: h.StartedAt, GivenUp: h.GivenUp, Reason: view.OrNull(h.LastError),
		skipped: h.IsSkipped(),
	}
	if h.Failures > 0 {
		r.LastExit = &h.LastExit
	}
	if !h.Running && !h.GivenUp {
		r.NextAttemptAt = &h.NextAttemptAt
	}
	return r
}

// next describes the next attempt.
func (r *handlingResult) next(p *view.Page) string {
	switch {
	case r == nil:
		return "-"
	case r.skipped && p.TTY:
		return "skipped"
	case r.GivenUp:
		return "given up"
	case r.CutOff && p.TTY:
		return "interrupted"
	case r.Running && p.TTY:
		return "running"
	case r.CutOff: // the piped columns keep their released values
		return "cut off"
	case r.Running:
		return "under way"
	}
	return p.TimeOr(r.NextAttemptAt)
}

// mayHaveHandler reports whether a listener without a name runs handlers, or one of the agent
// that has a message. It reports true if that is unknown.
func mayHaveHandler(ctx context.Context, s *app.Session, m agents.Mail) bool {
	labels, err := s.Agents().Labels(ctx, m)
	for _, name := range []string{"", "+" + labels[m].Agent} {
		if _, held, err := ownerfile.Held(s.Identity().StorePath() + name + app.HandlersLock); held || err != nil {
			return true
		}
	}
	return err != nil
}

// handlingResults returns the handler's attempts at each unhandled message that has any.
func handlingResults(ctx context.Context, s *app.Session) (map[agents.Mail]*handlingResult, error) {
	var attempts []core.Handling
	err := s.Use(func(e *core.Endpoint) (err error) {
		attempts, err = e.Handlings(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}

	results := map[agents.Mail]*handlingResult{}
	for _, h := range attempts {
		mail := agents.Mail{Peer: h.From, MessageID: h.MessageID}
		result := newHandlingResult(h)
		result.CutOff = h.Running && !mayHaveHandler(ctx, s, mail)
		results[mail] = result
	}
	return results, nil
}

// newInboxList adds the handler's attempts and the agents to received messages.
func newInboxList(ctx context.Context, a *command.Invocation, s *app.Session, messages ...mailbox.Message) (inboxList, error) {
	handling, err := handlingResults(ctx, s)
	if err != nil {
		return nil, err
	}

	mail := make([]agents.Mail, len(messages))
	for i, m := range messages {
		mail[i] = mailOf(m)
	}
	labels, err := s.Agents().Labels(ctx, mail...)
	if err != nil {
		return nil, err
	}

	forPerson := byPerson(a)
	list := make(inboxList, len(messages))
	for i, m := range messages {
		label := labels[mail[i]]
		list[i] = inboxEntry{
			MessageResult: view.NewReceivedResult(m),
			Handling:      handling[mail[i]],
			Agent:         view.OrNull(label.Agent),
			FromAgent:     view.OrNull(label.Author),
			label:         label,
			seen:          forPerson && !m.Unseen,
		}
	}
	return list, nil
}

type inboxList []inboxEntry

func (r inboxList) Render(p *view.Page) {
	p.Head("MESSAGE", "FROM", "WRITTEN", "", "TEXT")
	for _, m := range r {
		p.Row(m.columns(p)...)
		sayAge(p, m.MessageResult)
	}
}

// Render writes the entry as a line of --follow.
func (m inboxEntry) Render(p *view.Page) {
	streamRow(p, []int{0, peerWidth, timeWidth, len("new")}, m.columns(p)...)
	sayAge(p, m.MessageResult)
}

func (m inboxEntry) columns(p *view.Page) []string {
	columns := []string{p.PostOrMessageID(m.PostID, m.MessageID), m.Author(p), m.time(p)}
	if !p.TTY { // the state is always "received", so only a pipe has that column
		columns = append(columns, m.State)
	}
	mark := "new"
	if m.Read || m.seen {
		mark = ""
	}
	return append(columns, mark, m.preview(p))
}

// time returns the time of writing. A pipe keeps its released column, the time of arrival.
func (m inboxEntry) time(p *view.Page) string {
	if p.TTY {
		return p.Time(m.WrittenAt)
	}
	return p.Time(m.ReceivedAt)
}

// sayAge adds what the fixed columns of a pipe cannot say.
func sayAge(p *view.Page, m view.MessageResult) {
	if !p.TTY {
		m.SayAge(p)
	}
}

// preview returns the last column. On a terminal it starts with the message's agents.
func (m inboxEntry) preview(p *view.Page) string {
	m.label.Author = "" // it has a column of its own
	if label := m.label.String(); p.TTY && label != "" {
		return "(" + label + ") " + preview(p, m.MessageResult)
	}
	return preview(p, m.MessageResult)
}

// preview returns a message's content as the last column of a row.
func preview(p *view.Page, m view.MessageResult) string {
	if m.Damaged {
		return view.Damaged
	}

	text := m.Preview()
	if p.TTY && m.Type != profile.TextType {
		text = "[" + userinput.ShortName(m.Type) + "] " + text
	}
	if p.TTY && m.Expired {
		text = "[expired] " + text
	}
	return p.Quote(text)
}

// unhandledList is the list with a handler's attempts.
type unhandledList struct{ inboxList }

func (r unhandledList) MarshalJSON() ([]byte, error) { return json.Marshal(r.inboxList) }

func (r unhandledList) Render(p *view.Page) {
	p.Head("MESSAGE", "FROM", "WRITTEN", "ATTEMPTS", "LAST FAILURE", "NEXT", "TEXT")
	for _, m := range r.inboxList {
		attempts, failure := "0", "-"
		if h := m.Handling; h != nil {
			attempts, failure = fmt.Sprint(h.Attempts), view.OrDash(h.Reason)
		}
		p.Row(p.PostOrMessageID(m.PostID, m.MessageID), m.Author(p), m.time(p), attempts, failure, m.Handling.next(p), m.preview(p))
		sayAge(p, m.MessageResult)
	}
}
