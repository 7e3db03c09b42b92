package send

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/stack"
)

const (
	// maxConcurrentPeers limits the recipients that are looked up or queued for at once.
	maxConcurrentPeers = 32
	// gatherTimeout is how long queued messages wait for the other recipients' messages,
	// which may need a lookup or a contact request.
	gatherTimeout = time.Second
)

// group is the one path on which messages are prepared, queued and transmitted. A single
// message is a group of one. One recipient's failure or slow relay does not affect the others.
//
// A caller builds one item per message and recipient, passes them to send, and waits for
// attempts. A name that stands for several peers is expanded before that, as in [Sender.ToAll].
// A room is one recipient; see post.go.
type group struct {
	sender *Sender
	files  fileSender
	// limit bounds each step that may use the network.
	limit func(context.Context) (context.Context, context.CancelFunc)
	// warn reports why a message to peer stays queued. The cause is "" if there is no failure.
	warn func(ctx context.Context, peer, cause string)
	// checkKeys, if not nil, is called before each round of first attempts.
	checkKeys func()

	unenforced sync.Map // the recipients that warnOfUnenforced has named
	attempts   sync.WaitGroup
	handles    sync.Map // ACE IDs by handle; a binding is permanent (04#card-record)
}

// groupOfOne returns a group whose only time limit is the caller's context.
func (s *Sender) groupOfOne(files fileSender) *group {
	return &group{sender: s, files: files, limit: context.WithCancel, warn: func(_ context.Context, _, cause string) {
		if cause != "" {
			s.app.Warn("not relayed yet: %s", cause)
		}
	}}
}

// groupOfMany returns a group that applies the timeout to each step. It warns only when a
// peer's messages begin to fail.
func (s *Sender) groupOfMany(files fileSender) *group {
	var failing sync.Map // peers whose latest attempt has failed
	return &group{sender: s, files: files, limit: s.app.Deadline, warn: func(ctx context.Context, peer, cause string) {
		if cause == "" {
			failing.Delete(peer)
		} else if _, known := failing.Swap(peer, true); !known && ctx.Err() == nil {
			name := s.nameOf(ctx, peer)
			s.app.Warn("messages to %s are not relayed yet: %s; see ace why %s", name, strings.TrimPrefix(cause, name+": "), view.ShellQuote(name))
		}
	}}
}

// nameOf returns the local name of a peer, or its ACE ID if the store has none or fails.
func (s *Sender) nameOf(ctx context.Context, peer string) (name string) {
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		name, err = tx.Name(peer)
		return err
	})
	return cmp.Or(name, peer)
}

// maintain runs the upkeep that is due, and checks the keys once a message is queued. The
// caller must call finish after its last send.
func (g *group) maintain(ctx context.Context) (finish func()) {
	finishUpkeep, finishCheck := g.sender.UpkeepAroundSend(ctx), func() {}
	g.checkKeys = sync.OnceFunc(func() { finishCheck = g.sender.checkKeys(ctx) })
	return func() {
		g.attempts.Wait()
		finishCheck()
		finishUpkeep()
	}
}

// groupItem is a message of a group, with its result.
type groupItem struct {
	request Request
	body    wire.Value // the final body, from prepare until commit
	core.Enqueued
	attempted func()       // if not nil, called after the first attempt, or when none is to be made
	warned    *atomic.Bool // shared by the copies of a post, which cause one warning
}

// resolve replaces each recipient with its ACE ID.
func (g *group) resolve(ctx context.Context, items []*groupItem) {
	forEachRecipient(items, func(typed string, own []*groupItem) {
		var err error
		id, known := g.handles.Load(typed)
		if !known {
			ctx, cancel := g.limit(ctx)
			defer cancel()
			if id, err = g.sender.peers.ResolveRecipient(ctx, typed); err == nil && strings.Contains(typed, "@") {
				g.handles.Store(typed, id)
			}
		}
		for _, item := range own {
			item.request.To, item.Err = id.(string), err
		}
	})
}

