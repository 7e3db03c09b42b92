package mailboxcmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewReadCmd returns ace read.
func NewReadCmd(a *command.Invocation, readRoom RoomReader) *cobra.Command {
	var o readOptions
	c := &cobra.Command{
		Use:               "read MESSAGE_ID...|PEER|ROOM [flags]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Show messages, or the conversation with a peer or room",
		Long: `Show received or outgoing messages. The first 8 characters of a message ID are
enough. With several IDs, --json prints one object per line; an outgoing message
has "to" in place of "from". Control characters in a message are shown as
escapes such as \x1b.

With the name of a peer, the command shows your private conversation in both
directions, newest last. At a terminal, it first fetches for at most 2 seconds.
With the name of a room, it works like ace room read. For both, --json prints
one message per line. A word of 8 or more hex digits is always a message ID.

A message that you read at a terminal is no longer unread. Your agents and
handlers still get it.`,
		Example: `  ace read 3f2a9c1e
  ace read bob
  ace read team --limit 10
  ace read 3f2a9c1e --raw | jq .`,
	}
	addFromFlag(a, c, &o.from)
	c.Flags().BoolVar(&o.raw, "raw", false, "print only the body, as JSON")
	c.Flags().BoolVar(&o.markRead, "mark-read", false, "mark the messages as handled, like ace ack")
	c.Flags().IntVar(&o.limit, "limit", 50, "show only the newest `N` messages of a conversation; 0 means all")
	command.NoEnv(c.Flags(), "limit")
	return a.Leaf(c, 1, -1, []any{view.MessageResult{}, outgoingMessage{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		word := userinput.MessageID(args[0])
		if len(args) == 1 && word != "" && !shortid.Valid(word) {
			return readConversation(ctx, a, args[0], o, readRoom)
		}
		return runRead(ctx, a, args, o)
	})
}

type readOptions struct {
	from          string
	raw, markRead bool
	limit         int
}

// rawBody prints the body of a message alone.
type rawBody struct{ view.MessageResult }

func (r rawBody) Render(p *view.Page) { p.Line("%s", termtext.JSON(r.Untrusted.Body)) }

func runRead(ctx context.Context, a *command.Invocation, ids []string, o readOptions) error {
	s, from, err := openWithPeer(ctx, a, o.from)
	if err != nil {
		return err
	}
	defer s.Close()
	return a.ForEach(ctx, ids, func(id string) error {
		m, err := s.Mailbox().ReadReceived(ctx, id, from.Peer)
		if err == nil {
			err = checkAuthor(m, from)
		}
		if errors.Is(err, fault.InvalidArgument) && !from.Received {
			if own, missing := s.Mailbox().Find(ctx, id, from); missing == nil && own.Outgoing {
				return readOutgoing(ctx, a, s, own.MessageID, o)
			}
		}
		if err != nil {
			return apperr.DefaultHint(rooms.Of(s).ExplainMissing(ctx, err, id), "ace search in:all shows the message IDs; --from PEER selects a sender")
		}

		shown := view.NewReceivedResult(m)
		var result view.Result = shown
		if o.raw {
			result = rawBody{shown}
			shown.SayAge(a.NewPage(nil))
		}
		switch err := a.Print(result); {
		case err != nil:
			return err
		case !o.markRead && byPerson(a):
			return markSeen(ctx, s, m)
		case !o.markRead:
			return nil
		}

		list, err := newInboxList(ctx, a, s, m)
		if err != nil {
			return err
		}
		return markRead(ctx, a, s, list)
	})
}

// outgoingMessage is an outgoing message. Its body is where that of a received one is.
type outgoingMessage struct {
	view.OutgoingResult
	Untrusted view.BodyUntrusted `json:"untrusted"`
}

func (r outgoingMessage) content() view.MessageResult {
	return view.MessageResult{Type: r.Type, Untrusted: r.Untrusted}
}

func (r outgoingMessage) Render(p *view.Page) {
	p.IDRow(r.PostID, r.MessageID)
	if r.Room != "" {
		p.Row("to", r.Audience())
	} else {
		p.Row("to", p.PeerFull(r.To, r.PeerName))
	}
	p.Row("type", termtext.Line(r.Type))
	if r.ThreadID != nil && r.Room == "" {
		p.Row("thread", termtext.Line(*r.ThreadID))
	}
	p.Row("queued", p.Time(r.QueuedAt))
	p.Row("state", r.State)
	r.ByState(p, func(state, members string) { p.Row(state, members) })
	p.Line("")
	for line := range strings.Lines(termtext.Text(r.content().Preview())) {
		p.Line("  %s", strings.TrimSuffix(line, "\n"))
	}
}

func readOutgoing(ctx context.Context, a *command.Invocation, s *app.Session, id string, o readOptions) error {
	out, err := send.New(s).Outgoing(ctx, id)
	if err != nil {
		return err
	}
	if out.Damaged {
		return fault.Wrapf(fault.StorageFailed, store.ErrDamaged, "message %s", id)
	}
	m := outgoingMessage{view.NewOutgoingResult(out), view.BodyUntrusted{ThreadID: view.OrNull(out.ThreadID), Body: out.Body.Canonical()}}
	if o.raw && !a.Flags.JSON {
		return a.Print(rawBody{m.content()})
	}
	return a.Print(m)
}
