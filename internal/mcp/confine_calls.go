package mcp

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// The names that a confined token types never reach the resolver of package peers, whose errors
// and hints name other contacts and rooms. They are compared with the names of its conversation,
// and replaced by its ID. A name or a message outside it gets the same error as one that does
// not exist.

func (c *call) set(argument, value string) {
	c.args = arguments{c.args.With(argument, wire.NewString(value))}
}

// onlyRoom returns the ID of the room to which the caller is confined, or "".
func (c *call) onlyRoom() string {
	if id, ok := room.ParseAddress(c.caller.Only); ok {
		return id
	}
	return ""
}

// onlyNames returns the names of the caller's conversation. The petname of a room is its name.
// A failure to read them leaves the ID.
func (c *call) onlyNames(ctx context.Context) mailbox.Peer {
	if id := c.onlyRoom(); id != "" {
		in, _, _ := c.session.Rooms().Find(ctx, id)
		return mailbox.Peer{ID: c.caller.Only, Petname: in.Name}
	}
	p, _ := c.session.Mailbox().PeerNames(ctx, c.caller.Only)
	if p.ID = c.caller.Only; strings.Contains(p.Petname, "/") { // ROOM/MEMBER
		p.Petname = ""
	}
	return p
}

// namesOnly reports whether typed is a name of the caller's conversation. A name that the token has
// used stays valid for it until another conversation gets it, so that a job survives a rename.
func (c *call) namesOnly(ctx context.Context, typed string) bool {
	p, typed := c.onlyNames(ctx), userinput.Trim(typed)
	if p.Petname != "" && strings.EqualFold(typed, p.Petname) {
		if err := c.session.Identity().Tokens().AddName(c.caller, p.Petname, c.session.Now()); err != nil {
			c.app.Warn("the token %s would not keep the name %s after a rename: %v", c.caller.Name, p.Petname, err)
		}
	}
	for _, name := range []string{p.ID, c.onlyRoom(), p.Petname, p.Handle, p.Name()} {
		if name != "" && strings.EqualFold(typed, name) {
			return true
		}
	}
	i := slices.IndexFunc(c.caller.Names, func(name string) bool { return strings.EqualFold(typed, name) })
	if i < 0 {
		return false
	}
	_, isRoom, err := c.session.Rooms().Find(ctx, c.caller.Names[i])
	return err == nil && !isRoom && !c.peers.IsPetname(ctx, c.caller.Names[i])
}

func (c *call) errOutside(argument string) error {
	return setHint(confinedError("%s must name that conversation", argument),
		say("use %s", c.caller.Only), say("%s shows its name", aceIdentity))
}

// pin replaces an argument, which is absent or names the caller's conversation, with its ID.
func (c *call) pin(ctx context.Context, argument string) error {
	if c.args.has(argument) && !c.namesOnly(ctx, c.args.text(argument)) {
		return c.errOutside(argument)
	}
	c.set(argument, c.caller.Only)
	return nil
}

// errNoMessage replaces the outcome of a lookup that has found no message of the conversation.
func errNoMessage(ctx context.Context, argument string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return badCall(say("use a messageId that %s or %s has returned", aceInbox, aceOutbox), "%s does not name one message of this token's conversation", argument)
}

// receivedHere finds a received message of the caller's conversation. from may be "".
func (c *call) receivedHere(ctx context.Context, messageID, from string) (mailbox.Message, bool) {
	if own := c.endpoint.ACEID(); cmp.Or(from, own) == own && c.isNoticeHere(ctx, messageID) {
		m, err := c.session.Mailbox().ReadReceived(ctx, messageID, own)
		return m, err == nil
	}
	m, err := c.session.Mailbox().FindReceived(ctx, messageID, cmp.Or(from, c.caller.Only))
	return m, err == nil && m.With().ID == c.caller.Only
}

// isNoticeHere reports whether a local message tells the caller of a post in its room. That is how
// a post of the owner, or one for several agents, reaches it.
func (c *call) isNoticeHere(ctx context.Context, messageID string) bool {
	mail := agents.Mail{Peer: c.endpoint.ACEID(), MessageID: messageID}
	return c.session.Agents().IsNoticeFor(ctx, mail, c.session.Agent(ctx).Name(), c.caller.Only)
}

// isQueuedHere reports whether an outgoing message, a post or a copy of one belongs to the
// caller's conversation.
func (c *call) isQueuedHere(out core.Outgoing) bool {
	if p, isPost := room.ParsePost(out.Type, out.ThreadID); isPost {
		return p.Room == c.onlyRoom()
	}
	return out.To == c.caller.Only
}