// resolveThreads replaces each typed thread with its ID. The recipients must be resolved.
func (g *group) resolveThreads(ctx context.Context, items []*groupItem) {
	forEachRecipient(items, func(peer string, own []*groupItem) {
		threads := map[string]string{} // by the name that was typed
		for _, item := range own {
			typed := item.request.ThreadID
			if threads[typed] == "" {
				threads[typed], item.Err = g.sender.ResolveThread(ctx, peer, typed)
			}
			item.request.ThreadID = threads[typed]
		}
	})
}

// send queues resolved messages and starts their first attempts. It gathers the messages
// first, so that peers with the same relay share requests.
func (g *group) send(ctx context.Context, items []*groupItem) {
	for _, item := range items {
		if item.Err == nil {
			item.Err = g.sender.route(ctx, &item.request)
		}
	}
	if len(items) == 1 { // there is nothing to gather, and a new goroutine must grow its stack
		forEachRecipient(items, func(peer string, own []*groupItem) { g.enqueue(ctx, peer, own) })
		g.attempt(ctx, items)
		return
	}
	gathered := slices.DeleteFunc(slices.Clone(items), func(item *groupItem) bool { return item.Err == nil })
	queued := make(chan []*groupItem)
	go func() {
		defer close(queued)
		forEachRecipient(items, func(peer string, own []*groupItem) {
			g.enqueue(ctx, peer, own)
			queued <- own
		})
	}()
	for tick := time.Tick(gatherTimeout); ; {
		select {
		case own, open := <-queued:
			if !open {
				g.attempt(ctx, gathered)
				return
			}
			gathered = append(gathered, own...)
		case <-tick:
			g.attempt(ctx, gathered)
			gathered = nil
		}
	}
}

// attempt starts the first attempts of items.
func (g *group) attempt(ctx context.Context, items []*groupItem) {
	g.attempts.Go(func() {
		stack.Grow()
		defer g.sender.Hold()()
		if g.checkKeys != nil && slices.ContainsFunc(items, func(item *groupItem) bool { return item.Err == nil }) {
			g.checkKeys()
		}
		limited, cancel := g.limit(ctx)
		defer cancel()
		g.sender.transmit(limited, g.sender.splitPosts(ctx, items), g.files, func(item *groupItem, cause string) {
			if item.warned == nil || cause == "" {
				g.warn(ctx, item.Outgoing.To, cause)
			} else if !item.warned.Swap(true) {
				g.warn(ctx, item.Outgoing.To, memberName(item.Outgoing)+": "+cause)
			}
			if item.attempted != nil {
				item.attempted()
			}
		})
	})
}

// failure returns the item's error. It explains a cancellation or timeout before the commit.
func (item *groupItem) failure(ctx context.Context) error {
	switch {
	case item.Outgoing.MessageID != "":
	case errors.Is(item.Err, context.Canceled):
		return apperr.SetHint(context.Cause(ctx), "this message was not queued")
	case errors.Is(item.Err, context.DeadlineExceeded) && fault.CodeOf(item.Err) == "":
		return apperr.SetHint(apperr.ErrDeadline, "this message was not queued; send it again with a longer --timeout")
	}
	return item.Err
}

// forEachRecipient calls do concurrently with the items of each recipient. It omits the items
// that have failed.
func forEachRecipient(items []*groupItem, do func(to string, own []*groupItem)) {
	own := map[string][]*groupItem{}
	for _, item := range items {
		if item.Err == nil {
			own[item.request.To] = append(own[item.request.To], item)
		}
	}
	var calls sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentPeers)
	for to, list := range own {
		if len(own) == 1 {
			do(to, list)
			return
		}
		slots <- struct{}{}
		calls.Go(func() {
			do(to, list)
			<-slots
		})
	}
	calls.Wait()
}
