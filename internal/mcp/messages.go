package mcp

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// errPageFull stops a scan of the mailbox.
var errPageFull = errors.New("the page is full")

// describeBody adds the size of a body to an entry. It returns the body's JSON text, or
// nil if the body is not stored or the caller wants no bodies.
func (c *call) describeBody(entry object, body wire.Value) []byte {
	entry["body"] = nil
	if body.Kind() == wire.Null {
		return nil
	}
	text := body.Canonical()
	if entry["bodyBytes"] = len(text); !c.args.boolean("bodies", true) {
		return nil
	}
	return text
}

// describeMessage converts a message of either direction, and returns the result of
// [call.describeBody].
func (c *call) describeMessage(ctx context.Context, m mailbox.Message) (entry object, body []byte) {
	entry = object{"messageId": m.MessageID, "type": m.Type, "threadId": view.OrNull(m.ThreadID), "inReplyTo": view.OrNull(m.InReplyTo)}
	if m.IsPost() {
		addRoom(entry, m)
	}
	if m.Outgoing {
		entry["direction"], entry["to"], entry["queuedAt"], entry["state"] = "out", m.Peer.ID, m.At, m.State
	} else {
		entry["direction"], entry["from"], entry["sentAt"], entry["receivedAt"], entry["read"] = "in", m.Peer.ID, m.SentAt, m.At, m.Handled
		c.addAge(entry, m)
	}
	c.addWriter(entry, m)
	if !m.Outgoing && !m.Handled && c.args.boolean("bodies", true) {
		_ = c.session.Agent(ctx).SetRead(ctx, agents.Mail{Peer: m.Peer.ID, MessageID: m.MessageID}) // at worst, the owner is told that it is unread
	}
	if m.Damaged {
		entry["damaged"] = true
	}
	return c.addNames(ctx, entry, m.Peer), c.describeBody(entry, m.Body)
}

// addAge adds the time of writing and the deadline of a received message. A model does not know
// the present time, so the entry also says in words if the message is old.
func (c *call) addAge(entry object, m mailbox.Message) {
	entry["writtenAt"] = m.ShownAt()
	if m.ValidUntil != 0 {
		entry["validUntil"] = m.ValidUntil
		entry["expired"] = m.Expired
	}
	if warning := m.AgeWarning(c.session.Now()); warning != "" {
		entry["ageWarning"] = warning
	}
}

// addRoom adds the room and the ID of a post. An own post also gets its members by state.
func addRoom(entry object, m mailbox.Message) {
	entry["room"], entry["roomId"], entry["threadId"] = m.Room.Name, m.Room.ID, (*string)(nil)
	entry["postId"] = m.PostID
	if !m.Outgoing {
		return
	}
	members := map[string][]string{}
	for _, c := range m.Copies {
		members[c.State] = append(members[c.State], cmp.Or(c.To.Petname, view.ShortID(c.To.ID)))
	}
	entry["members"] = members
}

func messagesResult(l *list, next int64) result {
	return newResult(object{"messages": l.entries, "cursor": cursorAt(next)}, "messages[].threadId", "messages[].body", "messages[].bodyPart")
}

// scan pages through the messages that walk reports from a position on.
func (c *call) scan(ctx context.Context, walk func(from mailbox.Position, hit func(mailbox.Message) error) error) (r result, found bool, err error) {
	return c.scanInto(ctx, c.newList(defaultPage), walk)
}

// scanInto is [call.scan] for a caller that uses the rest of the page.
func (c *call) scanInto(ctx context.Context, page *list, walk func(from mailbox.Position, hit func(mailbox.Message) error) error) (r result, found bool, err error) {
	position, err := c.position()
	if err != nil {
		return r, false, err
	}
	var last mailbox.Position
	err = walk(mailbox.Position(position), func(m mailbox.Message) error {
		if !c.sees(ctx, m) {
			return nil
		}
		if !page.addWithBody(c.describeMessage(ctx, m)) {
			return errPageFull
		}
		last = m.Position
		return nil
	})
	if errors.Is(err, errPageFull) {
		return messagesResult(page, int64(last)), true, nil
	}
	return messagesResult(page, 0), len(page.entries) > 0, err
}

// mailFilter returns the filter that the arguments query, from, type and threadId state.
func (c *call) mailFilter(ctx context.Context) (f mailbox.Filter, warnings []string, err error) {
	if f, warnings, err = c.parseQuery(ctx); err != nil {
		return f, nil, err
	}
	given, err := c.inboxFilter(ctx)
	f.Peer, f.Type, f.Thread = cmp.Or(given.Peer, f.Peer), cmp.Or(given.Type, f.Type), cmp.Or(given.Thread, f.Thread)
	if given.Peer != "" {
		f.Agent = given.Agent
	}
	f.Folder = cmp.Or(f.Folder, mailbox.All)
	return f, warnings, err
}

// conversation lists the messages of both directions, oldest first. That with a peer has no
// posts, and that of a room is its timeline.
func (c *call) conversation(ctx context.Context) (result, error) {
	if !c.args.has("from") && !c.args.has("threadId") {
		return result{}, badArgument("give from, which is "+targetForms, "the action conversation needs the argument from or threadId")
	}
	f, warnings, err := c.mailFilter(ctx)
	if err != nil {
		return result{}, err
	}
	if roomID := (mailbox.Key{Peer: f.Peer}).RoomID(); roomID != "" {
		return c.awaitMatches(ctx, warnings, func(ctx context.Context) (result, bool, error) { return c.timeline(ctx, roomID, f) })
	}
	f.Private = wire.IsACEID(f.Peer)
	return c.awaitMatches(ctx, warnings, func(ctx context.Context) (result, bool, error) {
		return c.scan(ctx, func(from mailbox.Position, hit func(mailbox.Message) error) error {
			_, err := c.session.Mailbox().After(ctx, from, f, hit)
			return err
		})
	})
}

// search lists the messages of both directions, newest first.
func (c *call) search(ctx context.Context) (result, error) {
	f, warnings, err := c.mailFilter(ctx)
	if err != nil {
		return result{}, err
	}
	return c.awaitMatches(ctx, warnings, func(ctx context.Context) (result, bool, error) {
		page := c.newList(defaultPage)
		r, found, err := c.scanInto(ctx, page, func(from mailbox.Position, hit func(mailbox.Message) error) error {
			return c.session.Mailbox().Search(ctx, mailbox.Query{Filter: f, Cursor: from}, hit)
		})
		if err == nil && !c.args.has("cursor") {
			err = c.addSharedMatches(ctx, &r, page, f)
			found = found || r.members["events"] != nil
		}
		return r, found, err
	})
}

// awaitMatches is [call.await] for a list whose filter has warnings.
func (c *call) awaitMatches(ctx context.Context, warnings []string, list func(context.Context) (result, bool, error)) (result, error) {
	return c.await(ctx, func(ctx context.Context) (result, bool, error) {
		r, found, err := list(ctx)
		if err == nil && len(warnings) > 0 {
			r.members["warning"] = fittingPrefix(warnings[0], maxNoticeBytes)
		}
		return r, found, err
	})
}
