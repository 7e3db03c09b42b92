package mcp

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// explainWithdrawn replaces the error for an ID that names no message, if it names a withdrawn post
// that the caller could read. It returns any other error unchanged.
func (c *call) explainWithdrawn(ctx context.Context, err error, typed string) error {
	id := userinput.MessageID(typed)
	if !errors.Is(err, fault.InvalidArgument) || !shortid.Valid(id) {
		return err
	}
	t, _ := c.session.Rooms().Trace(ctx, id) // the ID need not be that of a post
	if t.WithdrawnBy == "" || c.caller.Only != "" && t.RoomID != c.onlyRoom() {
		return err
	}
	return badArgument("nothing was queued or marked; the post needs no answer and no ack, and you must not repeat its content", "the post %s was withdrawn", t.PostID)
}
