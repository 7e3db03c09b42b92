package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewReadCmd(a *command.Invocation) *cobra.Command {
	var o readOptions
	c := &cobra.Command{
		Use:               "read MESSAGE_ID... [--from PEER] [--raw] [--mark-read]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Show received messages",
		Long: `Show received messages. The start of a message ID is enough, at least 8
characters. With several, --json answers with one line for each.`,
	}
	c.Flags().StringVar(&o.from, "from", "", "only messages of this `PEER`: two senders may have chosen the same ID")
	a.CompleteOption(c, "from", command.PeerValues)
	c.Flags().BoolVar(&o.raw, "raw", false, "print the body as JSON and nothing else")
	c.Flags().BoolVar(&o.markRead, "mark-read", false, "mark the messages as read")
	return a.Leaf(c, 1, -1, []any{view.MessageResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runRead(ctx, a, args, o)
	})
}

type readOptions struct {
	from          string
	raw, markRead bool
}

// rawBody prints the body of a message alone.
type rawBody struct{ view.MessageResult }

func (r rawBody) Render(p *view.Page) { p.Line("%s", termtext.JSON(r.Untrusted.Body)) }

func runRead(ctx context.Context, a *command.Invocation, ids []string, o readOptions) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	from := ""
	if o.from != "" {
		if from, err = s.Resolve(ctx, o.from); err != nil {
			return err
		}
	}
	return a.ForEach(ctx, ids, func(id string) error {
		m, err := s.Endpoint().Message(ctx, id, from)
		if err != nil {
			return apperr.WithHint(err, "ace inbox list shows the messages; --from PEER names a sender")
		}
		var answer view.Result = view.NewMessageResult(m)
		if o.raw {
			answer = rawBody{view.NewMessageResult(m)}
		}
		if err := a.Print(answer); err != nil || !o.markRead {
			return err
		}
		return markRead(ctx, a, s, []core.Message{m})
	})
}
