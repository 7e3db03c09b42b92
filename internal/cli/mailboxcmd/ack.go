package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewAckCmd returns ace ack.
func NewAckCmd(a *command.Invocation) *cobra.Command {
	var o ackOptions
	c := &cobra.Command{
		Use:               "ack MESSAGE_ID... | --all [--from PEER]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Mark received messages as handled",
		Long: `Mark received messages as handled. The handler of ace listen --exec does not get
handled messages, and they do not count against the limit on unhandled ones.
The mark is local: neither the sender nor the relay learns of it. ace unack
removes it. The first 8 characters of a message ID are enough.

--all also marks messages that arrived after you last listed the inbox. In a
script, give the IDs of the messages that it has processed. With ACE_AGENT,
--all marks only the messages that ace inbox lists for that agent.`,
		Example: `  for id in $(ace inbox list --unhandled --jq '.[].message_id'); do
    ace read "$id" --json | ./handle && ace ack "$id"
  done`,
	}
	addFromFlag(a, c, &o.from)
	c.Flags().BoolVar(&o.all, "all", false, "mark every unhandled message")
	return a.Leaf(c, 0, -1, []any{ackResult{}, ackAllResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runAck(ctx, a, args, o)
	})
}

// NewUnackCmd returns ace unack.
func NewUnackCmd(a *command.Invocation) *cobra.Command {
	var o ackOptions
	c := &cobra.Command{
		Use:               "unack MESSAGE_ID... [--from PEER]",
		ValidArgsFunction: a.Complete(-1, command.ReceivedValues),
		Short:             "Mark received messages as unhandled",
		Long: `Mark received messages as unhandled. The handler of ace listen --exec gets them
again, even those that it gave up on, and its attempts are counted from zero.`,
		Example: `  ace unack 3f2a9c1e`,
	}
	addFromFlag(a, c, &o.from)
	return a.Leaf(c, 1, -1, []any{ackResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runUnack(ctx, a, args, o)
	})
}

type ackOptions struct {
	all  bool
	from string
}

// ackResult is a message with its mark. Handled is what ace inbox list calls read.
type ackResult struct {
	MessageID string `json:"message_id"`
	PostID    string `json:"post_id,omitempty"`
	From      string `json:"from"`
	Handled   bool   `json:"handled"`
}

func (r ackResult) Render(p *view.Page) {
	state := p.Label("new", "unhandled")
	if r.Handled {
		state = "handled"
	}
	peer := p.Peer(r.From, nil)
	p.Row(p.PostOrMessageID(r.PostID, r.MessageID), peer, state)
}

// ackAllResult counts the messages that were marked.
type ackAllResult struct {
	Marked int `json:"marked"`
}

func (r ackAllResult) Render(p *view.Page) { p.Line("marked %s", view.Count(r.Marked, "message")) }

func runAck(ctx context.Context, a *command.Invocation, ids []string, o ackOptions) error {
	if o.all == (len(ids) > 0) {
		return apperr.Usagef("give either message IDs or --all")
	}
	s, from, err := openWithPeer(ctx, a, o.from)
	if err != nil {
		return err
	}
	defer s.Close()
	if o.all {
		n, err := markAllHandled(ctx, s, from)
		if err != nil {
			return err
		}
		return a.Print(ackAllResult{n})
	}
	return mark(ctx, a, s, ids, from, true, s.Endpoint().MarkHandled)
}

func runUnack(ctx context.Context, a *command.Invocation, ids []string, o ackOptions) error {
	s, from, err := openWithPeer(ctx, a, o.from)
	if err != nil {
		return err
	}
	defer s.Close()
	return mark(ctx, a, s, ids, from, false, s.Endpoint().UnmarkHandled)
}

// mark sets or removes the handled mark of messages.
func mark(ctx context.Context, a *command.Invocation, s *app.Session, ids []string, from mailbox.Filter, handled bool, set func(ctx context.Context, from, messageID string) error) error {
	return a.ForEach(ctx, ids, func(id string) error {
		m, err := s.Mailbox().FindReceived(ctx, id, from.Peer)
		if err != nil {
			return withIDHint(err)
		}
		if err := checkAuthor(m, from); err != nil {
			return withIDHint(err)
		}

		if err := set(ctx, m.Peer.ID, m.MessageID); err != nil {
			return err
		}
		return a.Print(ackResult{m.MessageID, m.PostID, m.Peer.ID, handled})
	})
}
