package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// maxCandidates is how many of the newest terms an error lists.
const maxCandidates = 20

func (c *call) send(ctx context.Context) (r result, err error) {
	if full, _ := c.messageType(); full == file.ID { // SendAsAgent reports an unknown type
		return r, c.errFileAsMessage()
	}
	if err := c.prepareSend(ctx, c.args.text("to")); err != nil {
		return r, err
	}
	return c.queue(ctx, send.Request{Type: c.args.text("type"), Body: c.args.value("body")})
}

// prepareSend resolves the recipient into c.peer.
func (c *call) prepareSend(ctx context.Context, to string) (err error) {
	if to == c.endpoint.ACEID() && (c.args.has("replyTo") || c.args.has("threadId")) { // a reply to an own agent
		c.peer, c.recipient = to, to
		return nil
	}
	c.recipient, err = c.peers.ResolveRecipient(ctx, to)
	c.peer, _ = peers.SplitRecipient(c.recipient)
	return err
}

// awaitPolicy waits until the saved policy is in force, and fails while it is invalid.
// It is the last step before each action that the policy judges.
func (c *call) awaitPolicy(ctx context.Context) error {
	err := c.session.AwaitPolicy(ctx, c.nextReload)
	if errors.Is(err, app.ErrPolicyNotApplied) { // the cause quotes the owner's files
		return apperr.SetHint(fault.New(fault.NotPermitted, "sending is paused because the owner's configuration is invalid"),
			"nothing was queued; ask the owner to run ace config check")
	}
	return err
}

// note returns the argument note, once the policy that judges it is in force.
func (c *call) note(ctx context.Context) (string, error) {
	if c.args.text("note") == "" {
		return "", nil
	}
	return c.args.text("note"), c.awaitPolicy(ctx)
}

// queue sends a request's content to c.peer, and waits as the arguments ask.
func (c *call) queue(ctx context.Context, request send.Request) (r result, err error) {
	answered, err := c.answered(ctx)
	if err != nil {
		return r, err
	}
	request.Answers = send.Answered{MessageID: answered.MessageID, ThreadID: answered.ThreadID}
	if request.Private = c.args.boolean("private", false); request.Private && answered.MessageID == "" {
		return r, badArgument("add replyTo, or omit private and address one member as ROOM/MEMBER", "private needs the argument replyTo")
	} else if request.Private {
		c.peer, c.recipient = answered.Peer.ID, answered.Peer.ID
	}
	out, err := c.enqueue(ctx, request)
	if err != nil {
		return r, err
	}
	// The reply is queued, so a failure to mark must not turn it into an error.
	acked := answered.MessageID != "" && c.endpoint.MarkHandled(ctx, answered.Peer.ID, answered.MessageID) == nil
	out = withoutBody(c.sender.FirstAttempt(ctx, withoutBody(out)))
	r, err = c.await(c.lifetime, func(ctx context.Context) (result, bool, error) {
		if now, err := c.sender.Refresh(ctx, out); err == nil { // the message is queued even if this fails
			out = withoutBody(now)
		}
		return c.outgoingResult(ctx, out), statusOf(out.State) != statusPending || c.sender.BypassedOutbox(out), nil
	})
	if err == nil && answered.MessageID != "" {
		r.members["acked"] = acked
	}
	return r, err
}

// enqueue stores a message for c.peer, with the thread and the key that the arguments give.
func (c *call) enqueue(ctx context.Context, request send.Request) (core.Outgoing, error) {
	request.To, request.ThreadID, request.RequestID = cmp.Or(c.recipient, c.peer), c.args.text("threadId"), c.args.text("idempotencyKey")
	request.ValidFor = time.Duration(c.args.integer("validForSeconds", 0)) * time.Second
	// Send's own attempt also asks the home relay about the keys. The server is already
	// connected to that relay, and should not add a request to each message.
	request.QueueOnly = true
	if err := c.checkRecipient(ctx, request); err != nil {
		return core.Outgoing{}, err
	}
	if err := c.awaitPolicy(ctx); err != nil {
		return core.Outgoing{}, err
	}
	out, err := c.sender.AsAgent(ctx, request)
	if err != nil {
		return out, c.sendError(ctx, err)
	}
	c.queued = withoutBody(out)
	return out, nil
}

// withoutBody frees the parsed body of an entry, which can take 50 MB. The result of a
// send does not include it. A post keeps its text, because the result lists its mentions.
func withoutBody(out core.Outgoing) core.Outgoing {
	if out.PostID == "" {
		out.Body = wire.Value{}
	}
	return out
}

// answered returns the message that the argument replyTo names, or else a zero one.
func (c *call) answered(ctx context.Context) (mailbox.Message, error) {
	if !c.args.has("replyTo") {
		return mailbox.Message{}, nil
	}
	from := c.peer
	if _, toRoom := room.ParseAddress(from); toRoom { // the sender checks that it is a post there
		from = c.caller.Only
	}
	m, err := c.session.Mailbox().ReadReceived(ctx, c.args.text("replyTo"), from)
	if errors.Is(err, fault.InvalidArgument) {
		err = c.explainWithdrawn(ctx, apperr.SetHint(err, "nothing was queued; replyTo must be the messageId of a message from the recipient"), c.args.text("replyTo"))
	}
	return m, err
}

