package mcp

import (
	"context"
	"errors"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func (c *call) read(ctx context.Context) (result, error) {
	f, err := c.inboxFilter(ctx)
	switch {
	case err != nil:
		return result{}, err
	case !c.args.has("action") && len(c.args.value("messages").Items()) > 0:
		return result{}, badArgument(`nothing was marked; add "action": "ack"`, "the argument messages needs the action ack")
	case c.args.has("query"):
		return result{}, badArgument(`add "action": "search"`, "the argument query needs the action search")
	case c.args.has("messageId"):
		return c.readOne(ctx, f.Peer)
	case c.args.integer("offset", 0) > 0:
		return result{}, badArgument("add the messageId of the long message", "offset needs the argument messageId")
	}
	return c.await(ctx, func(ctx context.Context) (result, bool, error) {
		return c.scan(ctx, func(from mailbox.Position, hit func(mailbox.Message) error) error {
			return c.walkInbox(ctx, f, from, hit)
		})
	})
}

// inboxFilter returns the filter that the arguments from, type, threadId and unreadOnly state.
func (c *call) inboxFilter(ctx context.Context) (mailbox.Filter, error) {
	messageType, err := c.messageType()
	if err != nil {
		return mailbox.Filter{}, err
	}
	peer, err := c.filterSource(ctx, "from")
	if err != nil {
		return mailbox.Filter{}, err
	}

	return mailbox.Filter{
		Folder:    mailbox.All,
		Peer:      peer,
		Agent:     c.peers.OwnAgent(ctx, c.args.text("from")),
		Type:      messageType,
		Thread:    c.args.text("threadId"),
		Received:  true,
		Unhandled: c.args.boolean("unreadOnly", true),
	}, nil
}

// filterSource resolves an optional argument that names a peer, a room or an own agent.
func (c *call) filterSource(ctx context.Context, argument string) (string, error) {
	if !c.args.has(argument) {
		return "", nil
	}
	if c.peers.OwnAgent(ctx, c.args.text(argument)) != "" {
		return c.endpoint.ACEID(), nil
	}
	return c.peers.ResolveSource(ctx, c.args.text(argument))
}

// walkInbox calls hit for the caller's received messages behind a cursor, until hit fails. Unhandled
// messages come oldest first, so that they can be processed in order. Other lists come newest first.
func (c *call) walkInbox(ctx context.Context, f mailbox.Filter, cursor mailbox.Position, hit func(mailbox.Message) error) error {
	_, inRoom := room.ParseAddress(f.Peer)
	q := mailbox.Query{
		Filter:      f,
		OldestFirst: f.Unhandled,
		Behind:      mailbox.Arrival(cursor),
		SkipQuiet:   f.Unhandled && !inRoom, // a post that wakes nobody must not end a wait
	}

	// The loop reads one message at a time, because a body may have a megabyte.
	for {
		m, found, err := c.session.Mailbox().First(ctx, q)
		if err != nil || !found {
			return err
		}
		q.Behind = m.Arrival

		own, err := c.session.Agent(ctx).Take(ctx, agents.Mail{Peer: m.Peer.ID, MessageID: m.MessageID})
		if err != nil {
			return err
		}
		if !own {
			continue
		}

		if err := hit(asInboxEntry(m)); err != nil {
			return err
		}
	}
}

// asInboxEntry keeps two released values of the action read. Its cursors count arrivals, and the
// own identity has a display name like any other sender.
func asInboxEntry(m mailbox.Message) mailbox.Message {
	m.Position = mailbox.Position(m.Arrival)
	m.Peer.Own = false
	return m
}

// findMessage returns the received message that the argument messageId names, or else
// the outgoing one.
func (c *call) findMessage(ctx context.Context, peer string) (mailbox.Message, error) {
	id := c.args.text("messageId")
	m, err := c.session.Mailbox().ReadReceived(ctx, id, peer)
	if errors.Is(err, fault.InvalidArgument) {
		if own, failed := c.session.Mailbox().Find(ctx, id, mailbox.Filter{Peer: peer, Sent: true}); failed == nil {
			return own, nil
		}
	}
	if err != nil {
		return mailbox.Message{}, defaultHint(err, say("use messageId and from of a message that %s returned", aceInbox))
	}
	return asInboxEntry(m), nil
}

func (c *call) readOne(ctx context.Context, peer string) (result, error) {
	m, err := c.findMessage(ctx, peer)
	if err != nil {
		return result{}, c.explainWithdrawn(ctx, err, c.args.text("messageId"))
	}
	page := c.newList(1)
	entry, body := c.describeMessage(ctx, m)
	switch offset := c.args.integer("offset", 0); {
	case offset == 0:
		page.addWithBody(entry, body)
	case offset >= len(body) || !utf8.RuneStart(body[offset]):
		return result{}, badArgument("use the nextOffset of the previous part", "no part of this body starts at offset %d", offset)
	default:
		page.addPart(entry, body, offset)
	}
	return messagesResult(page, 0), nil
}

func (c *call) ack(ctx context.Context) (result, error) {
	var messages []news.Received
	for _, item := range c.args.value("messages").Items() {
		m := arguments{item}
		from := m.text("from")
		if c.peers.OwnAgent(ctx, from) != "" {
			from = c.endpoint.ACEID()
		}
		id := m.text("messageId")
		if threadid.IsPostID(id) {
			if post, err := c.session.Mailbox().FindReceived(ctx, id, from); err == nil { // MarkHandled reports an unknown ID
				id = post.MessageID
			}
		}
		if err := c.mustGet(ctx, agents.Mail{Peer: from, MessageID: id}); err != nil {
			return result{}, err
		}
		messages = append(messages, news.Received{From: from, MessageID: id})
	}
	if len(messages) == 1 {
		c.peer, c.messageID = messages[0].From, messages[0].MessageID
	}
	if err := c.news.MarkHandled(ctx, messages); err != nil {
		c.peer, c.messageID = "", "" // they may be any text
		err = defaultHint(err, say("nothing was marked"), say("copy from and messageId from a result of %s", aceInbox))
		for _, m := range messages {
			err = c.explainWithdrawn(ctx, err, m.MessageID)
		}
		return result{}, err
	}
	return newResult(object{"acked": len(messages)}), nil
}
