package mcp

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// isForeignName reports whether a name has the form ROOM/MEMBER for a room that is not the
// caller's. A peer without a petname is shown with such a name.
func (c *call) isForeignName(ctx context.Context, name string) bool {
	in, _, isMember := strings.Cut(name, "/")
	return isMember && (c.onlyRoom() == "" || in != c.onlyNames(ctx).Petname)
}

// concealNames removes the names of other rooms and of agents from a result of a confined token.
func (c *call) concealNames(ctx context.Context, entry object) {
	if name, _ := entry["name"].(*string); name != nil && c.isForeignName(ctx, *name) {
		entry["name"] = (*string)(nil)
		for _, key := range []string{"peer", "to", "from"} {
			if id, ok := entry[key].(string); ok {
				entry[displayName] = view.ShortID(id)
			}
		}
	}
	if mentions, ok := entry["mentions"].(object); ok {
		concealAgents(mentions)
	}
	for _, member := range entry {
		switch member := member.(type) {
		case object:
			c.concealNames(ctx, member)
		case []object:
			for _, item := range member {
				c.concealNames(ctx, item)
			}
		case map[string][]string: // the members of a post by state
			for _, names := range member {
				for i, name := range names {
					if c.isForeignName(ctx, name) {
						names[i] = "a member"
					}
				}
			}
		}
	}
}

// concealEntry shows a confined token the ID of a member that the room has forgotten. Its
// name would come from a contact or from another room.
func (c *call) concealEntry(e rooms.Entry) rooms.Entry {
	if c.caller.Only == "" {
		return e
	}
	if !strings.HasPrefix(e.MemberName, e.Room.Name+"/") {
		e.MemberName = e.Member.ID
	}
	if other := &e.Details; other.Other != c.endpoint.ACEID() && !strings.HasPrefix(other.OtherName, e.Room.Name+"/") {
		other.OtherName = other.Other
	}
	return e
}

// concealUnapproved removes the content of an unapproved message for a confined token.
func (c *call) concealUnapproved(out core.Outgoing) core.Outgoing {
	if c.caller.Only != "" && isUnapproved(out) {
		out.Body = wire.Value{}
	}
	return out
}

// concealAgents removes the mentions of agents, because their outcome shows which agents the
// owner has.
func concealAgents(mentions object) {
	for list, member := range map[string]string{"matched": "agent", "unmatched": "word"} {
		items, _ := mentions[list].([]object)
		mentions[list] = slices.DeleteFunc(items, func(m object) bool {
			agent, _ := m[member].(*string)
			word, _ := m[member].(string)
			return agent != nil || strings.Contains(word, "+")
		})
	}
}

// concealedError has the code and the status of its cause, but not its text.
type concealedError struct {
	text  string
	cause error
}

func (e *concealedError) Error() string { return e.text }
func (e *concealedError) Unwrap() error { return e.cause }

// concealError replaces the text and the hint of an error for a confined token, unless the error
// is about the call itself. Others may quote the owner's rules or name other rooms, so only the
// owner gets them, in the server's log.
func (c *call) concealError(err error) error {
	if err == nil || c.caller.Only == "" || isAboutTheCall(err) {
		return err
	}
	report := apperr.NewReport(err, "")
	c.app.Warn("a call with the token %s failed: %s", c.caller.Name, report.Message)
	text, hint := "the call failed", "tell the owner, who finds the cause in the log of the server"
	switch {
	case app.RefusedByPolicy(err):
		text, hint = "the owner's policy refuses this message", "tell the owner; do not look for another way to deliver the message"
	case errors.Is(err, room.ErrAlone):
		text = "the room has no other member"
	case errors.Is(err, room.ErrNotMember):
		text = "the owner is no longer a member of the room"
	case errors.Is(err, fault.NotPermitted), errors.Is(err, fault.UnknownPeer):
		text = "the owner's settings or the state of the conversation do not allow this now"
	case report.Retryable:
		hint = "try again later; if it still fails, " + hint
	}
	return apperr.SetHint(&concealedError{text, err}, "%s", hint)
}

func isAboutTheCall(err error) bool {
	if _, listed := errors.AsType[*candidatesError](err); listed {
		return true
	}
	return fault.CodeOf(err) == "" && (errors.Is(err, apperr.ErrDeadline) || apperr.ExitOf(err) == apperr.ExitInterrupted) ||
		slices.ContainsFunc([]error{
			errConfined, errScope, token.ErrRefused, room.ErrNotAgents, fault.InvalidArgument, fault.InvalidBody, fault.ThreadBusy,
			task.StaleVersion, task.BadReference, task.WrongRole, task.TransitionNotAllowed,
		}, func(known error) bool { return errors.Is(err, known) })
}

// seesNews reports whether the caller may get the event for a row of news.
func (c *call) seesNews(ctx context.Context, n store.News) (sees bool, err error) {
	if c.caller.Only == "" {
		return true, nil
	}
	if n.Kind == store.NewsReceived && n.Peer == c.endpoint.ACEID() {
		return c.isNoticeHere(ctx, n.MessageID), nil
	}
	err = c.endpoint.Store().View(ctx, func(tx *store.Tx) (err error) {
		sees, err = news.InConversation(tx, n, c.caller.Only)
		return err
	})
	return sees && err == nil, err
}
