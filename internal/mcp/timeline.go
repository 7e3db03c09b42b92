package mcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/rooms"
)

// timelineBatch is how many entries of a timeline are read at a time.
const timelineBatch = 64

// timeline returns a page of a room's timeline. The member messages has the posts that match f.
// The member events has the other entries, each with the post that it follows on this page.
func (c *call) timeline(ctx context.Context, roomID string, f mailbox.Filter) (r result, found bool, err error) {
	posts, events, matches := c.newList(defaultPage), []object{}, f.Matcher()
	var lastPost *string
	add := func(e rooms.Entry) bool {
		if !e.IsPost() {
			event := object{"kind": e.Kind, "at": e.At, "aceId": e.Member.ID, "afterMessageId": lastPost}
			c.describeEntry(event, c.concealEntry(e))
			fits := posts.spend(event) || len(events)+len(posts.entries) == 0
			if fits {
				events = append(events, event)
			}
			return fits
		}
		if !matches(e.Post) || !c.sees(ctx, e.Post) {
			return true
		}
		lastPost = &e.Post.MessageID
		return posts.addWithBody(c.describeMessage(ctx, e.Post))
	}
	finish := func(cursor any) (result, bool, error) {
		r := messagesResult(posts, 0)
		r.members["cursor"], r.members["events"], r.untrusted = cursor, events, append(r.untrusted, "events[].text")
		if slices.ContainsFunc(events, func(event object) bool { return event["shared"] != nil }) {
			r.untrusted = append(r.untrusted, "events[].shared")
		}
		return r, cursor != nil || len(posts.entries) > 0, nil
	}
	q := rooms.Query{After: cmp.Or(rooms.Cursor(c.args.text("cursor")), rooms.Oldest), Limit: timelineBatch, Since: f.Since, Folder: mailbox.All}
	for {
		page, err := c.rooms().Timeline(ctx, roomID, q)
		if errors.Is(err, fault.InvalidArgument) {
			err = badArgument("give the cursor of the previous result, or omit it to start again", "%.80q is not a cursor of this list", q.After)
		}
		if err != nil {
			return r, false, err
		}
		for _, e := range page.Entries {
			if !add(e) {
				return finish(string(q.After))
			}
			q.After = e.Cursor
		}
		if !page.Newer {
			return finish(nil)
		}
	}
}

// noteSharedMatches tells the caller of a search about the shared posts that match. They are no
// messages, so the result only says where to read them.
func (c *call) noteSharedMatches(ctx context.Context, r result, f mailbox.Filter) error {
	hits, err := c.rooms().SearchShared(ctx, f)
	hits = slices.DeleteFunc(hits, func(h rooms.SharedHit) bool { return c.caller.Only != "" && h.With().ID != c.caller.Only })
	if len(hits) > 0 {
		r.members["warning"] = fmt.Sprintf("shared posts that also match: %d; the newest is %s, in the events of the action conversation with from %s",
			len(hits), hits[0].PostID, hits[0].Room.Name)
	}
	return err
}
