package mailboxcmd

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/view"
)

// inboxEntry is a received message in a list. Handling is null for one that is
// handled, and for one that nothing has tried to handle.
type inboxEntry struct {
	view.MessageResult
	Handling *handlingResult `json:"handling"`
}

// handlingResult is what came of handing a message to a handler.
type handlingResult struct {
	Attempts int `json:"attempts"`
	Failures int `json:"failures"`
	// Running says that an attempt is under way, or was cut off with its process.
	Running bool `json:"running"`
	// CutOff says that it is the latter: no process hands messages on.
	CutOff bool `json:"cut_off"`
	// LastExit is the status of the last failure, 128 and its number for a signal,
	// null before there is one; Reason says it in words.
	LastExit      *int    `json:"last_exit"`
	Reason        *string `json:"reason"`
	LastAttemptAt int64   `json:"last_attempt_at"`
	NextAttemptAt *int64  `json:"next_attempt_at"` // null while one is under way, and for none
	GivenUp       bool    `json:"given_up"`
}

func newHandlingResult(h core.Handling) *handlingResult {
	r := &handlingResult{
		Attempts: h.Attempts, Failures: h.Failures, Running: h.Running, LastAttemptAt: h.StartedAt, GivenUp: h.GivenUp, Reason: view.OrNull(h.LastError),
	}
	if h.Failures > 0 {
		r.LastExit = &h.LastExit
	}
	if !h.Running && !h.GivenUp {
		r.NextAttemptAt = &h.NextAttemptAt
	}
	return r
}

// next tells people when the next attempt is.
func (r *handlingResult) next(p *view.Page) string {
	switch {
	case r == nil:
		return "-"
	case r.GivenUp:
		return "given up"
	case r.CutOff:
		return "cut off"
	case r.Running:
		return "under way"
	}
	return p.TimeOr(r.NextAttemptAt)
}

// listed adds to messages what came of handing them on.
func listed(ctx context.Context, s *app.Session, messages []core.Message) (inboxList, error) {
	attempts, err := s.Endpoint().Handlings(ctx)
	if err != nil {
		return nil, err
	}
	of := map[[2]string]*handlingResult{}
	for _, h := range attempts {
		r := newHandlingResult(h)
		if h.Running {
			_, held, err := ownerfile.Held(s.Identity().StorePath() + app.HandlersLock)
			r.CutOff = err == nil && !held
		}
		of[[2]string{h.From, h.MessageID}] = r
	}
	list := inboxList{}
	for _, m := range messages {
		list = append(list, inboxEntry{view.NewMessageResult(m), of[[2]string{m.From, m.MessageID}]})
	}
	return list, nil
}

type inboxList []inboxEntry

func (r inboxList) Render(p *view.Page) {
	p.Head("MESSAGE", "FROM", "RECEIVED", "STATE", "", "TEXT")
	for _, m := range r {
		mark := "new"
		if m.Read {
			mark = ""
		}
		p.Row(p.MessageID(m.MessageID), p.Peer(m.From, m.PeerName), p.Time(m.ReceivedAt), m.State, mark, m.shown(p))
	}
}

// shown is what was written, as the last column of a line.
func (m inboxEntry) shown(p *view.Page) string {
	if m.Damaged {
		return view.Damaged
	}
	return p.Quote(m.Preview())
}

// unhandledList is a list for who looks after a handler.
type unhandledList struct{ inboxList }

func (r unhandledList) MarshalJSON() ([]byte, error) { return json.Marshal(r.inboxList) }

func (r unhandledList) Render(p *view.Page) {
	p.Head("MESSAGE", "FROM", "RECEIVED", "ATTEMPTS", "LAST FAILURE", "NEXT", "TEXT")
	for _, m := range r.inboxList {
		attempts, failure := "0", "-"
		if h := m.Handling; h != nil {
			attempts, failure = fmt.Sprint(h.Attempts), view.OrDash(h.Reason)
		}
		p.Row(p.MessageID(m.MessageID), p.Peer(m.From, m.PeerName), p.Time(m.ReceivedAt), attempts, failure, m.Handling.next(p), m.shown(p))
	}
}
