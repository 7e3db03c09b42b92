package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

// NewReadCmd returns ace read.
func NewReadCmd(a *command.Invocation) *cobra.Command {
	var o readOptions
	c := &cobra.Command{
		Use:               "read MESSAGE_ID... [--from PEER] [--raw] [--mark-read]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Show received messages",
		Long: `Show received messages. The first 8 characters of a message ID are enough. With
several IDs, --json prints one object per line. Control characters in a message
are shown as escapes such as \x1b.`,
		Example: `  ace read 3f2a9c1e
  ace read 3f2a9c1e --raw | jq .`,
	}
	addFromFlag(a, c, &o.from)
	c.Flags().BoolVar(&o.raw, "raw", false, "print only the body, as JSON")
	c.Flags().BoolVar(&o.markRead, "mark-read", false, "mark the messages as handled, like ace ack")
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
	s, from, err := openWithPeer(ctx, a, o.from)
	if err != nil {
		return err
	}
	defer s.Close()
	return a.ForEach(ctx, ids, func(id string) error {
		m, err := s.Endpoint().Message(ctx, userinput.MessageID(id), from)
		if err != nil {
			return withIDHint(err)
		}
		var result view.Result = view.NewMessageResult(m)
		if o.raw {
			result = rawBody{view.NewMessageResult(m)}
		}
		if err := a.Print(result); err != nil || !o.markRead {
			return err
		}
		list, err := withHandling(ctx, s, []core.Message{m})
		if err != nil {
			return err
		}
		return markRead(ctx, a, s, list)
	})
}
