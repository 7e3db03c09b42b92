package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// addFromFlag defines the --from of a command that takes message IDs.
func addFromFlag(a *command.Invocation, c *cobra.Command, from *string) {
	c.Flags().StringVar(from, "from", "", "use only messages from `PEER` or from your agent +NAME; needed if two senders chose the same ID")
	a.CompleteOption(c, "from", command.SourceValues)
}

// openWithPeer opens the identity and resolves a typed peer, room or own agent, which may be "".
// The filter selects what it has written.
func openWithPeer(ctx context.Context, a *command.Invocation, typed string) (s *app.Session, from mailbox.Filter, err error) {
	if s, err = a.OpenLocal(ctx); err != nil || typed == "" {
		return s, from, err
	}
	if from.Peer, from.Agent, err = peers.Of(s).ResolveAuthor(ctx, typed, peers.Of(s).ResolveSource); err != nil {
		s.Close()
		return nil, from, err
	}
	from.Received = wire.IsACEID(from.Peer)
	return s, from, nil
}

// checkAuthor fails if from names an own agent that has not written a received message.
func checkAuthor(m mailbox.Message, from mailbox.Filter) error {
	if from.Agent != "" && from.Agent != m.FromAgent {
		return fault.New(fault.InvalidArgument, "message %s is not from +%s", m.MessageID, from.Agent)
	}
	return nil
}

// mailOf returns the key under which agents know a received message.
func mailOf(m mailbox.Message) agents.Mail {
	return agents.Mail{Peer: m.Peer.ID, MessageID: m.MessageID}
}

// withIDHint adds the next step to the error of looking up a message ID.
func withIDHint(err error) error {
	return apperr.DefaultHint(err, "ace inbox list --in all shows the message IDs; --from PEER selects a sender")
}

func warn(a *command.Invocation, warnings []string) {
	for _, w := range warnings {
		a.Warn("%s", w)
	}
}

// streamRow writes one row of a list that is printed while it grows. Later rows are
// unknown, so on a terminal all but the last column have fixed widths.
func streamRow(p *view.Page, widths []int, columns ...string) {
	if !p.TTY {
		p.Row(columns...)
		return
	}
	line := ""
	for i, width := range widths {
		line += termtext.Pad(columns[i], width) + "  "
	}
	line += columns[len(widths)]
	if p.Columns > 0 {
		line = termtext.Truncate(line, p.Columns)
	}
	p.Line("%s", line)
}

// The column widths of streamRow.
const (
	peerWidth = 24
	timeWidth = 10
)
