package messagecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func newOutboxApproveCmd(a *command.Invocation) *cobra.Command {
	var all, noAttempt bool
	c := &cobra.Command{
		Use:               "approve MESSAGE_ID... | --all",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Let messages go that wait for your approval",
		Long: `Let messages go that wait for your approval (ace help config tells of the policy
that asks for it), and try once to relay them. Each is queued as of now, behind
the others to its recipient, and has to fit its thread as it is now. The start of
a message ID is enough, at least 8 characters.`,
	}
	c.Flags().BoolVar(&all, "all", false, "every message that waits for your approval")
	c.Flags().BoolVar(&noAttempt, "no-attempt", false, "queue only")
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxApprove(ctx, a, args, all, noAttempt)
	})
}

func newOutboxDenyCmd(a *command.Invocation) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:               "deny MESSAGE_ID... | --all",
		ValidArgsFunction: a.Complete(-1, command.SentValues),
		Short:             "Reject messages that wait for your approval",
		Long: `Reject messages that wait for your approval. They end as rejected with the reason
denied_by_owner, and nothing of them ever left. One about which you do not decide
in time ends so too, with the reason approval_expired.`,
	}
	c.Flags().BoolVar(&all, "all", false, "every message that waits for your approval")
	return a.Leaf(c, 0, -1, []any{view.OutgoingResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runOutboxDeny(ctx, a, args, all)
	})
}

func runOutboxApprove(ctx context.Context, a *command.Invocation, ids []string, all, noAttempt bool) error {
	open := a.OpenOnline
	if noAttempt {
		open = a.OpenLocal
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if ids, err = held(ctx, a, s, ids, all, "Approve all of them?"); err != nil {
		return err
	}
	return a.ForEach(ctx, ids, func(id string) error {
		out, err := s.Outgoing(ctx, id)
		if err != nil {
			return err
		}
		if out, err = s.Approve(ctx, out); err != nil {
			return err
		}
		if !noAttempt {
			out = s.FirstAttempt(ctx, out)
		}
		return a.Print(view.NewOutgoingResult(out))
	})
}

func runOutboxDeny(ctx context.Context, a *command.Invocation, ids []string, all bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if ids, err = held(ctx, a, s, ids, all, "Reject all of them?"); err != nil {
		return err
	}
	return a.ForEach(ctx, ids, func(id string) error {
		out, err := s.Outgoing(ctx, id)
		if err != nil {
			return err
		}
		denied, err := s.Deny(ctx, out)
		if err != nil {
			return err
		}
		return a.Print(view.NewOutgoingResult(denied))
	})
}

// held returns the IDs of the messages to decide about: those named, or with all
// of them those that are held, once the owner has said yes.
func held(ctx context.Context, a *command.Invocation, s *app.Session, ids []string, all bool, question string) ([]string, error) {
	if all == (len(ids) > 0) {
		return nil, apperr.Usagef("name messages, or all of them with --all")
	}
	if !all {
		return ids, nil
	}
	entries, err := s.Endpoint().Outbox(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.State == core.StatePendingApproval {
			ids = append(ids, e.MessageID)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	return ids, a.Confirm(ctx, view.Count(len(ids), "message")+" waiting for your approval. "+question)
}
