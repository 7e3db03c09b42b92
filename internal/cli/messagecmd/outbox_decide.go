package messagecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

type approveOptions struct {
	all, noAttempt, edit bool
	text                 string
}

func newOutboxApproveCmd(a *command.Invocation) *cobra.Command {
	var o approveOptions
	c := &cobra.Command{
		Use:               "approve MESSAGE_ID... | --all [--text TEXT | --edit]",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Approve messages that your policy holds",
		Long: `Approve messages that your policy holds (see ace help config), and try once to
relay them. Each is queued after the other messages to its recipient, and must
fit the current state of its thread. The first 8 characters of a message ID are
enough.

The command warns if a message is old or overdue, if the conversation has newer
messages, or if its question is already answered. It names every secret in the
text, and shows the terms of an offer, an invoice or a proposal that the message
agrees to. On a terminal, it then asks you to confirm.

--text and --edit change the text of one message before it goes out. The audit
log records the change, and ace outbox show keeps the original. The new text is
checked for secrets again.`,
		Example: `  ace outbox approve 3f2a9c1e --text "Tuesday suits me better."`,
	}
	c.Flags().BoolVar(&o.all, "all", false, "approve all messages that are waiting, oldest first")
	c.Flags().StringVar(&o.text, "text", "", "replace the message's text with `TEXT`")
	c.Flags().BoolVar(&o.edit, "edit", false, "edit the message's text in $VISUAL or $EDITOR")
	command.NoEnv(c.Flags(), "text")
	c.Flags().BoolVar(&o.noAttempt, "no-attempt", false, noAttemptUsage)
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxApprove(ctx, a, args, o)
	})
}

func newOutboxDenyCmd(a *command.Invocation) *cobra.Command {
	var all bool
	var reason string
	c := &cobra.Command{
		Use:               "deny MESSAGE_ID... | --all [--reason TEXT]",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Deny messages that your policy holds",
		Long: `Deny messages that are waiting for your approval. They never leave this machine,
and end as rejected with the reason denied_by_owner. A message that you do not
decide on in time is overdue: its state is rejected, with the reason
approval_expired. You can still deny it, or approve it by its ID; ace status
lists it.`,
	}
	c.Flags().BoolVar(&all, "all", false, "deny all messages that are waiting")
	c.Flags().StringVar(&reason, "reason", "", "tell the agent why, in `TEXT`; the peer never sees it")
	command.NoEnv(c.Flags(), "reason")
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxDeny(ctx, a, args, all, reason)
	})
}

