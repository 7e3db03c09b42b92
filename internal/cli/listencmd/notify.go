package listencmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/desktop"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const notifyUsage = "show a desktop notification with the sender's name, and no content"

const (
	// notifyInterval is the minimum time between two rounds of notifications.
	notifyInterval = 2 * time.Second
	// maxNotifyRetry is the longest pause after a round that the desktop did not accept.
	maxNotifyRetry = 30 * time.Second
	// maxNotifications is the number of notifications in a round above which one replaces them.
	maxNotifications = 4
)

// notificationFormats has a text for each kind that [news.Desktop] hears. Each is formatted
// with a number of messages and a peer's name.
var notificationFormats = map[store.NewsKind]string{
	store.NewsReceived: "%s from %s",
	store.NewsExpired:  "%s to %s expired",
	store.NewsRejected: "%s to %s rejected",
}

// notifier shows desktop notifications. It groups news by kind, peer and room, so that
// a backlog causes only a few. News stays pending until the desktop has accepted it,
// because a service can start before the desktop.
type notifier struct {
	app     *command.Invocation
	session *app.Session
	cursor  *news.Cursor
	changes *rooms.Follower
	failing bool // the last notification failed, and that was reported
}

// startNotifier notifies of all later news. The caller must call stop.
func startNotifier(ctx context.Context, a *command.Invocation, s *app.Session) (stop func()) {
	n := &notifier{app: a, session: s, cursor: news.NewReader(s).Cursor(news.Desktop)}
	release := s.Hold()
	n.changes = rooms.Of(s).Follow(ctx)
	release()
	ctx, cancel := context.WithCancel(ctx)
	changes := s.Changes(ctx)
	n.show(ctx) // sets the cursor
	var running sync.WaitGroup
	running.Go(func() { n.run(ctx, changes) })
	return func() {
		cancel()
		running.Wait()
		n.show(context.WithoutCancel(ctx))
	}
}

func (n *notifier) run(ctx context.Context, changes <-chan struct{}) {
	for range changes {
		shown := n.show(context.WithoutCancel(ctx))
		for pause := notifyInterval; n.failing; pause = min(2*pause, maxNotifyRetry) {
			if backoff.Sleep(ctx, pause) != nil {
				return
			}
			shown = n.show(context.WithoutCancel(ctx))
		}
		if shown && backoff.Sleep(ctx, notifyInterval) != nil {
			return
		}
	}
}

// show shows the pending notifications. It reports only the first of consecutive failures.
func (n *notifier) show(ctx context.Context) (shown bool) {
	notify := func(texts []string) error {
		for _, text := range texts {
			if err := desktop.Notify(ctx, text); err != nil {
				return err
			}
			shown = true
		}
		return nil
	}
	_, err := n.cursor.Show(ctx, func(notice *news.Update) error { return notify(n.banners(ctx, notice.News)) })
	if err == nil {
		err = n.showChanges(ctx, notify)
	}
	if err != nil && !n.failing {
		n.app.Warn("cannot show desktop notifications yet: %v", err)
	}
	n.failing = err != nil
	return shown
}

// showChanges notifies of the changes in rooms.
func (n *notifier) showChanges(ctx context.Context, notify func([]string) error) error {
	defer n.session.Hold()()
	return n.changes.Show(ctx, func(entries []rooms.Entry) error {
		var texts []string
		for _, e := range entries {
			if notifies, err := rooms.Of(n.session).Notifies(ctx, e); err != nil {
				return err
			} else if notifies {
				texts = append(texts, e.Sentence())
			}
		}
		if len(texts) > maxNotifications {
			texts = []string{"Your rooms have several changes"}
		}
		return notify(texts)
	})
}

// banners returns the text of each notification.
func (n *notifier) banners(ctx context.Context, all []store.News) (texts []string) {
	defer n.session.Hold()()
	type key struct {
		Kind store.NewsKind
		Peer string
		Room mailbox.Room
	}
	counts := map[key]int{}
	for _, e := range all {
		received := e.Kind == store.NewsReceived
		m, _ := n.session.Mailbox().Find(ctx, e.MessageID, mailbox.Filter{Peer: e.Peer, Received: received, Sent: !received}) // a deleted one has no room
		if muted, _ := rooms.Of(n.session).IsMuted(ctx, m); !muted {                                                          // after a failure, the post notifies
			counts[key{e.Kind, e.Peer, m.Room}]++
		}
	}
	if len(counts) > maxNotifications {
		return []string{"Several conversations have news"}
	}
	for group, count := range counts {
		names, _ := n.session.Mailbox().MemberNames(ctx, group.Room.ID, group.Peer) // the ID serves without a name
		name := view.RoomFields{Room: group.Room.Name}.In(termtext.Line(cmp.Or(names.Petname, names.Handle, view.ShortID(group.Peer))))
		texts = append(texts, fmt.Sprintf(notificationFormats[group.Kind], view.Count(count, "message"), name))
	}
	slices.Sort(texts)
	return texts
}
