package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
)

const (
	maxStreams = 64
	// tokenInterval is how often an idle stream checks its token.
	tokenInterval = time.Second
	// heartbeatInterval is how often a stream writes a comment, so that both sides notice
	// a dead connection.
	heartbeatInterval = 15 * time.Second

	readyEvent = "ready"
	errorEvent = "error"
)

// eventID is a position in the store's news. It includes the time of the row, because
// a restored store uses the same numbers again.
type eventID struct{ seq, at int64 }

func (id eventID) String() string {
	if id.seq == 0 {
		return "0"
	}
	return fmt.Sprintf("%d-%d", id.seq, id.at)
}

func parseEventID(caller token.Token, text string) (id eventID, err error) {
	opened, _ := caller.OpenPosition(eventsPath, text) // "" is refused below
	if text == "0" || opened == "0" {
		return id, nil
	}
	seq, at, _ := strings.Cut(opened, "-")
	if id.seq, err = strconv.ParseInt(seq, 10, 64); err == nil {
		id.at, err = strconv.ParseInt(at, 10, 64)
	}
	if err != nil || id.seq < 1 {
		return eventID{}, badArgument("give the id of the last event that you have processed, 0 for all stored events, or omit the header", "%.80q is not a Last-Event-ID", text)
	}
	return id, nil
}

// eventStream is one response of server-sent events.
type eventStream struct {
	*Server
	authorize authority
	caller    token.Token
	consumer  *consumer // nil for a token without a name
	// replayed has the messages of the backlog, so that they are not reported twice.
	replayed map[store.News]bool

	mu sync.Mutex // guards w
	w  http.ResponseWriter
}

