package send

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// A post is one item of a group, and its result is its record; see [core.Endpoint.OutgoingPost].
// It becomes a message for each member only in enqueuePost and in splitPosts.

// route settles the recipient of a request. Calling it again changes nothing.
func (s *Sender) route(ctx context.Context, r *Request) error {
	if err := s.address(r); err != nil {
		return err
	}
	if err := s.followNotice(ctx, r); err != nil {
		return err
	}
	return s.routeReply(ctx, r)
}

// routeReply decides who sees a reply to a post: its room, or with Private only its author.
// It also keeps any other message out of a post's thread, where it would count as a post
// that only one member has.
func (s *Sender) routeReply(ctx context.Context, r *Request) error {
	answered, isPost := threadid.ParsePost(r.Answers.ThreadID)
	if isPost && r.ThreadID == r.Answers.ThreadID {
		r.ThreadID = ""
	}
	if _, ok := threadid.ParsePost(r.ThreadID); ok {
		return apperr.SetHint(apperr.Usagef("that thread belongs to a post in a room"), "omit the thread, and reply to the post by its message ID")
	}
	roomID, toRoom := room.ParseAddress(r.To)
	switch {
	case toRoom && r.Private:
		return apperr.SetHint(apperr.Usagef("a private message needs one recipient, not a room"), "reply to another member's post, or write to ROOM/MEMBER")
	case toRoom && r.Answers.MessageID != "" && answered.Room != roomID:
		return apperr.SetHint(apperr.Usagef("message %s is not a post in that room", r.Answers.MessageID), "address the reply to its sender")
	case toRoom || !isPost:
		return nil
	}
	copies, err := s.Rooms().Copies(ctx, answered)
	if err != nil {
		return err
	}
	if slices.Contains(copies, r.Answers.MessageID) {
		r.To = room.Address(answered.Room)
		return s.routeReply(ctx, r)
	}
	_, isPost, err = s.Rooms().PostOf(ctx, store.Message{MessageID: r.Answers.MessageID, Peer: r.To, Type: config.ProfileText, ThreadID: r.Answers.ThreadID})
	switch {
	case err != nil || r.Private:
		return err
	case isPost:
		r.To = room.Address(answered.Room)
		return nil
	}
	// The message only has the thread of a post, or it has been deleted since the caller read it.
	_, err = s.Mailbox().Find(ctx, r.Answers.MessageID, mailbox.Filter{Peer: r.To})
	if errors.Is(err, fault.InvalidArgument) {
		return apperr.SetHint(fault.New(fault.InvalidArgument, "the post that you answer has just been withdrawn or deleted"),
			"nothing was queued; if your text still matters, write it as a new post")
	}
	return err
}

// enqueuePost queues a copy of a request for each member of a room, in one transaction.
func (g *group) enqueuePost(ctx context.Context, roomID string, r Request) (core.Outgoing, error) {
	s := g.sender
	switch {
	case r.Type != config.ProfileText && r.Type != file.ID:
		return core.Outgoing{}, apperr.SetHint(apperr.Usagef("a post is a text or a file, not a message of type %s", config.ShortType(r.Type)), "address one member as ROOM/MEMBER, or reply privately")
	case r.ThreadID != "" && !r.opened:
		return core.Outgoing{}, apperr.SetHint(apperr.Usagef("a room has no threads"), "omit the thread; to answer a post, reply to it by its message ID")
	}
	ctx, cancel := g.limit(ctx)
	defer cancel()
	if err := s.Endpoint().CheckPolicy(ctx, s.Rules()); err != nil {
		return core.Outgoing{}, err
	}
	if !r.QueueOnly {
		s.fetchRosters(ctx)
	}
	out, err := s.queueCopies(ctx, roomID, r)
	if errors.Is(err, fault.InvalidArgument) && r.RequestID != "" { // another process may have been first
		out, err = s.queueCopies(ctx, roomID, r)
	}
	return out, err
}

