package mcp

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// NewsPath is where ace mcp hook --http gets the notices of its token. A request waits for
// a notice, or confirms one. The token's cursor moves only with a confirmation, so a notice
// that is lost on its way is offered again.
const NewsPath = Path + "/news"

// offerSeconds is how long the other hooks of a token wait for the confirmation of a notice.
const offerSeconds = 10

func newsParameters() []parameter {
	return []parameter{
		integer("waitSeconds", 0, 55, "Wait until there is a notice."),
		text("confirm", maxName, "The id of a notice that has reached the agent."),
	}
}

// newsFeed offers the notices of one token.
type newsFeed struct {
	sessions *hookSessions

	mu      sync.Mutex
	id      string
	notice  *news.Update // nil unless one awaits its confirmation
	offered time.Time
}

// serveNews answers a request to [NewsPath]. A waiting hook takes the slot of a stream, and
// not that of a call.
func (s *Server) serveNews(w http.ResponseWriter, r *http.Request, raw []byte) {
	var c *call
	admit := func(admitted *call, _ context.Context) (result, error) {
		c = admitted
		c.bare = true
		return newResult(object{}), nil
	}
	answer, err := s.run(r.Context(), tool{parameters: newsParameters(), actions: []action{{name: "news", scope: token.Read, run: admit}}}, raw, s.bearer(r.Header))
	if err == nil {
		err = c.concealError(timedOut(r.Context(), c.exchangeNews(r.Context(), answer, r.Header.Get(SessionHeader))))
	}
	if err = timedOut(r.Context(), err); err != nil {
		writeError(w, errorStatus(w.Header(), err), err)
		return
	}
	writeJSON(w, http.StatusOK, answer.json())
}

func (c *call) exchangeNews(ctx context.Context, answer result, header string) error {
	consumer, done, err := c.enter(ctx, c.caller)
	if err != nil {
		return err
	}
	ctx = consumer.context(ctx)
	stored, _ := c.feeds.LoadOrStore(c.caller.SHA256, &newsFeed{sessions: newHookSessions(time.Now())})
	feed := stored.(*newsFeed)
	session := feed.sessions.enter(header, time.Now())
	defer func() {
		done(false)
		working := answer.members["id"] != nil || c.args.integer("waitSeconds", 0) == 0
		if feed.sessions.leave(session, working, time.Now()) && header != "" { // such a hook asks again at once, unless it was killed
			c.consumers.expect(consumer, reconnectSeconds)
		}
	}()
	if c.caller.Only != "" {
		answer.members["confined"] = true
	}
	if answer.members["id"], answer.members["news"] = nil, nil; c.args.has("confirm") {
		return feed.confirm(ctx, c.args.text("confirm"))
	}
	select {
	case c.streams <- struct{}{}:
		defer func() { <-c.streams }()
	default:
		return apperr.SetHint(fault.New(fault.ReceiverCapacity, "%d event streams and hooks are already waiting", maxStreams), "try again when one has ended")
	}
	waiting, stop := context.WithTimeout(ctx, time.Duration(c.args.integer("waitSeconds", 0))*time.Second)
	defer stop()
	agent := c.session.Agent(ctx)
	cursor := c.news.TokenCursor(c.caller.Name).Only(c.caller.Only).For(agent)
	for changes, more := agent.Changes(c.session.Changes(waiting)), true; more; {
		if _, err := c.authorize(); err != nil {
			return err
		}
		others := feed.sessions.othersOf(session, time.Now())
		id, summary, retry, err := feed.offer(ctx, cursor.InSession(session, others.runs))
		if id != "" {
			answer.members["id"], answer.members["news"] = id, summary
		}
		if id != "" || err != nil {
			return err
		}
		for unchanged := true; unchanged; {
			select {
			case _, more = <-changes:
				unchanged = false
			case <-retry:
				unchanged = false
			case <-time.After(time.Second):
				unchanged = others.equal(feed.sessions.othersOf(session, time.Now()))
			}
		}
	}
	return nil
}

// offer returns the next notice. id is "" if there is none, or if another hook has it; retry
// then fires when that hook's time is up.
func (f *newsFeed) offer(ctx context.Context, cursor *news.Cursor) (id string, summary news.Summary, retry <-chan time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if left := offerSeconds*failpoint.Second() - time.Since(f.offered); f.notice != nil && left > 0 {
		return "", summary, time.After(left), nil
	}
	notice, err := cursor.Peek(ctx)
	if err != nil {
		return "", summary, nil, err
	}
	if f.notice = nil; len(notice.News) == 0 {
		_ = notice.Record(ctx) // the next request skips the same rows
		return "", summary, nil, nil
	}
	f.id, f.notice, f.offered = rand.Text(), notice, time.Now()
	return f.id, notice.Summary(), nil, nil
}

// confirm moves the cursor past a notice. It ignores an ID that is no longer current.
func (f *newsFeed) confirm(ctx context.Context, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	notice := f.notice
	if notice == nil || id != f.id {
		return nil
	}
	f.notice = nil
	return notice.Record(ctx)
}
