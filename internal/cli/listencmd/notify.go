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
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/backoff"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/desktop"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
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

// notificationFormats has the kinds of news that notify. Each is formatted with a number
// of messages and a peer's name. Strangers' requests are left out, so that they cannot
// interrupt the owner.
var notificationFormats = map[store.NewsKind]string{
	store.NewsReceived: "%s from %s",
	store.NewsExpired:  "%s to %s expired",
	store.NewsRejected: "%s to %s rejected",
}

// notifier shows desktop notifications. It groups news by kind and peer, so that a
// backlog causes only a few. News stays pending until the desktop has accepted it,
// because a service can start before the desktop.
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
	after, err := news.NewReader(s).End(ctx)
	if err != nil { // the listener reports a broken store
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = news.NewReader(s).Follow(ctx, after, n.add) }) // fails only as the listener does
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
		for pause := notifyInterval; ; pause = min(2*pause, maxNotifyRetry) {
			n.show(context.WithoutCancel(ctx))
			if !n.failing {
				break
			}
			if backoff.Sleep(ctx, pause) != nil {
				return
			}
		}
		if backoff.Sleep(ctx, notifyInterval) != nil {
			return
		}
	}
}

// show shows the pending notifications. It reports only the first of consecutive failures.
func (n *notifier) show(ctx context.Context) {
	for _, b := range n.banners(ctx) {
		err := desktop.Notify(ctx, b.text)
		if err != nil && !n.failing {
			n.app.Warn("cannot show desktop notifications yet: %v", err)
		}
		if n.failing = err != nil; n.failing {
			return
		}
		n.remove(b)
	}
}

// banner is the text of one notification and the pending news that it covers.
type banner struct {
	text   string
	covers map[notification]int
}

func (n *notifier) banners(ctx context.Context) (all []banner) {
	defer n.session.Hold()()
	n.mu.Lock()
	pending := maps.Clone(n.pending)
	n.mu.Unlock()
	if len(pending) > maxNotifications {
		return []banner{{"Several conversations have news", pending}}
	}
	for key, count := range pending {
		names, _ := n.session.Mailbox().PeerNames(ctx, key.peer) // the ID serves without a name
		name := termtext.Line(cmp.Or(names.Petname, names.Handle, view.ShortID(key.peer)))
		text := fmt.Sprintf(notificationFormats[key.kind], view.Count(count, "message"), name)
		all = append(all, banner{text, map[notification]int{key: count}})
	}
	slices.SortFunc(all, func(a, b banner) int { return cmp.Compare(a.text, b.text) })
	return all
}

// remove forgets the news that b has shown, and keeps what has arrived since.
func (n *notifier) remove(b banner) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, count := range b.covers {
		if n.pending[key] -= count; n.pending[key] == 0 {
			delete(n.pending, key)
		}
	}
}
