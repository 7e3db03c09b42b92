package mailboxcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

type inboxOptions struct {
	unread, markRead, failEmpty      bool
	unhandled                        bool // unread, shown with what came of handing them on
	from, messageType, thread, since string
	limit                            int
}

func NewInboxCmd(a *command.Invocation) *cobra.Command {
	var o inboxOptions
	list := &cobra.Command{Use: "list [flags]", Short: "List the messages you have received, newest last", Long: inboxLong}
	o.addFlags(a, list)
	run := func(ctx context.Context, _ []string) error { return runInboxList(ctx, a, o) }
	c := &cobra.Command{Use: "inbox [flags]", Short: "List the messages you have received", Long: inboxLong}
	o.addFlags(a, c)
	c.AddCommand(a.Leaf(list, 0, 0, []any{inboxList{}}, run), newInboxPruneCmd(a))
	a.Leaf(c, 0, 0, []any{inboxList{}}, run)
	listed := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.Options.Command = cmd.CommandPath()
		if len(args) > 0 {
			return a.UnknownCommand(cmd, args[0])
		}
		return listed(cmd, args)
	}
	return c
}

const inboxLong = `List the messages you have received, newest last. Listing fetches nothing (see
ace pull and ace listen) and changes nothing, unless --mark-read asks for it. All
of them are in the state received; what your policy has set aside is quarantined,
and ace quarantine shows it.`

func (o *inboxOptions) addFlags(a *command.Invocation, c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&o.unread, "unread", false, "only messages that are not marked as read")
	f.BoolVar(&o.unhandled, "unhandled", false, "the same, with what came of handing them to a handler")
	f.StringVar(&o.from, "from", "", "only messages from this `PEER`")
	f.StringVar(&o.messageType, "type", "", "only messages of this `TYPE`")
	f.StringVar(&o.thread, "thread", "", "only messages of this `THREAD`")
	f.StringVar(&o.since, "since", "", "only messages received since this `TIME`: 2h, 7d, or an RFC 3339 time")
	f.IntVar(&o.limit, "limit", 0, "only the newest `N`, 0 for all")
	f.BoolVar(&o.markRead, "mark-read", false, "mark the listed messages as read")
	a.CompleteOption(c, "from", command.PeerValues)
	a.CompleteOption(c, "thread", command.ThreadValues)
	f.BoolVar(&o.failEmpty, "fail-empty", false, "exit with 3 when there is none")
}

func runInboxList(ctx context.Context, a *command.Invocation, o inboxOptions) error {
	since, err := command.ParseSince(o.since, a.Now())
	if err != nil {
		return err
	}
	if o.limit < 0 {
		return apperr.Usagef("--limit is not negative")
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	from := o.from
	if from != "" {
		if from, err = s.Resolve(ctx, from); err != nil {
			return err
		}
	}
	messages, err := s.Endpoint().Inbox(ctx, core.InboxFilter{From: from, Type: o.messageType, ThreadID: o.thread, Unhandled: o.unread || o.unhandled, Since: since, Limit: o.limit})
	if err != nil {
		return err
	}
	list, err := listed(ctx, s, messages)
	if err != nil {
		return err
	}
	var answer view.Result = list
	if o.unhandled {
		answer = unhandledList{list}
	}
	if err := a.PrintList(answer, len(list), o.failEmpty); err != nil {
		return err
	}
	if o.markRead {
		return markRead(ctx, a, s, messages)
	}
	return nil
}

// markRead marks messages as read, which is the same as handled, and warns of each
// that it so takes from a handler that has failed at it.
func markRead(ctx context.Context, a *command.Invocation, s *app.Session, messages []core.Message) error {
	list, err := listed(ctx, s, messages)
	if err != nil {
		return err
	}
	for _, m := range list {
		if err := s.Endpoint().MarkHandled(ctx, m.From, m.MessageID); err != nil {
			return err
		}
		if m.Handling != nil && m.Handling.Failures > 0 {
			a.Warn("a message that the handler failed at is now marked as read, so the handler gets it no more: ace unack %s gives it back", m.MessageID)
		}
	}
	return nil
}
