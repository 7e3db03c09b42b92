package messagecmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

type waitMessageOptions struct {
	from, messageType, thread, since string
	markRead, failEmpty              bool
}

func newWaitMessageCmd(a *command.Invocation) *cobra.Command {
	var o waitMessageOptions
	c := &cobra.Command{
		Use:   "message [--from PEER] [--type TYPE] [flags]",
		Short: "Wait for a message",
		Long: `Wait for an unhandled message and print the oldest one. It may already be in the
inbox; use --since to skip older messages. Without --mark-read the message stays
unhandled, so the next wait finds it again. An expired message ends no wait.`,
		Example: "  ace wait message --from bob --timeout 10m --mark-read --json",
	}
	f := c.Flags()
	f.StringVar(&o.from, "from", "", "wait for a message from `PEER`, or for a post in a room")
	f.StringVar(&o.messageType, "type", "", "wait for a message of `TYPE`, such as text or rfq")
	f.StringVar(&o.thread, "thread", "", "wait for a message in `THREAD`")
	f.StringVar(&o.since, "since", "", "skip messages received before `TIME`: a date, a time, or a duration such as 2h")
	f.BoolVar(&o.markRead, "mark-read", false, "mark the message as handled, like ace ack")
	f.BoolVar(&o.failEmpty, "fail-empty", false, "exit with 3 instead of 22 if no message arrives in time")
	a.CompleteOption(c, "from", command.SourceValues)
	a.CompleteOption(c, "thread", command.ThreadValues)
	a.CompleteOption(c, "type", command.TypeValues)
	return a.Leaf(c, 0, 0, []any{view.MessageResult{}}, func(ctx context.Context, _ []string) error { return runWaitMessage(ctx, a, o) })
}

// nextMessage returns the oldest wanted message that ends the caller's wait.
func nextMessage(ctx context.Context, s *app.Session, wanted mailbox.Filter) (mailbox.Message, bool, error) {
	q := mailbox.Query{Filter: wanted, OldestFirst: true}
	for {
		m, found, err := s.Mailbox().First(ctx, q)
		if err != nil || !found {
			return m, false, err
		}

		taken, err := takeMessage(ctx, s, m, wanted)
		if err != nil || taken {
			return m, taken, err
		}
		q.Behind = m.Arrival
	}
}

// takeMessage reports whether a wanted message ends the wait, and claims it for the caller's agent.
// An agent gets a post that wakes nobody only if it waits for that room.
func takeMessage(ctx context.Context, s *app.Session, m mailbox.Message, wanted mailbox.Filter) (bool, error) {
	if m.Expired {
		return false, nil
	}

	agent := s.Agent(ctx)
	if agent == nil && wanted.Agent == "" {
		return !m.Damaged, nil
	}

	mail := agents.Mail{Peer: m.Peer.ID, MessageID: m.MessageID}
	if m.IsPost() && wanted.Peer != room.Address(m.Room.ID) {
		silenced, err := s.Agents().Silenced(ctx, []agents.Mail{mail})
		if err != nil || silenced[mail] {
			return false, err
		}
	}
	return agent.Take(ctx, mail)
}

func runWaitMessage(ctx context.Context, a *command.Invocation, o waitMessageOptions) error {
	since, err := a.Since("--since", o.since)
	if err != nil {
		return err
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	filter, warnings, err := peers.Of(s).ResolveFilter(ctx, mailbox.Filter{Type: o.messageType, Thread: o.thread})
	if err != nil {
		return app.AsUsage(err)
	}
	for _, warning := range warnings {
		a.Warn("%s", warning)
	}

	wanted := mailbox.Filter{
		Folder:    mailbox.All,
		Agent:     peers.Of(s).OwnAgent(ctx, o.from),
		Type:      filter.Type,
		Thread:    filter.Thread,
		Received:  true,
		Unhandled: true,
		Since:     since,
	}
	if wanted.Agent != "" {
		wanted.Peer = s.ACEID()
	} else if o.from != "" {
		if wanted.Peer, err = peers.Of(s).RoomAddress(ctx, o.from); err == nil && wanted.Peer == "" {
			wanted.Peer, err = peers.Of(s).ResolveOther(ctx, o.from)
		}
		if err != nil {
			return err
		}
	}

	var m mailbox.Message
	err = s.Await(ctx, func(ctx context.Context) (found bool, err error) {
		m, found, err = nextMessage(ctx, s, wanted)
		return found, err
	})
	if o.failEmpty && errors.Is(err, apperr.ErrDeadline) {
		return &apperr.StatusError{Status: apperr.ExitEmpty, Code: apperr.CodeEmpty, Err: errors.New("no message arrived")}
	}
	if err != nil {
		return whenDeadline(err, "no message arrived; wait longer with --timeout")
	}
	if err := a.Print(view.NewReceivedResult(m)); err != nil || !o.markRead {
		return err
	}
	return s.Endpoint().MarkHandled(ctx, m.Peer.ID, m.MessageID)
}
