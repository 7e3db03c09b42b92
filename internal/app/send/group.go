package send

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
)

const (
	// maxConcurrentPeers limits the recipients that are looked up or queued for at once.
	maxConcurrentPeers = 32
	// gatherTimeout is how long queued messages wait for the other recipients' messages,
	// which may need a lookup or a contact request.
	gatherTimeout = time.Second
)

// groupSender sends groups of messages, for --to and --batch. One recipient's failure or slow
// relay does not affect the others. Its owner must wait for attempts.
type groupSender struct {
	sender   *Sender
	files    fileSender
	attempts sync.WaitGroup
	handles  sync.Map // ACE IDs by handle; a binding is permanent (04#card-record)
	failing  sync.Map // peers whose latest attempt has failed
}

// groupItem is a message of a group, with its result.
type groupItem struct {
	request Request
	core.Enqueued
	attempted func() // if not nil, called after the first attempt, or when none is to be made
}

// resolve replaces each recipient with its ACE ID.
func (g *groupSender) resolve(ctx context.Context, items []*groupItem) {
	forEachRecipient(items, func(typed string, own []*groupItem) {
		var err error
		id, known := g.handles.Load(typed)
		if !known {
			ctx, cancel := g.sender.app.Deadline(ctx)
			defer cancel()
			if id, err = g.sender.peers.ResolveOther(ctx, typed); err == nil && strings.Contains(typed, "@") {
				g.handles.Store(typed, id)
			}
		}
		for _, item := range own {
			item.request.To, item.Err = id.(string), err
		}
	})
}

// send queues resolved messages and starts their first attempts. It gathers the messages
// first, so that peers with the same relay share requests.
func (g *groupSender) send(ctx context.Context, items []*groupItem) {
	gathered := slices.DeleteFunc(slices.Clone(items), func(item *groupItem) bool { return item.Err == nil })
	queued := make(chan []*groupItem)
	go func() {
		defer close(queued)
		forEachRecipient(items, func(peer string, own []*groupItem) { queued <- g.enqueue(ctx, peer, own) })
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

// enqueue queues the messages to one peer, and returns them.
func (g *groupSender) enqueue(ctx context.Context, peer string, items []*groupItem) []*groupItem {
	var valid []*groupItem
	var requests []Request
	threads := map[string]string{} // by the name that was typed
	for _, item := range items {
		typed := item.request.ThreadID
		if threads[typed] == "" {
			threads[typed], item.Err = g.sender.ResolveThread(ctx, peer, typed)
		}
		if item.Err == nil {
			item.request.ThreadID = threads[typed]
			valid, requests = append(valid, item), append(requests, item.request)
		}
	}
	for i, q := range g.sender.enqueueAll(ctx, requests, g.sender.app.Deadline) {
		valid[i].Enqueued = q.Enqueued
	}
	return items
}

// attempt starts the first attempts of items. It warns when a peer's messages begin to fail.
func (g *groupSender) attempt(ctx context.Context, items []*groupItem) {
	g.attempts.Go(func() {
		defer g.sender.Hold()()
		limited, cancel := g.sender.app.Deadline(ctx)
		defer cancel()
		g.sender.transmit(limited, items, g.files, func(item *groupItem, cause string) {
			if peer := item.Outgoing.To; cause == "" {
				g.failing.Delete(peer)
			} else if _, known := g.failing.Swap(peer, true); !known && ctx.Err() == nil {
				g.sender.app.Warn("messages to %s are not relayed yet: %s; see ace why %[1]s", peer, cause)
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
		return apperr.Hintf(context.Cause(ctx), "this message was not queued")
	case errors.Is(item.Err, context.DeadlineExceeded) && fault.CodeOf(item.Err) == "":
		return apperr.Hintf(apperr.ErrDeadline, "this message was not queued; send it again with a longer --timeout")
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
		slots <- struct{}{}
		calls.Go(func() {
			do(to, list)
			<-slots
		})
	}
	calls.Wait()
}