func (s *Sender) queueCopies(ctx context.Context, roomID string, r Request) (core.Outgoing, error) {
	where, _, err := s.Rooms().Find(ctx, roomID)
	if err != nil {
		return core.Outgoing{}, err
	}
	answered, _ := threadid.ParsePost(r.Answers.ThreadID)
	draft, err := s.Rooms().NewPost(ctx, roomID, answered.ID, r.RequestID)
	if err != nil {
		return core.Outgoing{}, s.explainDraft(ctx, err, where, draft)
	}
	s.peers.WarnOfOldMembers(ctx, where, s.app.Warn)
	draft.WrittenAt = cmp.Or(draft.WrittenAt, s.Now()) // a repeated request keeps its time
	messages := make([]core.OutMessage, len(draft.Recipients))
	for i, m := range draft.Recipients {
		r.To, r.ThreadID = m.ACEID, draft.String()
		messages[i] = r.message(r.Body)
	}
	var postID string
	var skipped []core.Outgoing
	var failure error
	var warnings []string
	skip := func(m room.Member, reason, why string) {
		skipped = append(skipped, core.Outgoing{To: m.ACEID, PeerName: where.Name + "/" + m.Name, State: room.StateSkipped, Reason: reason})
		warnings = append(warnings, termtext.Line(fmt.Sprintf("%s/%s does not get this post: %s", where.Name, m.Name, why)))
	}
	queueing := ctx
	if r.Question {
		queueing = agents.Asking(ctx)
	}
	for i, q := range s.Endpoint().EnqueueAll(queueing, messages) {
		switch failure = cmp.Or(failure, q.Err); {
		case q.Err == nil:
			postID = q.Outgoing.PostID
		case app.RefusedByPolicy(q.Err):
			skip(draft.Recipients[i], room.ReasonPolicy, "your policy denies it")
		default:
			skip(draft.Recipients[i], cmp.Or(string(fault.CodeOf(q.Err)), "failed"), q.Err.Error())
		}
	}
	if postID == "" {
		return core.Outgoing{}, fileError(failure)
	}
	for _, m := range draft.Refused {
		skip(m, room.ReasonBlocked, "you have blocked or revoked this member")
	}
	for _, line := range warnings {
		s.app.Warn("%s", line)
	}
	// The post is stored, so cancellation must not hide it.
	return s.Post(context.WithoutCancel(ctx), core.Outgoing{PostID: postID, Copies: skipped})
}

// explainDraft adds the next step to an error of [room.Rooms.NewPost].
func (s *Sender) explainDraft(ctx context.Context, err error, where room.Room, draft room.Draft) error {
	invitations, _ := s.Rooms().Invitations(ctx) // they only choose the hint
	switch {
	case errors.Is(err, room.ErrAlone) && len(draft.Refused) > 0:
		return apperr.SetHint(fault.New(fault.NotPermitted, "you have blocked or revoked every other member of %s", where.Name), "nothing was queued; see ace room show %s", where.Name)
	case errors.Is(err, room.ErrAlone) && !where.Has(where.Owner):
		return apperr.SetHint(err, "nothing was queued; the owner has left too, so make a new room: ace room create NAME")
	case errors.Is(err, room.ErrAlone) && slices.ContainsFunc(invitations, func(i room.Invitation) bool { return i.Outgoing && i.Room == where.ID }):
		return apperr.SetHint(err, "nothing was queued, because later members do not get earlier posts; to see who has accepted your invitation: ace room show %s", where.Name)
	case errors.Is(err, room.ErrAlone):
		return apperr.SetHint(err, "nothing was queued, because later members do not get earlier posts; to get a link for others: ace room invite %s", where.Name)
	case errors.Is(err, room.ErrOwnerRefused):
		return apperr.SetHint(err, "nothing was queued; unblock the owner, or join with a new link from the owner, or leave: ace room leave %s", where.Name)
	case errors.Is(err, room.ErrWithdrawn):
		return apperr.SetHint(err, "nothing was queued; to post again, give another --request-id or idempotencyKey")
	case errors.Is(err, room.ErrNotMember):
		return apperr.SetHint(err, "nothing was queued; %s", s.peers.HowToRejoin(ctx, where))
	}
	return err
}

