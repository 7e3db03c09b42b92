package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewAckCmd(a *command.Invocation) *cobra.Command {
	var o ackOptions
	c := &cobra.Command{
		Use:               "ack MESSAGE_ID... | --all [--from PEER]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Mark received messages as handled",
		Long: `Mark received messages as handled, which is the same as read: no handler of ace
listen --exec gets them any more, and they make room for others. The mark is
yours alone; the sender and the relay hear nothing of it. ace unack takes it away.
The start of a message ID is enough, at least 8 characters.

--all also marks what has come since you last looked: a script names the messages
that it has handled.`,
		Example: `  for id in $(ace inbox list --unhandled --jq '.[].message_id'); do
    ace read "$id" --json | ./handle && ace ack "$id"
  done`,
	}
	o.addFlags(a, c)
	c.Flags().BoolVar(&o.all, "all", false, "every message that has no mark")
	return a.Leaf(c, 0, -1, []any{ackResult{}, ackAllResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runAck(ctx, a, args, o)
	})
}

func NewUnackCmd(a *command.Invocation) *cobra.Command {
	var o ackOptions
	c := &cobra.Command{
		Use:               "unack MESSAGE_ID... [--from PEER]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Take the mark away that messages are handled",
		Long: `Take the mark away that messages are handled: they then count as new. A handler
of ace listen --exec gets them again, also those that it has given up, and counts
its attempts from the beginning.`,
	}
	o.addFlags(a, c)
	return a.Leaf(c, 1, -1, []any{ackResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runUnack(ctx, a, args, o)
	})
}

type ackOptions struct {
	all  bool
	from string
}

func (o *ackOptions) addFlags(a *command.Invocation, c *cobra.Command) {
	c.Flags().StringVar(&o.from, "from", "", "only messages of this `PEER`: two senders may have chosen the same ID")
	a.CompleteOption(c, "from", command.PeerValues)
}

// ackResult is a message with its mark. Handled is what ace inbox list calls read.
type ackResult struct {
	MessageID string `json:"message_id"`
	From      string `json:"from"`
	Handled   bool   `json:"handled"`
}

func (r ackResult) Render(p *view.Page) {
	state := "new"
	if r.Handled {
		state = "handled"
	}
	p.Row(p.MessageID(r.MessageID), p.ID(r.From), state)
}

// ackAllResult counts the messages that were marked.
type ackAllResult struct {
	Marked int `json:"marked"`
}

func (r ackAllResult) Render(p *view.Page) { p.Line("marked %s", view.Count(r.Marked, "message")) }

func runAck(ctx context.Context, a *command.Invocation, ids []string, o ackOptions) error {
	if o.all == (len(ids) > 0) {
		return apperr.Usagef("name messages, or all of them with --all")
	}
	s, from, err := o.open(ctx, a)
	if err != nil {
		return err
	}
	defer s.Close()
	if o.all {
		n, err := s.Endpoint().MarkAllHandled(ctx, from)
		if err != nil {
			return err
		}
		return a.Print(ackAllResult{int(n)})
	}
	return mark(ctx, a, s, ids, from, true, s.Endpoint().MarkHandled)
}

func runUnack(ctx context.Context, a *command.Invocation, ids []string, o ackOptions) error {
	s, from, err := o.open(ctx, a)
	if err != nil {
		return err
	}
	defer s.Close()
	return mark(ctx, a, s, ids, from, false, s.Endpoint().UnmarkHandled)
}

// open opens the identity and finds the sender that was named.
func (o ackOptions) open(ctx context.Context, a *command.Invocation) (s *app.Session, from string, err error) {
	if s, err = a.OpenLocal(ctx); err != nil || o.from == "" {
		return s, "", err
	}
	if from, err = s.Resolve(ctx, o.from); err != nil {
		s.Close()
		return nil, "", err
	}
	return s, from, nil
}

// mark sets or takes away the mark of messages.
func mark(ctx context.Context, a *command.Invocation, s *app.Session, ids []string, from string, handled bool, set func(ctx context.Context, from, messageID string) error) error {
	return a.ForEach(ctx, ids, func(id string) error {
		m, err := s.Endpoint().FindMessage(ctx, id, from)
		if err != nil {
			return apperr.WithHint(err, "ace inbox list shows the messages; --from PEER names a sender")
		}
		if err := set(ctx, m.From, m.MessageID); err != nil {
			return err
		}
		return a.Print(ackResult{m.MessageID, m.From, handled})
	})
}
