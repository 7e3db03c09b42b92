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
	var shown []rooms.Entry
	in, _, err := c.session.Rooms().Find(ctx, roomID)
	if err != nil {
		return r, false, err
	}
	if absence := c.rooms().AbsenceBeside(ctx, in, nil); absence != "" {
		posts.spend(absence) // the result has at most this text
	}
	add := func(e rooms.Entry) bool {
		if !e.IsPost() {
			event := object{"kind": e.Kind, "at": e.At, "aceId": e.Member.ID, "afterMessageId": lastPost}
			c.describeEntry(event, c.concealEntry(e))
			fits := posts.spend(event) || len(events)+len(posts.entries) == 0
			if fits {
				events, shown = append(events, event), append(shown, e)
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
		r.members["cursor"] = cursor
		r.addEvents(events)
		if absence := c.rooms().AbsenceBeside(ctx, in, shown); absence != "" {
			r.members["absence"] = absence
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

// addEvents adds the entries of timelines that are no posts.
func (r *result) addEvents(events []object) {
	r.members["events"], r.untrusted = events, append(r.untrusted, "events[].text")
	if slices.ContainsFunc(events, func(event object) bool { return event["shared"] != nil }) {
		r.untrusted = append(r.untrusted, "events[].shared")
	}
}

// addSharedMatches adds the shared posts that match a search to its first page, in the space that
// the messages have left. They are events, as in a timeline, so that no caller takes one for a
// message from its stated author.
func (c *call) addSharedMatches(ctx context.Context, r *result, page *list, f mailbox.Filter) error {
	hits, err := c.rooms().SearchShared(ctx, f)
	hits = slices.DeleteFunc(hits, func(h rooms.SharedHit) bool { return c.caller.Only != "" && h.With().ID != c.caller.Only })
	if len(hits) == 0 {
		return err
	}
	events := []object{}
	for _, h := range hits[:min(len(hits), page.limit)] {
		event := object{"kind": h.Entry.Kind, "at": h.Entry.At, "room": h.Room.Name, "roomId": h.Room.ID}
		c.describeEntry(event, c.concealEntry(h.Entry))
		if !page.spend(event) && len(events)+len(page.entries) > 0 {
			break
		}
		events = append(events, event)
	}
	r.addEvents(events)
	if rest := hits[len(events):]; len(rest) > 0 {
		r.members["warning"] = fmt.Sprintf("matching shared posts that do not fit: %d; narrow the query, or find the next, %s, in the events of the action conversation with from %s",
			len(rest), rest[0].PostID, rest[0].Room.Name)
	}
	return nil
}