// splitPosts replaces each queued post among items with an item for each copy. The post's
// item gets its new state when the last of them has been attempted.
func (s *Sender) splitPosts(ctx context.Context, items []*groupItem) (split []*groupItem) {
	for _, post := range items {
		if post.Err != nil || !room.IsWhole(post.Outgoing) {
			split = append(split, post)
			continue
		}
		var copies []*groupItem
		left, warned := new(atomic.Int64), new(atomic.Bool)
		attempted := func() {
			if left.Add(-1) > 0 {
				return
			}
			post.Outgoing, _ = s.Post(context.WithoutCancel(ctx), post.Outgoing) // the post is queued even if this fails
			if post.attempted != nil {
				post.attempted()
			}
		}
		for _, c := range room.Messages(post.Outgoing) {
			request := Request{To: c.To, QueueOnly: post.request.QueueOnly, Awaited: post.request.isAwaited()}
			copies = append(copies, &groupItem{request: request, Enqueued: core.Enqueued{Outgoing: c}, attempted: attempted, warned: warned})
		}
		left.Store(int64(len(copies)))
		split = append(split, copies...)
	}
	return split
}

// Post returns the current state of the post that out is or delivers. It keeps the members that out
// lists as skipped. It returns out for any other message, and with an error.
func (s *Sender) Post(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	if out.PostID == "" {
		return out, nil
	}
	post, err := s.Endpoint().OutgoingPost(ctx, out.PostID)
	if err != nil {
		return out, err
	}
	unshown, err := s.unshownMembers(ctx, post)
	if err != nil {
		return out, err
	}
	for _, earlier := range slices.Concat(out.Copies, unshown) {
		if earlier.State == room.StateSkipped && !slices.ContainsFunc(post.Copies, func(c core.Outgoing) bool { return c.To == earlier.To }) {
			post.Copies = append(post.Copies, earlier)
		}
	}
	return post, nil
}

// unshownMembers returns a skipped copy for each member of whom the author learnt after a post was held.
func (s *Sender) unshownMembers(ctx context.Context, post core.Outgoing) (skipped []core.Outgoing, err error) {
	if post.HeldAt == 0 {
		return nil, nil
	}
	roomID, _ := room.ParseAddress(post.To)
	peers, err := s.Rooms().Skipped(ctx, roomID, post.PostID)
	if err != nil || len(peers) == 0 {
		return nil, err
	}
	where, _, err := s.Rooms().Find(ctx, roomID)
	for _, peer := range peers {
		m, _ := where.Member(peer)
		skipped = append(skipped, core.Outgoing{To: peer, PeerName: where.Name + "/" + m.Name, State: room.StateSkipped, Reason: room.ReasonNotShown})
	}
	return skipped, err
}

// Refresh is [Sender.Current] for a message or a post.
func (s *Sender) Refresh(ctx context.Context, out core.Outgoing) (core.Outgoing, error) {
	if room.IsWhole(out) {
		return s.Post(ctx, out)
	}
	return s.Current(ctx, out.MessageID)
}

// Abandon stops the retries of a message, or of all copies of its post. An agent cannot
// decide for the owner, so with asAgent a held message is withdrawn instead of denied.
func (s *Sender) Abandon(ctx context.Context, out core.Outgoing, asAgent bool) (core.Outgoing, error) {
	abandon := s.Endpoint().Abandon
	if asAgent {
		abandon = s.Endpoint().AbandonAsAgent
	}
	if out.PostID == "" {
		return abandon(ctx, out.MessageID)
	}
	post, failure := s.Post(ctx, out)
	if failure != nil {
		return out, failure
	}
	for _, c := range room.Messages(post) {
		if c.State != core.StateDelivered {
			_, err := abandon(ctx, c.MessageID)
			failure = cmp.Or(failure, err)
		}
	}
	post, err := s.Post(context.WithoutCancel(ctx), post)
	return post, cmp.Or(failure, err)
}

