package mcp

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

func (c *call) withdraw(ctx context.Context) (result, error) {
	w, err := c.rooms().Withdraw(ctx, c.args.text("messageId"))
	if err != nil {
		return result{}, err
	}
	c.messageID = w.PostID
	keptBy := []string{}
	for _, m := range append(w.Outdated, w.Unreachable...) {
		keptBy = append(keptBy, m.PeerName)
	}
	return newResult(object{"postId": w.PostID, "room": w.Room, "state": "withdrawn", "repeated": w.Repeated, "keptBy": keptBy}, "keptBy"), nil
}

// describeEntry adds the text and the details of an entry that is no post. A shared post is an
// event of its sharer, so that no agent takes it for a message. Its text is cut to fit a page.
func (c *call) describeEntry(event object, e rooms.Entry) {
	if !e.IsShared() {
		event["text"] = e.Sentence()
		switch e.Kind {
		case room.EntryWithdrawalUnconfirmed, room.EntryWithdrawalReported:
			event["postId"] = e.Details.PostID
		case room.EntryWithdrawn:
			event["postId"], event["withdrawnBy"] = e.Details.PostID, e.Details.Other
		}
		return
	}
	shared := object{"author": e.Member.ID, "answers": view.OrNull(e.Details.Shared.Answers), "text": nil, "textBytes": len(e.SharedText())}
	event["aceId"], event["postId"], event["text"], event["shared"] = e.Details.Other, e.Details.PostID, e.SharedHeading(), shared
	if c.args.boolean("bodies", true) {
		text := fittingPrefix(e.SharedText(), max(int(c.budget())-encodedSize(event)-len(`,"cut":false,`), minPartBytes))
		shared["text"], shared["cut"] = text, len(text) < len(e.SharedText())
	}
}
