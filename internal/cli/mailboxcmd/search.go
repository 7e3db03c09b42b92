package mailboxcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// NewSearchCmd returns ace search.
func NewSearchCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "search QUERY... [flags]",
		Short: "Search received and outgoing messages",
		Long: `Search received and outgoing messages, newest first. Messages are stored
encrypted and have no text index, so the search decrypts them one by one. It
prints each hit as it finds it; --json prints one array at the end. Posts
that a member has shared with you are found too.

A message must match every part of the query:

  WORD, "A PHRASE"               text in the body, in any letter case
  from:PEER, to:PEER, with:PEER  sender, recipient or either; PEER can be a room
  type:TYPE                      such as text or rfq
  thread:ID                      a thread ID or its start
  in:FOLDER                      inbox, archive, trash or all
                                 (default: inbox and archive)
  since:TIME, before:TIME        2h, 7d, a date or Unix seconds; a late post
                                 counts from its arrival
  is:received, is:outgoing       direction
  is:read, is:unread             seen (opened in ace tui, or handled) or not
  is:unhandled                   not handled by ace ack or a handler
  is:STATE                       state of an outgoing message, such as queued`,
		Example: `  ace search invoice from:bob since:7d
  ace search '"release notes"' --limit 1 --json
  ace search is:rejected`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	limit := c.Flags().Int("limit", 0, "stop after `N` hits; 0 means no limit")
	failEmpty := c.Flags().Bool("fail-empty", false, "exit with status 3 if nothing matches")
	return a.Leaf(c, 1, -1, []any{searchHits{}}, func(ctx context.Context, args []string) error {
		return runSearch(ctx, a, strings.Join(args, " "), *limit, *failEmpty)
	})
}

func runSearch(ctx context.Context, a *command.Invocation, query string, limit int, failEmpty bool) error {
	switch {
	case limit < 0:
		return apperr.Usagef("--limit must not be negative")
	case strings.TrimSpace(query) == "": // an unset variable must not select every message
		return apperr.SetHint(apperr.Usagef("the query is empty"), "to list every message, run ace search in:all")
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	f, warnings, err := peers.Of(s).ParseFilter(ctx, query)
	if err != nil {
		return app.AsUsage(err)
	}
	warn(a, warnings)
	shared, err := rooms.Of(s).SearchShared(ctx, f)
	if err != nil {
		return err
	}
	unprinted, found := searchHits{}, 0
	show := func(h searchHit) error {
		if limit > 0 && found == limit {
			return nil
		}
		if found++; !a.Flags.JSON {
			return a.Print(searchHits{h})
		}
		unprinted = append(unprinted, h)
		return nil
	}
	showSharedSince := func(at int64) (err error) {
		for ; err == nil && len(shared) > 0 && shared[0].At >= at; shared = shared[1:] {
			err = show(newSharedHit(shared[0]))
		}
		return err
	}
	err = s.Mailbox().Search(ctx, mailbox.Query{Filter: f, Limit: limit}, func(m mailbox.Message) error {
		if err := showSharedSince(m.At + 1); err != nil {
			return err
		}
		return show(newSearchHit(m))
	})
	if err == nil {
		err = showSharedSince(0)
	}
	if err != nil {
		return err
	}
	if found == 0 && !failEmpty && a.IO.OutTTY {
		a.Say("No message matches.")
	}
	return a.PrintList(unprinted, found, failEmpty)
}

// searchHit is a message of either direction.
type searchHit struct {
	MessageID string  `json:"message_id"`
	Direction string  `json:"direction"` // in or out
	Peer      string  `json:"peer"`
	PeerName  *string `json:"peer_name"`
	view.RoomFields
	view.Deadline
	InReplyTo *string            `json:"in_reply_to"`
	Type      string             `json:"type"`
	State     string             `json:"state"`
	Folder    mailbox.Folder     `json:"folder"`
	At        int64              `json:"at"`                   // when it was received or queued
	WrittenAt int64              `json:"written_at,omitempty"` // never later than At
	Shared    *view.SharedClaim  `json:"shared,omitempty"`
	WrittenBy *view.WrittenBy    `json:"written_by,omitempty"`
	Damaged   bool               `json:"damaged"`
	Untrusted view.BodyUntrusted `json:"untrusted"`
}

func newSearchHit(m mailbox.Message) searchHit {
	h := searchHit{
		MessageID: m.MessageID, Direction: "in", Peer: m.Peer.ID, PeerName: view.OrNull(m.Peer.Petname),
		Type: m.Type, State: m.State, Folder: m.Folder, At: m.At, Damaged: m.Damaged, WrittenBy: view.NewWrittenBy(m.Writer),
		RoomFields: view.RoomFields{Room: m.Room.Name, RoomID: m.Room.ID, PostID: m.PostID}, InReplyTo: view.OrNull(m.InReplyTo),
		Untrusted: view.BodyUntrusted{ThreadID: view.OrNull(m.ThreadID), Body: m.Body.Canonical()},
		WrittenAt: m.ShownAt(),
		Deadline:  view.NewDeadline(m),
	}
	if m.Outgoing {
		h.Direction = "out"
	}
	return h
}

func newSharedHit(shared rooms.SharedHit) searchHit {
	h := newSearchHit(shared.Message)
	h.Shared = shared.Entry.SharedClaim()
	return h
}

// peer shows the sender with the room of its post, or the recipient.
func (h searchHit) peer(p *view.Page) string {
	if h.Direction == "out" && h.Room != "" {
		return "room " + p.Peer(h.Peer, h.PeerName)
	}
	return h.In(p.Peer(h.Peer, h.PeerName))
}

type searchHits []searchHit

func (r searchHits) Render(p *view.Page) {
	for _, h := range r {
		content := view.MessageResult{
			MessageID: h.MessageID,
			Type:      h.Type,
			Damaged:   h.Damaged,
			Untrusted: h.Untrusted,
			Deadline:  h.Deadline,
		}
		if h.Expired {
			sayAge(p, content)
		}

		text := preview(p, content)
		if h.Shared != nil {
			text = "[shared as written by " + termtext.Line(h.Shared.Untrusted.AuthorName) + "] " + text
		}
		at := p.Time(h.WrittenAt)
		if !p.TTY && h.RoomID == "" { // a pipe keeps its released column
			at = p.Time(h.At)
		}
		direction := map[string]string{"in": "from", "out": "to"}[h.Direction]
		if !p.TTY {
			p.Row(h.MessageID, direction, h.peer(p), at, h.State, string(h.Folder), text)
			continue
		}
		if h.WrittenBy != nil {
			text = "[written by " + h.WrittenBy.Note() + "] " + text
		}
		if h.Folder != mailbox.Inbox {
			text = "[" + string(h.Folder) + "] " + text
		}
		streamRow(p, []int{0, peerWidth, timeWidth}, p.PostOrMessageID(h.PostID, h.MessageID), direction+" "+h.peer(p), at, text)
	}
}
