package mcp

import (
	"context"

	"github.com/ace-toolkit/ace/core"
)

// readableFile finds the file that the argument messageId names. It is a received one, or one that
// this identity has posted. sender is the argument that may name its sender.
func (c *call) readableFile(ctx context.Context, sender string) (core.File, error) {
	f, err := c.receivedFile(ctx, sender)
	if err != nil {
		if posted, ok := c.postedFile(ctx); ok {
			return posted, nil
		}
	}
	return f, err
}

// postedFile finds a file that this identity has posted to a room which the caller may read, if its
// content is still stored. A post that the owner has not approved is no part of the room.
func (c *call) postedFile(ctx context.Context) (core.File, bool) {
	out, err := c.sender.Outgoing(ctx, c.args.text("messageId"))
	if err != nil || isUnapproved(out) || c.caller.Only != "" && !c.isQueuedHere(out) {
		return core.File{}, false
	}
	f, err := c.files.Find(ctx, out.MessageID)
	return f, err == nil && f.Outgoing && f.PostID != "" && f.Stored
}

// pinFile reports whether the arguments name a file of a confined caller's conversation. It sets the
// argument sender, so that the action cannot find another sender's file with the same ID.
func (c *call) pinFile(ctx context.Context, sender string) bool {
	if m, ok := c.receivedHere(ctx, c.args.text("messageId"), c.args.text(sender)); ok {
		c.set("messageId", m.MessageID)
		c.set(sender, m.Peer.ID)
		return true
	}
	f, ok := c.postedFile(ctx)
	if ok {
		c.set(sender, c.senderOf(f))
	}
	return ok
}

// senderOf returns the ACE ID of the identity that has sent a file.
func (c *call) senderOf(f core.File) string {
	if f.Outgoing {
		return c.endpoint.ACEID()
	}
	return f.Peer
}
