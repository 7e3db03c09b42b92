package listencmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/desktop"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

const notifyUsage = "show a desktop notification with the sender's name, and no content"

const (
	// notifyInterval is the minimum time between two rounds of notifications.
	notifyInterval = 2 * time.Second
	// maxNotifications is the number of notifications in a round above which one replaces them.
	maxNotifications = 4
)

// notificationFormats has the kinds of news that notify. Each is formatted with a number
// of messages and a peer's name. Strangers' requests are left out, so that they cannot
// interrupt the owner.
var notificationFormats = map[store.NewsKind]string{
	store.NewsReceived: "%s from %s",
	store.NewsExpired:  "%s to %s expired",
	store.NewsRejected: "%s to %s rejected",
}

// notifier shows desktop notifications. It groups news by kind and peer, so that a
// backlog causes only a few.
type notifier struct {
	app     *command.Invocation
	session *app.Session
	wake    chan struct{}
	failing bool // the last notification failed, and that was reported

	mu      sync.Mutex
	pending map[notification]int
}

type notification struct {
	kind store.NewsKind
	peer string
}

// startNotifier notifies of all later news. The caller must call stop.
func startNotifier(ctx context.Context, a *command.Invocation, s *app.Session) (stop func()) {
	n := &notifier{app: a, session: s, wake: make(chan struct{}, 1), pending: map[notification]int{}}
	after, err := s.NewsEnd(ctx)
	if err != nil { // the listener reports a broken store
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = s.FollowNews(ctx, after, n.add) }) // fails only as the listener does
	running.Go(func() { n.run(ctx) })
	return func() {
		cancel()
		running.Wait()
		n.show(context.WithoutCancel(ctx))
	}
}

func (n *notifier) add(news store.News) error {
	if notificationFormats[news.Kind] == "" {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending[notification{news.Kind, news.Peer}]++
	select {
	case n.wake <- struct{}{}:
	default:
	}
	return nil
}

func (n *notifier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		}
		n.show(context.WithoutCancel(ctx))
		select {
		case <-ctx.Done():
		case <-time.After(notifyInterval):
		}
	}
}

// show shows the pending notifications. It reports only the first of consecutive failures.
func (n *notifier) show(ctx context.Context) {
	for _, text := range n.takeTexts(ctx) {
		err := desktop.Notify(ctx, text)
		if err != nil && !n.failing {
			n.app.Warn("cannot show desktop notifications: %v", err)
		}
		if n.failing = err != nil; n.failing {
			return
		}
	}
}

func (n *notifier) takeTexts(ctx context.Context) (texts []string) {
	n.mu.Lock()
	pending := maps.Clone(n.pending)
	clear(n.pending)
	n.mu.Unlock()
	if len(pending) > maxNotifications {
		return []string{"Several conversations have news"}
	}
	for key, count := range pending {
		names, _ := n.session.PeerNames(ctx, key.peer) // the ID serves without a name
		name := termtext.Line(cmp.Or(names.Petname, names.Handle, view.ShortID(key.peer)))
		texts = append(texts, fmt.Sprintf(notificationFormats[key.kind], view.Count(count, "message"), name))
	}
	slices.Sort(texts)
	return texts
}
