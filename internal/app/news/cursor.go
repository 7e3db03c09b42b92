package news

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

const (
	// lockTimeout limits the wait for another process that is showing a notice.
	lockTimeout = 2 * time.Second
	// newCursorSeconds is how far back fromLastDay reports outcomes.
	newCursorSeconds = 86400
)

// ErrNotRecorded means that a notice was shown but the cursor did not move, so the notice
// will be repeated.
var ErrNotRecorded = errors.New("this news will be announced again")

// Message describes a received message to a [Filter]. The peer chose Type and ThreadID.
type Message struct{ Peer, ID, Type, ThreadID string }

// Filter decides whether a received message is announced. It runs outside any transaction,
// and may be asked about a message more than once. The cursor passes a message that it
// refuses. An error leaves the cursor where it is.
type Filter func(context.Context, Message) (bool, error)

// database is an open store or a [store.Keyless].
type database interface {
	View(context.Context, func(*store.Tx) error) error
	Update(context.Context, func(*store.Tx) error) error
}

// Cursor is one audience's position in the news. Every notice comes from a cursor, which
// moves only after the notice has been shown. A crash therefore repeats a notice and never
// loses one. A cursor is not safe for concurrent use.
type Cursor struct {
	// Filter, if not nil, selects the received messages. Set it before the first use.
	Filter Filter

	rule
	name string
	app  *app.App
	path string // of the store
	now  func() int64
	use  func(func(database) error) error

	agent    *agents.Agent   // see For
	audience agents.Audience // see Watcher.Join and InSession

	// The position of a cursor that is not stored.
	after   int64
	started bool
}

// Cursor returns the cursor of an audience. [Waiter] has its own constructor, [NewWatcher].
// The cursors of [Channel] and [Desktop] start with their first notice and are not stored.
func (s *Reader) Cursor(to Audience) *Cursor {
	return &Cursor{rule: to.rule(), name: string(to), app: s.app, path: s.Identity().StorePath(), now: s.Now, use: func(f func(database) error) error {
		defer s.Hold()()
		return f(s.Endpoint().Store())
	}}
}

// Update is what an audience has not been told of.
type Update struct {
	// News is in the order of events. MessageID is "" for an outgoing message that has been
	// deleted since, so that no notice names a message that a command cannot find.
	News []store.News
	// First is set if the cursor is new.
	First bool

	cursor   *Cursor
	mail     []agents.Claimed // the messages of a named agent
	end      int64
	received map[int]Message       // by index in News; only for a Filter
	posts    map[string]store.Post // the own posts, by the message IDs of their copies in News
	// overdue has the keys of the unrecorded expiries. The store keeps only those, so a clock
	// that was ahead hides no later expiry.
	overdue []string
	moves   bool // Record has something to write
}

// Peek returns the next notice and leaves the cursor unchanged. The caller calls
// [Update.Record] once it has shown the notice. Prefer [Cursor.Show], which also keeps other
// processes from showing it.
func (c *Cursor) Peek(ctx context.Context) (*Update, error) {
	n, err := c.peek(ctx)
	if err != nil {
		return n, err
	}
	return n, n.route(ctx)
}

func (c *Cursor) peek(ctx context.Context) (*Update, error) {
	n, err := c.readUnawaited(ctx)
	if err != nil || c.Filter == nil {
		return n, err
	}
	var accepted []store.News
	for i, e := range n.News {
		ok := e.Kind != store.NewsReceived
		if m, exists := n.received[i]; exists {
			if ok, err = c.Filter(ctx, m); err != nil {
				return n, err
			}
		}
		if ok {
			accepted = append(accepted, e)
		}
	}
	n.News = accepted
	return n, nil
}

// Show calls show if there is news, and moves the cursor if show succeeds. It reports
// whether a notice was shown; the error is then nil or wraps [ErrNotRecorded].
func (c *Cursor) Show(ctx context.Context, show func(*Update) error) (shown bool, err error) {
	n, err := c.Peek(ctx)
	if err != nil || !n.moves {
		return false, err
	}
	if c.lock != "" {
		lock, err := ownerfile.Wait(ctx, lockTimeout, func() (*ownerfile.Lock, error) {
			return ownerfile.Acquire(c.path+c.lock, c.app.Options.Command, c.now())
		})
		if err != nil {
			return false, err
		}
		defer lock.Release()
		if n, err = c.Peek(ctx); err != nil {
			return false, err
		}
	}
	if len(n.News) == 0 {
		return false, n.Record(ctx)
	}
	if err := show(n); err != nil {
		return false, err
	}
	if err := n.Record(ctx); err != nil {
		return true, fmt.Errorf("%w: %w", ErrNotRecorded, err)
	}
	return true, nil
}

