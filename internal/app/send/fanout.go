package send

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// FanOut is the same messages for several recipients. Each gets its own copy, and none
// learns of the others.
type FanOut struct {
	// Recipients are peers and rooms as the user typed them, and names of lists.
	Recipients []string
	// Requests have no recipient, and their thread as the user typed it.
	Requests []Request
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

// ToAll is [Sender.Send] for several recipients and messages. One recipient's
// failure or slow relay does not affect the others. A peer named twice gets one copy.
func (s *Sender) ToAll(ctx context.Context, f FanOut) ([]Delivery, error) {
	recipients, err := s.expandLists(ctx, f.Recipients)
	if err != nil {
		return nil, err
	}
	g := s.groupOfMany((*core.Endpoint).SendFiles)
	if f.Wait == core.StateDelivered {
		g.files = (*core.Endpoint).StartFiles
	}
	if !f.Requests[0].QueueOnly {
		limited, cancel := g.limit(ctx)
		defer cancel()
		defer g.maintain(limited)()
	}
	var peers, items []*groupItem
	for _, to := range recipients {
		peers = append(peers, &groupItem{request: Request{To: to}})
	}
	g.resolve(ctx, peers)
	var all []Delivery
	named := map[string]bool{}
	for i, peer := range peers {
		if peer.Err == nil && named[peer.request.To] {
			continue
		}
		named[peer.request.To] = true
		for j, r := range f.Requests {
			r.To = peer.request.To
			all, items = append(all, Delivery{Recipient: recipients[i], Request: j}), append(items, &groupItem{request: r, Enqueued: peer.Enqueued})
		}
	}
	g.resolveThreads(ctx, items)
	g.send(ctx, items)
	g.attempts.Wait()
	for i, item := range items {
		all[i].Outgoing, all[i].Err = item.Outgoing, item.failure(ctx)
	}
	if f.Wait != "" {
		s.waitForAll(ctx, all, f)
	}
	return all, nil
}

// expandLists replaces the names of configured lists with their members.
func (s *Sender) expandLists(ctx context.Context, typed []string) (recipients []string, err error) {
	for _, name := range typed {
		members, isList := s.app.Config().Lists[userinput.Trim(name)]
		switch {
		case !isList:
			recipients = append(recipients, name)
		case s.namesRoom(ctx, name):
			recipients = append(recipients, name) // resolving it reports the conflict
		case s.peers.IsPetname(ctx, name):
			return nil, apperr.SetHint(apperr.Usagef("%q is the name of both a list and a contact", name), "rename the list with ace config edit, or the contact with ace contact name")
		case len(members) == 0:
			return nil, apperr.SetHint(apperr.Usagef("the list %q is empty", name), "add its members with ace config edit")
		default:
			recipients = append(recipients, s.withoutSelf(ctx, members)...)
		}
	}
	return recipients, nil
}

func (s *Sender) namesRoom(ctx context.Context, name string) bool {
	_, found, _ := s.Rooms().Find(ctx, userinput.Trim(name)) // the send reports a broken store
	return found
}

func (s *Sender) waitForAll(ctx context.Context, all []Delivery, f FanOut) {
	var queued []core.Outgoing
	for _, d := range all {
		if d.Err == nil {
			queued = append(queued, d.Outgoing)
		}
	}
	ctx, stop := s.files.WaitDeadline(ctx, f.OnProgress, queued...)
	defer stop()
	w := s.newOutboxWaiter(ctx)
	defer w.Close()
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