// serveEvents streams the news of the store until the client leaves or its token ends.
func (a *api) serveEvents(w http.ResponseWriter, r *http.Request) {
	s := &eventStream{Server: a.Server, authorize: a.bearer(r.Header), replayed: map[store.News]bool{}, w: w}
	var last *eventID
	_, err := a.run(r.Context(), tool{actions: []action{{name: "events", scope: token.Read, run: func(c *call, _ context.Context) (result, error) {
		s.caller = c.caller
		typed := strings.TrimSpace(r.Header.Get("Last-Event-ID"))
		if typed == "" {
			return newResult(object{}), nil
		}
		id, err := parseEventID(c.caller, typed)
		last = &id
		return newResult(object{}), err
	}}}}, nil, s.authorize)
	if err == nil {
		select {
		case a.streams <- struct{}{}:
			defer func() { <-a.streams }()
		default:
			err = apperr.SetHint(fault.New(fault.ReceiverCapacity, "%d event streams are already open", maxStreams), "close one, and try again")
		}
	}
	if err == nil {
		var done func(gone bool)
		if s.consumer, done, err = a.enter(r.Context(), s.caller); err == nil {
			defer done(true)
		}
	}
	if err != nil {
		writeError(w, errorStatus(w.Header(), err), err)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	serve.Unbuffered(w.Header())
	ctx, stop := context.WithCancelCause(r.Context())
	var watching sync.WaitGroup
	watching.Go(func() { stop(s.keepAlive(ctx)) })
	stop(s.follow(ctx, last))
	watching.Wait()
	if r.Context().Err() == nil {
		_ = s.write("", errorEvent, errorResult((&call{Server: s.Server, caller: s.caller}).concealError(context.Cause(ctx)))) // the client may have gone
	}
}

// keepAlive writes heartbeats. It returns when ctx, the token or the connection ends.
func (s *eventStream) keepAlive(ctx context.Context) (err error) {
	check, heartbeat := time.NewTicker(tokenInterval), time.NewTicker(heartbeatInterval)
	defer check.Stop()
	defer heartbeat.Stop()
	for err == nil {
		select {
		case <-check.C:
			_, err = s.authorize()
		case <-heartbeat.C:
			err = s.writeText([]byte(":\n\n"))
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// follow reports the events after last. If last is nil or no longer in the store, it
// first reports what still needs an answer.
func (s *eventStream) follow(ctx context.Context, last *eventID) error {
	release := s.session.Hold()
	end, err := s.news.End(ctx)
	release()
	if err != nil {
		return err
	}
	from := eventID{seq: end}
	if last != nil {
		from.seq = min(last.seq, end)
	}
	if from.at, err = s.timeOfNews(ctx, from.seq); err != nil {
		return err
	}
	resumed := last != nil && *last == from
	if !resumed {
		if err := s.reportBacklog(ctx); err != nil {
			return err
		}
	}
	if err := s.write(from.String(), readyEvent, newResult(object{"resumed": resumed})); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	var mail sync.WaitGroup
	if s.consumer != nil {
		mail.Go(func() { stop(s.followMail(ctx)) })
	}
	stop(s.followNews(ctx, from.seq))
	mail.Wait()
	return context.Cause(ctx)
}

func (s *eventStream) followNews(ctx context.Context, after int64) error {
	return s.news.Follow(ctx, after, func(n store.News) error {
		if own, err := s.concerns(ctx, n); !own {
			return err
		}
		if key := (store.News{Kind: n.Kind, Peer: n.Peer, MessageID: n.MessageID}); s.replayed[key] {
			delete(s.replayed, key)
			return nil
		}
		return s.report(ctx, eventID{n.Seq, n.At}.String(), n)
	})
}

// timeOfNews returns the time of a row of news, or 0 if it does not exist.
func (s *eventStream) timeOfNews(ctx context.Context, seq int64) (at int64, err error) {
	err = s.session.Use(func(e *core.Endpoint) error {
		return e.Store().View(ctx, func(tx *store.Tx) error {
			rows, err := tx.News(store.NewsFilter{After: seq - 1, Limit: 1})
			if len(rows) > 0 && rows[0].Seq == seq {
				at = rows[0].At
			}
			return err
		})
	})
	return at, err
}

// reportBacklog reports the undecided contact requests and the unhandled messages. These
// events have no ID, so a client that is interrupted gets the rest when it reconnects.
func (s *eventStream) reportBacklog(ctx context.Context) error {
	release := s.session.Hold()
	requests, err := s.peers.RequestHeads(ctx)
	release()
	if err != nil {
		return err
	}

	for _, request := range requests {
		n := store.News{Kind: store.NewsRequested, At: request.ReceivedAt, Peer: request.Peer}
		if err := s.report(ctx, "", n); err != nil {
			return err
		}
	}

	if s.consumer != nil {
		return s.reportMail(ctx)
	}
	return s.reportUnhandled(ctx)
}

// reportUnhandled reports every unhandled message, oldest first.
func (s *eventStream) reportUnhandled(ctx context.Context) error {
	q := mailbox.Query{
		Filter:      mailbox.Filter{Folder: mailbox.All, Unhandled: true},
		OldestFirst: true,
	}
	for {
		release := s.session.Hold()
		m, found, err := s.session.Mailbox().First(ctx, q)
		release()
		if err != nil || !found {
			return err
		}
		q.Behind = m.Arrival

		n := store.News{Kind: store.NewsReceived, Peer: m.Peer.ID, MessageID: m.MessageID}
		s.replayed[n] = true
		n.At = m.At
		if err := s.report(ctx, "", n); err != nil {
			return err
		}
	}
}

// report writes one event. It does not hold the session while a slow client reads.
func (s *eventStream) report(ctx context.Context, id string, n store.News) error {
	var event result
	err := s.session.Use(func(e *core.Endpoint) (err error) {
		args := wire.NewObject(wire.M("messageId", wire.NewString(n.MessageID)))
		c := &call{Server: s.Server, caller: s.caller, endpoint: e, args: arguments{args}}
		if sees, err := c.seesNews(ctx, n); !sees {
			return err
		}
		if event, err = c.describeEvent(ctx, n); err == nil && c.caller.Only != "" {
			c.concealNames(ctx, event.members)
		}
		return err
	})
	if err != nil || event.members == nil {
		return err
	}
	if _, err := s.authorize(); err != nil {
		return err
	}
	return s.write(id, string(n.Kind), event)
}

// describeEvent adds the content to a row of news. What has been deleted since is null. The result
// is zero for an expired message, which must wake no agent.
func (c *call) describeEvent(ctx context.Context, n store.News) (result, error) {
	members := c.withNames(ctx, object{"at": n.At, "peer": n.Peer, "messageId": view.OrNull(n.MessageID), "code": view.OrNull(n.Code)}, n.Peer)
	if id := c.session.Mailbox().PostID(ctx, n.Peer, n.MessageID); id != "" {
		members["postId"] = id
	}
	switch n.Kind {
	case store.NewsReceived:
		m, err := c.findMessage(ctx, n.Peer)
		if err == nil && m.Expired {
			return result{}, nil
		}
		if members["message"] = nil; err == nil && !m.Outgoing {
			entry, body := c.describeMessage(ctx, m)
			entry["body"], members["message"] = json.RawMessage(body), entry
			members["name"] = entry["name"] // that of a post's author depends on the room
		}
		if errors.Is(err, fault.InvalidArgument) || errors.Is(err, store.ErrDamaged) {
			err = nil
		}
		return newResult(members, "message.threadId", "message.body"), err
	case store.NewsRequested:
		requests, err := c.endpoint.Requests(ctx)
		members["request"] = nil
		for _, r := range requests {
			if r.From == n.Peer {
				members["request"] = object{"profile": r.Profile, "note": r.Note, "expiresAt": r.ExpiresAt}
			}
		}
		return newResult(members, "request.profile", "request.note"), err
	case store.NewsDeclined:
		var reason string
		err := c.endpoint.Store().View(ctx, func(tx *store.Tx) (err error) {
			reason, err = tx.DeclineReason(n.Peer)
			return err
		})
		members["reason"] = view.OrNull(reason)
		return newResult(members, "reason"), err
	}
	return newResult(members, "code"), nil
}

// write writes an event. Its JSON is one line, and repeats the name for clients that
// read only the data.
func (s *eventStream) write(id, name string, r result) error {
	id, err := s.caller.SealPosition(eventsPath, id)
	if err != nil {
		return err
	}
	r.members["event"], r.members["id"] = name, view.OrNull(id)
	var text []byte
	if id != "" {
		text = fmt.Appendf(text, "id: %s\n", id)
	}
	return s.writeText(fmt.Appendf(text, "event: %s\ndata: %s\n\n", name, r.json()))
}

func (s *eventStream) writeText(text []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return writeInTime(s.w, text)
}