// Record moves the cursor past the notice, even if ctx has ended.
func (u *Update) Record(ctx context.Context) error {
	c := u.cursor
	if !u.moves {
		return nil
	}
	if len(u.mail) > 0 {
		if err := c.agent.SetAnnounced(context.WithoutCancel(ctx), c.audience, u.mail); err != nil {
			return err
		}
	}
	if !c.origin.stored() {
		c.after, c.started = u.end, true
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.recordTimeout())
	defer cancel()
	return c.use(func(db database) error {
		return db.Update(ctx, func(tx *store.Tx) error {
			if c.overdue != nil {
				if err := tx.SetReportedOverdue(c.name, u.overdue); err != nil {
					return err
				}
			}
			return tx.SetNewsCursor(c.name, u.end)
		})
	})
}

// recordTimeout keeps a busy store from delaying a command that has shown a notice. It is
// longer for an audience that must be told only once.
func (r rule) recordTimeout() time.Duration {
	if r.lock != "" {
		return 5 * time.Second
	}
	return time.Second
}

func (u *Update) read(tx *store.Tx) (err error) {
	c := u.cursor
	after, started := c.after, c.started
	if c.origin.stored() {
		if after, started, err = tx.NewsCursor(c.name); err != nil {
			return err
		}
	}
	if u.end, err = tx.NewsEnd(); err != nil {
		return err
	}
	switch u.First = !started; {
	case started || c.origin.stored():
		u.News, err = tx.News(store.NewsFilter{After: after, Kinds: c.kinds, Open: c.open})
	case c.origin == fromBacklog:
		u.News, err = backlog(tx, c.now())
	}
	if err != nil {
		return err
	}
	// Without news, a stored cursor moves only so that later calls need not skip much.
	u.moves = len(u.News) > 0 || u.end-after >= newsPage || !c.origin.stored() || u.First && c.origin == fromLastDay
	if c.overdue != nil {
		if err := u.addOverdue(tx); err != nil {
			return err
		}
	}
	u.News = slices.DeleteFunc(u.News, func(e store.News) bool {
		if c.omit != nil {
			omitted, failed := c.omit(tx, e, c.now())
			if err = cmp.Or(err, failed); omitted {
				return true
			}
		}
		outcome := e.Kind != store.NewsReceived && e.Kind != store.NewsRequested
		return outcome && u.First && c.origin == fromLastDay && e.At < c.now()-newCursorSeconds
	})
	if err == nil && c.foldsPosts {
		err = u.foldPosts(tx)
	}
	if err == nil {
		err = u.lookUpPosts(tx)
	}
	if err != nil {
		return err
	}
	return u.lookUpMessages(tx)
}

// backlog returns the unhandled messages and the undecided requests, whose rows of news may
// have been pruned.
func backlog(tx *store.Tx, now int64) (news []store.News, err error) {
	e := store.News{Kind: store.NewsReceived}
	err = tx.ForFeature().Rows("SELECT received_at, peer, message_id FROM message WHERE handled = 0 ORDER BY seq", nil, func() error {
		news = append(news, e)
		return nil
	}, &e.At, &e.Peer, &e.MessageID)
	if err != nil {
		return nil, err
	}
	requests, err := tx.RequestHeads(now - wire.ContactRequestTTLSeconds)
	for _, r := range requests {
		news = append(news, store.News{At: r.ReceivedAt, Kind: store.NewsRequested, Peer: r.Peer})
	}
	return news, err
}

// lookUpMessages clears the IDs of deleted outgoing messages, and reads what a filter needs.
// It uses no sealed column, because a watcher has no key.
func (u *Update) lookUpMessages(tx *store.Tx) error {
	u.received = map[int]Message{}
	for i, e := range u.News {
		switch {
		case e.Kind == store.NewsReceived && u.cursor.Filter != nil:
			m := Message{Peer: e.Peer, ID: e.MessageID}
			found, err := tx.ForFeature().Row("SELECT type, thread_id FROM message WHERE message_id = ? AND peer = ?", []any{m.ID, m.Peer}, &m.Type, &m.ThreadID)
			if err != nil {
				return err
			}
			if found {
				u.received[i] = m
			}
		case e.Kind != store.NewsReceived && e.MessageID != "":
			found, err := tx.ForFeature().Row("SELECT 1 FROM outbox WHERE message_id = ?", []any{e.MessageID}, new(int))
			if err != nil {
				return err
			}
			if !found {
				u.News[i].MessageID = ""
			}
		}
	}
	return nil
}

// isOfContact reports whether news is about a contact and not about a message.
func isOfContact(n store.News) bool { return strings.HasPrefix(string(n.Kind), "contact.") }