func runOutboxApprove(ctx context.Context, a *command.Invocation, ids []string, o approveOptions) error {
	switch {
	case o.edit && o.text != "":
		return apperr.Usagef("give --text or --edit, not both")
	case (o.edit || o.text != "") && (o.all || len(ids) != 1):
		return apperr.Usagef("--text and --edit need exactly one message ID")
	}
	open := a.OpenOnline
	if o.noAttempt {
		open = a.OpenLocal
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if o.edit { // before the deadline starts
		if o.text, err = editHeld(ctx, a, s, ids[0]); err != nil {
			return err
		}
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if !o.noAttempt {
		defer s.UpkeepAroundSend(ctx)()
	}
	if ids, err = selectHeld(ctx, a, s, ids, o.all, true); err != nil {
		return err
	}
	var approved []core.Outgoing
	var failures []error // for each ID
	for _, id := range ids {
		out, err := approve(ctx, a, s, id, o.text)
		if failures = append(failures, err); err == nil {
			approved = append(approved, out)
		} else if ctx.Err() != nil {
			break
		}
	}
	if !o.noAttempt {
		approved = send.New(s).FirstAttempts(ctx, approved)
	}
	// The timeout of the attempts must not hide any result.
	return a.ForEach(context.WithoutCancel(ctx), ids[:len(failures)], func(string) (err error) {
		if err, failures = failures[0], failures[1:]; err != nil {
			return err
		}
		out := approved[0]
		approved = approved[1:]
		return a.Print(send.New(s).Result(ctx, out))
	})
}

// approve queues one held message, with another text unless that is "".
func approve(ctx context.Context, a *command.Invocation, s *app.Session, id, text string) (core.Outgoing, error) {
	out, err := send.New(s).Outgoing(ctx, id)
	if err != nil {
		return out, err
	}

	facts, err := send.New(s).HoldFacts(ctx, out)
	if err != nil {
		return out, err
	}
	if text != "" {
		facts.Secrets = nil // ApproveText checks the new text
	}
	if err := confirmFacts(ctx, a, out, facts); err != nil {
		return out, err
	}
	if err := confirmTerms(ctx, a, s, out); err != nil {
		return out, err
	}

	if text != "" {
		return send.New(s).ApproveText(askAboutCorrection(ctx, a), out, text)
	}
	return send.New(s).Approve(ctx, out)
}

// askAboutCorrection returns the context for correcting a message. A person must confirm a secret
// in the new text, and a script gets a warning.
func askAboutCorrection(ctx context.Context, a *command.Invocation) context.Context {
	if a.Interactive() {
		return a.AskAboutSecrets(ctx)
	}
	return app.WithSecretPrompt(ctx, func(_ context.Context, q app.Question) error {
		a.Warn("%s", q.Warning)
		return nil
	})
}

// confirmTerms shows the terms that a held message agrees to, which its own body does
// not state. The body names them, so the approval fails if they change meanwhile.
func confirmTerms(ctx context.Context, a *command.Invocation, s *app.Session, out core.Outgoing) error {
	if !send.AwaitsOwner(out) {
		return nil
	}
	terms, ok, err := send.New(s).TermsOf(ctx, out)
	if err != nil || !ok {
		return err
	}
	answers := fmt.Sprintf("this %s answers %s", config.ShortType(out.Type), terms)
	if a.Interactive() && !a.Flags.Yes {
		return a.Confirm(ctx, answers+". Approve it?")
	}
	a.Say("%s", answers)
	return nil
}

func runOutboxDeny(ctx context.Context, a *command.Invocation, ids []string, all bool, reason string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if ids, err = selectHeld(ctx, a, s, ids, all, false); err != nil {
		return err
	}
	return a.ForEach(ctx, ids, func(id string) error {
		out, err := send.New(s).Outgoing(ctx, id)
		if err != nil {
			return err
		}
		denied, err := send.New(s).Deny(ctx, out, reason)
		if err != nil {
			return err
		}
		return a.Print(view.NewOutgoingResult(denied))
	})
}

// selectHeld returns ids or, for --all, the IDs of all held messages after confirmation. A
// message whose approval period has expired may be out of date, so it is approved only by its ID.
func selectHeld(ctx context.Context, a *command.Invocation, s *app.Session, ids []string, all, approve bool) ([]string, error) {
	if all == (len(ids) > 0) {
		return nil, errIDsOrAll()
	}
	if !all {
		return ids, nil
	}
	holds, err := s.Mailbox().OpenHolds(ctx)
	if err != nil {
		return nil, err
	}
	var waiting []string
	for _, e := range holds {
		if s.Now() >= e.HeldUntil {
			ids = append(ids, e.MessageID)
		} else {
			waiting = append(waiting, e.MessageID)
		}
	}
	if approve && len(ids) > 0 {
		a.Say("--all omits %s whose approval is overdue; approve each by the ID that ace status shows", view.Count(len(ids), "message"))
		ids = nil
	}
	ids = append(ids, waiting...)
	if len(ids) == 0 {
		return nil, nil
	}
	question := "Deny all of them?"
	if approve {
		question = "Approve all of them?"
	}
	return ids, a.Confirm(ctx, view.Count(len(ids), "message")+" waiting for your approval. "+question)
}
