package mcp

import (
	"context"
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
)

// maxBodyBytes limits the bodies of one result, so that a peer cannot fill the
// model's context. A longer body is returned in parts.
const maxBodyBytes = 32 << 10

func (c *call) read(ctx context.Context) (result, error) {
	f, err := c.inboxFilter(ctx)
	switch {
	case err != nil:
		return result{}, err
	case !c.args.has("action") && len(c.args.value("messages").Items()) > 0:
		return result{}, badArgument(`nothing was marked; add "action": "ack"`, "the argument messages needs the action ack")
	case c.args.has("messageId"):
		return c.readOne(ctx, f.Peer)
	case c.args.integer("offset", 0) > 0:
		return result{}, badArgument("add the messageId of the long message", "offset needs the argument messageId")
	}
	position, err := c.position()
	if err != nil {
		return result{}, err
	}
	wait := time.Duration(c.args.integer("waitSeconds", 0)) * time.Second
	if wait == 0 {
		return inboxResult(c.inboxPage(ctx, f, position))
	}
	waiting, stop := context.WithTimeout(ctx, wait)
	defer stop()
	changes := c.session.Changes(waiting)
	for more := true; ; {
		messages, next, err := c.inboxPage(ctx, f, position)
		if err != nil || len(messages) > 0 || !more {
			return inboxResult(messages, next, err)
		}
		_, more = <-changes
		if _, err := c.authorize(); err != nil {
			return result{}, err
		}
	}
}

func (c *call) inboxFilter(ctx context.Context) (f store.MessageFilter, err error) {
	f = store.MessageFilter{ThreadID: c.args.text("threadId"), Unhandled: c.args.boolean("unreadOnly", true), Limit: c.args.integer("limit", defaultPage)}
	if f.Type, err = c.messageType(); err != nil {
		return f, err
	}
	f.Peer, err = c.filterPeer(ctx, "from")
	return f, err
}

// inboxPage returns the messages behind a position, and the position from which to
// continue, or 0 at the end.
func (c *call) inboxPage(ctx context.Context, f store.MessageFilter, behind int64) (messages []object, next int64, err error) {
	limit, size := f.Limit, 0
	f.Limit++ // the extra message shows whether there is another page
	messages = []object{}
	err = c.session.WalkInbox(ctx, f, behind, func(position int64, m store.Message, petname string) bool {
		if size += min(len(m.Body), maxBodyBytes); size > maxBodyBytes || len(messages) == limit {
			next = behind
			return false
		}
		messages, behind = append(messages, describeMessage(m, petname, 0)), position
		return true
	})
	return messages, next, err
}

func (c *call) readOne(ctx context.Context, from string) (result, error) {
	m, err := c.endpoint.Message(ctx, c.args.text("messageId"), from)
	if err != nil {
		return result{}, apperr.WithHint(err, "use messageId and from of a message that ace_inbox returned")
	}
	body, offset := m.Body.Canonical(), c.args.integer("offset", 0)
	if offset >= len(body) || !utf8.RuneStart(body[offset]) {
		return result{}, badArgument("use the nextOffset of the previous part", "no part of this body starts at offset %d", offset)
	}
	stored := store.Message{MessageID: m.MessageID, Peer: m.From, Type: m.Type, ThreadID: m.ThreadID, Body: body, SentAt: m.SentAt, ReceivedAt: m.ReceivedAt, Handled: m.Handled}
	return inboxResult([]object{describeMessage(stored, m.PeerName, offset)}, 0, nil)
}

func inboxResult(messages []object, next int64, err error) (result, error) {
	return newResult(object{"messages": messages, "cursor": cursorAt(next)}, "messages[].threadId", "messages[].body", "messages[].bodyPart"), err
}

// describeMessage converts a message. In place of a long body it gives the part of
// the body's JSON text that starts at offset.
func describeMessage(m store.Message, petname string, offset int) object {
	described := object{
		"messageId": m.MessageID, "from": m.Peer, "name": view.OrNull(petname), "type": m.Type, "threadId": view.OrNull(m.ThreadID),
		"sentAt": m.SentAt, "receivedAt": m.ReceivedAt, "read": m.Handled, "body": nil,
	}
	switch {
	case m.Damaged != nil:
		described["damaged"] = true
	case offset == 0 && len(m.Body) <= maxBodyBytes:
		described["body"] = json.RawMessage(m.Body)
	default:
		end := min(offset+maxBodyBytes, len(m.Body))
		for end < len(m.Body) && !utf8.RuneStart(m.Body[end]) {
			end--
		}
		described["bodyPart"], described["bodyBytes"], described["nextOffset"] = string(m.Body[offset:end]), len(m.Body), nil
		if end < len(m.Body) {
			described["nextOffset"] = end
		}
	}
	return described
}

func (c *call) ack(ctx context.Context) (result, error) {
	var messages []app.Received
	for _, item := range c.args.value("messages").Items() {
		m := arguments{item}
		messages = append(messages, app.Received{From: m.text("from"), MessageID: m.text("messageId")})
	}
	if len(messages) == 1 {
		c.peer, c.messageID = messages[0].From, messages[0].MessageID
	}
	if err := c.session.MarkHandled(ctx, messages); err != nil {
		c.peer, c.messageID = "", "" // they may be any text
		return result{}, apperr.WithHint(err, "nothing was marked; copy from and messageId from a result of ace_inbox")
	}
	return newResult(object{"acked": len(messages)}), nil
}