// sees reports whether the caller may read a message.
func (c *call) sees(ctx context.Context, m mailbox.Message) bool {
	if c.caller.Only == "" {
		return true
	}
	if m.With().ID != c.caller.Only {
		return m.With().ID == c.endpoint.ACEID() && c.isNoticeHere(ctx, m.MessageID)
	}
	if !m.Outgoing || m.State == core.StateDelivered {
		return true
	}
	out, err := c.sender.Outgoing(ctx, m.MessageID)
	return err == nil && !isUnapproved(out)
}

// isUnapproved reports whether a message was held and has not been approved since. It is no part of
// its conversation, and the reason for the hold may be a secret in it.
func isUnapproved(out core.Outgoing) bool {
	return out.HeldAt != 0 && !slices.ContainsFunc(room.Messages(out), func(m core.Outgoing) bool {
		return m.Attempts > 0 || m.State == core.StateQueued || m.State == core.StateDelivered
	})
}

// confineFilter limits a filter to the caller's conversation, if it is confined.
func (c *call) confineFilter(f mailbox.Filter) mailbox.Filter {
	if c.caller.Only != "" {
		f.Peer, f.Private = c.caller.Only, c.onlyRoom() == ""
	}
	return f
}

// parseQuery parses the argument query. For a confined token, it does not complete the ID of a
// thread, which would search all conversations.
func (c *call) parseQuery(ctx context.Context) (mailbox.Filter, []string, error) {
	if c.caller.Only == "" {
		return c.peers.ParseFilter(ctx, c.args.text("query"))
	}
	f, warnings, err := mailbox.ParseFilter(c.args.text("query"), time.Unix(c.session.Now(), 0))
	if err != nil {
		return f, nil, err
	}
	if f.Peer != "" && !c.namesOnly(ctx, f.Peer) {
		return f, nil, c.errOutside("the peer in query")
	}
	typed, more, err := c.peers.ResolveFilter(ctx, mailbox.Filter{Type: f.Type})
	f.Type = typed.Type
	return c.confineFilter(f), append(warnings, more...), err
}

func (c *call) confineIdentity(ctx context.Context, run runner) (result, error) {
	r, err := run(c, ctx)
	if err != nil {
		return r, err
	}
	unfinished, err := c.endpoint.Unfinished(ctx)
	pending, held := map[string]bool{}, map[string]bool{}
	for _, out := range unfinished {
		key := out.MessageID
		if c.onlyRoom() != "" { // the copies of a post count once
			key = out.ThreadID
		}
		if c.isQueuedHere(out) && out.State == core.StatePendingApproval {
			held[key] = true
		} else if c.isQueuedHere(out) {
			pending[key] = true
		}
	}
	only, name := object{"to": c.caller.Only}, view.OrNull(c.onlyNames(ctx).Petname)
	if c.onlyRoom() != "" {
		only["room"] = name
	} else {
		only["name"] = name
	}
	members := object{
		"only": only, "pendingMessages": len(pending), "awaitingApproval": len(held),
		"contactRequests": 0, "filesFolder": nil, "agents": []object{},
	}
	for _, name := range []string{"aceId", "handle", "relay", "contact", "keyExpiresAt", "agent", "profiles", "bodySchema", "warning"} {
		if value, ok := r.members[name]; ok {
			members[name] = value
		}
	}
	return newResult(members, r.untrusted...), err
}

// confineSend checks what the caller has typed. [call.checkRecipient] checks where that leads.
func (c *call) confineSend(ctx context.Context, run runner) (result, error) {
	to, agent := userinput.Trim(c.args.text("to")), ""
	if at := strings.LastIndexByte(to, '+'); at > 0 && !c.namesOnly(ctx, to) {
		to, agent = to[:at], to[at:]
	}
	named, recipient := c.namesOnly(ctx, to), c.caller.Only
	if c.args.has("replyTo") {
		answered, ok := c.receivedHere(ctx, c.args.text("replyTo"), "")
		if !ok {
			return result{}, c.explainWithdrawn(ctx, errNoMessage(ctx, "replyTo"), c.args.text("replyTo"))
		}
		if !named && (to == answered.Peer.ID || to != "" && to == c.authorName(ctx, answered)) { // a reply to a post goes to its room
			named, agent = true, ""
		}
		if answered.Peer.ID == c.endpoint.ACEID() { // the sender turns a reply to a notice into a post
			recipient, agent = answered.Peer.ID, ""
		}
	}
	if !named {
		return result{}, c.errOutside("to")
	}
	c.set("to", recipient+agent)
	if key := c.args.text("idempotencyKey"); key != "" { // a direct message and a post share the keys of their recipient
		c.set("idempotencyKey", suite.Hex256([]byte(c.caller.Only+" "+key)))
	}
	return run(c, ctx)
}