// addChainWarning tells an agent that it may be in a loop. It names only the longest
// chain, so that the result keeps its size limit.
func (c *call) addChainWarning(ctx context.Context, r result) {
	chains, _ := c.endpoint.ReplyChains(ctx) // the action has taken effect
	chains = slices.DeleteFunc(chains, func(chain core.ReplyChain) bool { return c.caller.Only != "" && chain.Peer != c.caller.Only })
	if len(chains) == 0 || !slices.Contains(c.caller.Scopes, token.Read) && chains[0].Peer != c.peer {
		return
	}
	who := view.ShortID(chains[0].Peer)
	if id, inRoom := room.ParseAddress(chains[0].Peer); inRoom { // the room's owner chose its name
		who = "The room " + id
	} else if chains[0].Peer == c.endpoint.ACEID() {
		who = "Another agent of this identity"
	}
	r.members["loopWarning"] = fmt.Sprintf("%s has been answered %d times in a row without your owner. If the exchange has reached its goal, ack without replying.",
		who, chains[0].Replies)
}

// sendError gives a failed send a next step that the agent can take. The hints of
// package app address the owner, and would tell the agent how to change the policy.
func (c *call) sendError(ctx context.Context, err error) error {
	ambiguous, isAmbiguous := errors.AsType[*send.AmbiguousTermsError](err)
	switch {
	case app.RefusedByPolicy(err), errors.Is(err, send.ErrThreadClosedToAgent):
		return apperr.SetHint(err, "tell the owner; do not look for another way to deliver the message")
	case isAmbiguous:
		return &candidatesError{
			setHint(err, say("nothing was queued"),
				say("only the last candidate can be answered, so read it here or with %s, and add its reference to the body only if you mean those terms", aceThreads)),
			c.describeCandidates(ambiguous.Candidates),
		}
	case errors.Is(err, fault.UnknownPeer) && c.peer == c.endpoint.ACEID():
		return setHint(err, say("nothing was delivered"), say("address one of the agents that %s lists as +NAME", aceIdentity))
	case errors.Is(err, fault.InvalidBody):
		return defaultHint(err, say("call %s with this type to get the schema of its body", aceIdentity))
	case errors.Is(err, delivery.ErrPeerLacksFiles):
		return err // its hint is a step for the peer
	case errors.Is(err, fault.UnsupportedSchema):
		return setHint(err, say("use a type that both sides have: %s lists yours, and %s lists the peer's profiles", aceIdentity, aceNetwork.withAction("lookup")))
	case errors.Is(err, task.StaleVersion), errors.Is(err, task.BadReference), errors.Is(err, task.WrongRole), errors.Is(err, task.TransitionNotAllowed): // trades have the same codes
		return setHint(err, say("call %s with the threadId to read the thread and see what can come next", aceThreads))
	case errors.Is(err, fault.ThreadBusy):
		return setHint(err, say("wait for the pendingMessageId of %s: call %s with the action list, that messageId and waitSeconds", aceThreads, aceOutbox))
	}
	return c.contactError(ctx, err)
}

// contactError gives the error for a missing contact with c.peer its next step.
func (c *call) contactError(ctx context.Context, err error) error {
	if _, toRoom := room.ParseAddress(c.peer); toRoom || !errors.Is(err, fault.NotPermitted) && !errors.Is(err, fault.UnknownPeer) {
		return err
	}
	switch d, failed := c.peers.Decide(ctx, c.peer, access.Queue); {
	case failed != nil:
		return failed
	case d.EndedByOwner(): // the cause may itself name a way to reconnect
		return errOwnerEnded(c.peer)
	case d.Queues, app.RefusedByPolicy(err):
		return err
	case d.Reason == access.NoContact, d.Reason == access.RequestUnsent:
		return setHint(err, say("ask for contact with %s, and give waitSeconds to wait for the answer", aceNetwork.withAction("connect")))
	case d.Reason == access.RequestSent:
		return setHint(err, say("the peer has not answered yet"), say("wait with %s, peer and waitSeconds", aceNetwork.withAction("peers")))
	default:
		return apperr.Advise(err, c.reader(), c.peers.Steps(ctx, d))
	}
}

// candidatesError is an error whose result lists the terms that a message could mean.
type candidatesError struct {
	error
	candidates []object
}

func (e *candidatesError) Unwrap() error { return e.error }

// describeCandidates gives the bodies only to a caller that may read messages.
func (c *call) describeCandidates(all []send.Terms) (candidates []object) {
	space := c.budget()
	all = all[max(0, len(all)-maxCandidates):]
	for i, t := range all {
		candidates = append(candidates, object{
			"messageId": t.MessageID, "type": t.Type, "sentAt": t.Timestamp, "replaced": i < len(all)-1,
			"reference": json.RawMessage(wire.NewObject(t.Reference).Canonical()), "body": nil,
		})
	}
	if space.spend(candidates); slices.Contains(c.caller.Scopes, token.Read) {
		for i, t := range slices.Backward(all) {
			space.attach(candidates[i], t.Body().Canonical())
		}
	}
	return candidates
}
