package app

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/progress"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// FanOut is the same messages for several recipients. Each gets its own copy, and none
// learns of the others.
type FanOut struct {
	// Recipients are peers as the user typed them, and names of lists.
	Recipients []string
	// Requests have no recipient, and their thread as the user typed it.
	Requests []SendRequest
	// Wait is the state to wait for, or "". While files are sent, the timeout limits the
	// time without progress.
	Wait string
	// OnProgress, if not nil, is called with the confirmed and total bytes of the files.
	OnProgress func(done, total int64)
}

// Delivery is the result for one recipient and one request of a [FanOut].
type Delivery struct {
	Recipient string        // as typed, or as the list has it
	Request   int           // index in FanOut.Requests
	Outgoing  core.Outgoing // zero if nothing was queued
	Err       error
}

// maxFanOut limits the recipients that are looked up concurrently.
const maxFanOut = 32

// SendToAll is [Session.Send] for several recipients and messages. One recipient's
// failure or slow relay does not affect the others. A peer named twice gets one copy.
func (s *Session) SendToAll(ctx context.Context, f FanOut) ([]Delivery, error) {
	defer s.hold()()
	recipients, err := s.expandLists(ctx, f.Recipients)
	if err != nil {
		return nil, err
	}
	if !f.Requests[0].QueueOnly {
		limited, cancel := s.app.Deadline(ctx)
		defer cancel()
		finish := s.UpkeepAroundSend(limited)
		keysChecked := s.checkKeys(limited)
		defer keysChecked()
		defer finish()
	}
	ids, failures := make([]string, len(recipients)), make([]error, len(recipients))
	s.concurrently(ctx, len(recipients), func(ctx context.Context, i int) { ids[i], failures[i] = s.ResolveOther(ctx, recipients[i]) })
	results, queued := make([][]Delivery, len(recipients)), make(chan []Delivery, len(recipients))
	var sending sync.WaitGroup
	sending.Go(func() { s.transmitTogether(ctx, queued, f) })
	s.concurrently(ctx, len(recipients), func(ctx context.Context, i int) {
		if failures[i] != nil || slices.Index(ids, ids[i]) == i {
			results[i] = s.enqueueEach(ctx, recipients[i], ids[i], failures[i], f.Requests)
			queued <- results[i]
		}
	})
	close(queued)
	sending.Wait()
	all := slices.Concat(results...)
	if f.Wait != "" {
		s.waitForAll(ctx, all, f)
	}
	return all, nil
}

// expandLists replaces the names of configured lists with their members.
func (s *Session) expandLists(ctx context.Context, typed []string) (recipients []string, err error) {
	for _, name := range typed {
		members, isList := s.app.Config().Lists[userinput.Trim(name)]
		switch {
		case !isList:
			recipients = append(recipients, name)
		case s.NamesContact(ctx, name):
			return nil, apperr.Hintf(apperr.Usagef("%q is the name of both a list and a contact", name), "rename the list with ace config edit, or the contact with ace contact name")
		case len(members) == 0:
			return nil, apperr.Hintf(apperr.Usagef("the list %q is empty", name), "add its members with ace config edit")
		default:
			recipients = append(recipients, members...)
		}
	}
	return recipients, nil
}

// NamesContact reports whether text is the petname of a peer. It asks no relay.
func (s *Session) NamesContact(ctx context.Context, text string) bool {
	defer s.hold()()
	named := false
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error { // a broken store is reported by the send
		id, err := tx.PeerNamed(userinput.Peer(text))
		named = id != ""
		return err
	})
	return named
}

// concurrently calls do for 0 to n-1. Each call has its own timeout.
func (s *Session) concurrently(ctx context.Context, n int, do func(ctx context.Context, i int)) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, maxFanOut)
	for i := range n {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			limited, cancel := s.app.Deadline(ctx)
			defer cancel()
			do(limited, i)
		})
	}
	calls.Wait()
}

// enqueueEach queues the requests for one peer. failure is the error of resolving the peer.
func (s *Session) enqueueEach(ctx context.Context, recipient, id string, failure error, templates []SendRequest) []Delivery {
	requests := slices.Clone(templates)
	for i := 0; failure == nil && i < len(requests); i++ {
		requests[i].To = id
		requests[i].ThreadID, failure = s.ResolveThread(ctx, id, requests[i].ThreadID)
	}
	results := make([]Delivery, len(requests))
	for i := range results {
		results[i] = Delivery{Recipient: recipient, Request: i, Err: failure}
	}
	if failure != nil {
		return results
	}
	for first := 0; first < len(requests); first += maxQueuedAtOnce {
		start := time.Now()
		for i, q := range s.enqueueAll(ctx, requests[first:min(first+maxQueuedAtOnce, len(requests))], context.WithCancel) {
			if errors.Is(q.Err, context.DeadlineExceeded) && fault.CodeOf(q.Err) == "" {
				q.Err = apperr.Hintf(apperr.ErrDeadline, "this was not queued; send it again with a longer --timeout")
			}
			results[first+i].Outgoing, results[first+i].Err = q.Outgoing, q.Err
		}
		if results[first].Err == nil { // the timeout does not limit the number of files
			progress.Report(ctx, time.Since(start))
		}
	}
	return results
}

// maxQueuedAtOnce limits the messages that one transaction queues for a recipient.
const maxQueuedAtOnce = 100

// gatherTimeout is how long queued messages wait for the next recipient's, which may need a
// lookup or a contact request.
const gatherTimeout = time.Second

// transmitTogether attempts the deliveries from a channel, and updates them. It gathers
// them first, so that peers with the same relay share requests.
func (s *Session) transmitTogether(ctx context.Context, queued <-chan []Delivery, f FanOut) {
	send := (*core.Endpoint).SendFiles
	if f.Wait == core.StateDelivered {
		send = (*core.Endpoint).StartFiles
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	for open := true; open; {
		var targets []*Delivery
		var list []core.Outgoing
		for gathering := true; gathering && open; {
			var next []Delivery
			select {
			case next, open = <-queued:
			case <-time.After(gatherTimeout):
				gathering = false
			}
			for i, d := range next {
				if d.Err == nil && !f.Requests[d.Request].QueueOnly {
					targets, list = append(targets, &next[i]), append(list, d.Outgoing)
				}
			}
		}
		calls.Go(func() {
			ctx, cancel := s.app.Deadline(ctx)
			defer cancel()
			s.transmit(ctx, list, send, func(i int, o core.Outgoing, cause string) {
				targets[i].Outgoing = o
				if cause != "" {
					s.app.Warn("not relayed yet: %s", cause)
				}
			})
		})
	}
}

func (s *Session) waitForAll(ctx context.Context, all []Delivery, f FanOut) {
	var queued []core.Outgoing
	for _, d := range all {
		if d.Err == nil {
			queued = append(queued, d.Outgoing)
		}
	}
	ctx, stop := s.WaitDeadline(ctx, f.OnProgress, queued...)
	defer stop()
	w := s.newWaiter(ctx)
	defer w.close()
	if f.Requests[0].File != nil {
		w.transferring = true
		defer s.transferFiles(ctx)()
	}
	for i, d := range all {
		if d.Err == nil {
			all[i].Outgoing, all[i].Err = w.waitFor(ctx, d.Outgoing, f.Wait)
		}
	}
}