// retryPost retries the copies that have not arrived. A member whose relay is unresponsive
// does not block the others. The copy for a former member is an error only if no other copy
// was left to retry.
func (s *Sender) retryPost(ctx context.Context, post core.Outgoing) (core.Outgoing, error) {
	var items []*groupItem
	for _, c := range room.Messages(post) {
		items = append(items, &groupItem{request: Request{To: c.To}, Enqueued: core.Enqueued{Outgoing: c}})
	}
	forEachRecipient(items, func(_ string, own []*groupItem) { _, own[0].Err = s.Retry(ctx, own[0].Outgoing) })
	post, err := s.Post(context.WithoutCancel(ctx), post)
	isFormer := func(item *groupItem) bool { return errors.Is(item.Err, room.ErrMembershipEnded) }
	retried := slices.ContainsFunc(items, func(item *groupItem) bool {
		return !isFormer(item) && (item.Outgoing.SettledAt == 0 || item.Outgoing.State == core.StateExpired)
	})
	for _, item := range items {
		if retried && isFormer(item) {
			s.app.Warn("not retried: %s is no longer a member of the room", memberName(item.Outgoing))
		} else if item.Err != nil {
			return post, fmt.Errorf("%s: %w", memberName(item.Outgoing), item.Err)
		}
	}
	return post, err
}

// waitForPost waits until every copy has reached the wanted state or has failed.
func (w *outboxWaiter) waitForPost(ctx context.Context, post core.Outgoing, wanted string) (core.Outgoing, error) {
	s := w.sender
	isAwaited := func(c core.Outgoing) bool { return c.State != room.StateSkipped && !s.hasReached(ctx, c, wanted) }
	if !slices.ContainsFunc(post.Copies, isAwaited) {
		return post, s.Outcome(ctx, post)
	}
	if post.Type == file.ID && !w.transferring {
		defer s.transferFiles(ctx)()
	}
	for _, c := range room.Messages(post) {
		defer s.retryWhenDue(ctx, c.MessageID)()
	}
	err := w.Until(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.Post(ctx, post)
		if err != nil {
			return false, err
		}
		post = now
		return !slices.ContainsFunc(post.Copies, isAwaited), nil
	})
	if err == nil {
		return post, s.Outcome(ctx, post)
	}
	missing := describeMembers(post, func(c core.Outgoing) bool { return isAwaited(c) || hasFailed(c) })
	if post.State == core.StatePendingApproval {
		return post, apperr.SetHint(err, "still missing: %s; the post %s", missing, view.NeedsApproval(s.IsAutomatic(), post.MessageID))
	}
	return post, apperr.SetHint(err, "still missing: %s; ace pull or ace listen retries the post: ace outbox show %s", missing, post.MessageID)
}

// hasFailed reports whether a member will not get a post. A member whom the user has excluded
// does not count.
func hasFailed(c core.Outgoing) bool {
	if c.State == room.StateSkipped {
		return c.Reason != room.ReasonBlocked && c.Reason != room.ReasonPolicy && c.Reason != room.ReasonNotShown
	}
	return Outcome(c) != nil
}

// postOutcome is [Outcome] for a whole post. It has the code of the first failed copy.
func postOutcome(post core.Outgoing) error {
	i := slices.IndexFunc(post.Copies, hasFailed)
	if i < 0 {
		return nil
	}
	var err error = fault.New(fault.DeliveryRejected, "no copy could be queued")
	if c := post.Copies[i]; c.State != room.StateSkipped {
		err = Outcome(c)
	}
	return apperr.DefaultHint(fmt.Errorf("the post has not reached %s: %w", describeMembers(post, hasFailed), err), "see ace outbox show %s", post.MessageID)
}

// describeMembers names the members whose copies match, each with its state.
func describeMembers(post core.Outgoing, matches func(core.Outgoing) bool) string {
	var names []string
	for _, c := range post.Copies {
		if matches(c) {
			names = append(names, memberName(c)+" ("+c.State+")")
		}
	}
	return strings.Join(names, ", ")
}

func memberName(c core.Outgoing) string { return termtext.Line(cmp.Or(c.PeerName, view.ShortID(c.To))) }
