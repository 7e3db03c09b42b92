package mailboxcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type replyOptions struct {
	from, wait, requestID string
	ack, private          bool
	file, name            string
	text                  command.TextOptions
	validFor              time.Duration
}

// NewReplyCmd returns ace reply.
func NewReplyCmd(a *command.Invocation) *cobra.Command {
	var o replyOptions
	c := &cobra.Command{
		Use:               "reply MESSAGE_ID [TEXT] [flags]",
		ValidArgsFunction: a.Complete(1, command.ReceivedValues),
		Short:             "Answer a message with a text or a file in the same thread",
		Long: `Queue a text for the peer and thread of a message, and try once to relay it.
Exit status 0 means that the reply is queued, or with --wait that it is
delivered. The first 8 characters of the message ID are enough.

A reply to a message without a thread starts a thread that names the message.
A reply to a post goes to every member of its room, unless you add --private.

Without TEXT, or with "-", the text is read from standard input. The message
stays unhandled unless you add --ack. To answer with another message type, such
as an offer or a file, use ace send --thread.`,
		Example: `  ace reply 3f2a9c1e "Yes, go ahead."
  ace reply 3f2a9c1e --file report.pdf "Here it is."
  uptime | ace reply "$id" --request-id "reply-$id" --wait`,
	}
	addFromFlag(a, c, &o.from)
	f := c.Flags()
	f.StringVar(&o.wait, "wait", "", "wait until the reply reaches `STATE`: delivered (default) or relayed")
	f.Lookup("wait").NoOptDefVal = core.StateDelivered
	f.BoolVar(&o.ack, "ack", false, "mark the message as handled once the reply is queued")
	f.BoolVar(&o.private, "private", false, "answer a post only to its author, not to the room")
	f.StringVar(&o.requestID, "request-id", "", "queue at most one message for this `KEY`, so that a retry is safe")
	command.ValidForVar(f, &o.validFor)
	o.text.AddTo(f)
	o.addFileFlags(f)
	return a.Leaf(c, 1, 2, []any{view.OutgoingResult{}}, func(ctx context.Context, args []string) error {
		return runReply(a.AskAboutSecrets(ctx), a, args[0], args[1:], o)
	})
}

func runReply(ctx context.Context, a *command.Invocation, id string, text []string, o replyOptions) (err error) {
	if o.wait != "" {
		if o.wait, err = userinput.Enum("--wait", o.wait, core.StateRelayed, core.StateDelivered); err != nil {
			return app.AsUsage(err)
		}
	}
	if err := a.RefuseValueAsText(text, "--wait", core.StateRelayed, core.StateDelivered); err != nil {
		return err
	}
	body, sources, err := o.content(ctx, a, text)
	if err != nil {
		return err
	}
	var from mailbox.Filter
	resolveSender := func(s *peers.Service, ctx context.Context, typed string) (sender string, err error) {
		sender, from.Agent, err = s.ResolveAuthor(ctx, typed, s.Resolve)
		return sender, err
	}
	return a.WithPeer(ctx, a.OpenOnline, resolveSender, o.from, func(ctx context.Context, s *app.Session, sender string) error {
		from.Peer, from.Received = sender, sender != ""
		m, err := findMessage(ctx, s, id, from)
		if err != nil {
			return err
		}
		a.WarnOfKey(s.KeyEnds())
		request := send.Request{
			To:        m.Peer.ID,
			Answers:   send.Answered{MessageID: m.MessageID, ThreadID: m.ThreadID},
			Body:      body,
			RequestID: o.requestID,
			Private:   o.private,
			ValidFor:  o.validFor,
			Awaited:   o.wait != "",
		}
		queued := func() {
			if _, isPost := room.ParsePost(m.Type, m.ThreadID); isPost && o.private {
				a.Say("only %s sees this reply", termtext.Line(cmp.Or(m.Peer.Petname, view.ShortID(m.Peer.ID))))
			}
			if !o.ack || m.Outgoing {
				return
			}
			// An error would suggest that nothing was queued.
			if err := news.NewReader(s).MarkHandled(context.WithoutCancel(ctx), []news.Received{{From: m.Peer.ID, MessageID: m.MessageID}}); err != nil {
				a.Warn("the message is not marked as handled: %v; run ace ack %s", err, m.MessageID)
			}
		}
		if len(sources) > 0 {
			return replyWithFile(ctx, a, s, request, sources[0], o.wait, queued)
		}
		out, err := send.New(s).Send(ctx, request)
		if err != nil {
			return err
		}
		queued()
		if o.wait != "" {
			out, err = send.New(s).Wait(ctx, out, o.wait)
		}
		printErr := a.Print(send.New(s).Result(ctx, out))
		return cmp.Or(printErr, err)
	})
}