// authorName returns the name with which results show the author of a post, or "".
func (c *call) authorName(ctx context.Context, m mailbox.Message) string {
	if c.isForeignName(ctx, m.Peer.Petname) {
		return ""
	}
	return m.Peer.Petname
}

// checkRecipient fails if a request would leave the caller's conversation, once its reply and
// its privacy have been resolved.
func (c *call) checkRecipient(ctx context.Context, request send.Request) error {
	if c.caller.Only == "" {
		return nil
	}
	to, err := c.sender.Recipient(ctx, request)
	if err == nil && to != c.caller.Only {
		return refuseConfined("nothing was queued; omit private, or "+unconfinedHint, "this message cannot go to its recipient")
	}
	return err
}

func (c *call) confineRead(ctx context.Context, run runner) (result, error) {
	// Without from, a read skips the posts that wake nobody. [call.sees] then selects the room.
	waking := c.onlyRoom() != "" && !c.args.has("from") && !c.args.has("messageId") && c.args.boolean("unreadOnly", true)
	if waking {
		return run(c, ctx)
	}
	if !c.args.has("messageId") {
		return c.confineList(ctx, run)
	}
	if c.isNoticeHere(ctx, c.args.text("messageId")) {
		c.set("from", c.endpoint.ACEID())
	}
	if err := c.pinSender(ctx, "from"); err != nil {
		return result{}, err
	}
	if m, err := c.findMessage(ctx, c.args.text("from")); err != nil || !c.sees(ctx, m) {
		return result{}, c.explainWithdrawn(ctx, errNoMessage(ctx, "messageId"), c.args.text("messageId"))
	}
	return run(c, ctx)
}

// pinSender is [call.pin] for the sender of one message, which in a room may be any ACE ID. The
// caller must check that the message is a post there.
func (c *call) pinSender(ctx context.Context, argument string) error {
	if c.onlyRoom() != "" && wire.IsACEID(c.args.text(argument)) {
		return nil
	}
	return c.pin(ctx, argument)
}

func (c *call) confineList(ctx context.Context, run runner) (result, error) {
	if err := c.pin(ctx, "from"); err != nil {
		return result{}, err
	}
	return run(c, ctx)
}

func (c *call) confineAck(ctx context.Context, run runner) (result, error) {
	for i, item := range c.args.value("messages").Items() {
		named := arguments{item}
		if m, ok := c.receivedHere(ctx, named.text("messageId"), named.text("from")); !ok || m.Peer.ID != named.text("from") {
			return result{}, c.explainWithdrawn(ctx, errNoMessage(ctx, fmt.Sprintf("messages[%d]", i)), named.text("messageId"))
		}
	}
	return run(c, ctx)
}

func (c *call) confineOutbox(ctx context.Context, run runner) (result, error) {
	if c.args.has("messageId") {
		return c.confineEntry(ctx, run)
	}
	return run(c, ctx) // see [call.confineFilter]
}

func (c *call) confineEntry(ctx context.Context, run runner) (result, error) {
	if !c.args.has("messageId") {
		return result{}, setHint(confinedError("it must name one message"), say("add the messageId that %s returned", aceSend))
	}
	out, err := c.entry(ctx)
	if err != nil || !c.isQueuedHere(out) {
		c.peer = ""
		return result{}, errNoMessage(ctx, "messageId")
	}
	c.set("messageId", out.MessageID)
	return run(c, ctx)
}

func (c *call) confineThreads(ctx context.Context, run runner) (result, error) {
	if err := c.pin(ctx, "peer"); err != nil {
		return result{}, err
	}
	return run(c, ctx)
}

func (c *call) confineRooms(ctx context.Context, run runner) (result, error) {
	if c.args.has("room") {
		if err := c.pin(ctx, "room"); err != nil {
			return result{}, err
		}
		c.set("room", c.onlyRoom())
		return run(c, ctx)
	}
	in, found, err := c.session.Rooms().Find(ctx, c.onlyRoom())
	list := []object{}
	if found {
		list = append(list, describeRoom(c.rooms().Summarize(ctx, in)))
	}
	return newResult(object{"rooms": list, "cursor": nil}), err
}

func (c *call) confineDownload(ctx context.Context, run runner) (result, error) {
	if err := c.pinSender(ctx, "peer"); err != nil {
		return result{}, err
	}
	if !c.pinFile(ctx, "peer") {
		return result{}, setHint(fault.Wrap(fault.InvalidArgument, errNoFile), say("use the messageId of a file that %s has returned", aceInbox))
	}
	return run(c, ctx)
}

// filtered runs an action whose arguments name no conversation, and which filters its own output.
func (c *call) filtered(ctx context.Context, run runner) (result, error) { return run(c, ctx) }
