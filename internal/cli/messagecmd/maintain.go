package messagecmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewMaintainCmd returns ace maintain.
func NewMaintainCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "maintain",
		Short: "Renew what keeps you reachable",
		Long: `Renew what keeps you reachable, then exit. Upkeep does the following:

  - fetches receipts; messages that arrive with them stay unhandled in the inbox
  - publishes your descriptor and card if they changed or expire soon
  - registers blocks that the relay has not confirmed
  - renews permits after a key change and when they are two days old
  - asks lapsed contacts to reconnect
  - tells your contacts if you have moved to another relay
  - retries queued messages
  - deletes expired data

If a step fails, the others still run, and the next upkeep retries it. A
contact who is away is no failure. The command warns when your signing key
expires soon, and exits with 32 once it has expired. Create a new key with
ace identity delegate.

You rarely need this command. ace listen runs upkeep every hour, and every
other command that sends or receives runs it when the last one is an hour old.
An identity stays reachable if one of them runs at least every six days; see
also ace service.`,
	}
	return a.Leaf(c, 0, 0, []any{view.MaintainResult{}}, func(ctx context.Context, _ []string) error { return runMaintain(ctx, a) })
}

func runMaintain(ctx context.Context, a *command.Invocation) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	u, err := s.Upkeep(ctx)
	if err != nil {
		if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
			return apperr.SetHint(apperr.ErrDeadline, "finished steps are saved; run ace maintain again for the rest")
		}
		return err
	}
	if err := a.Print(a.NewMaintainResult(u)); err != nil {
		return err
	}
	if u.KeyEnds > a.Now() { // an expired key is already among the failures
		a.WarnOfKey(u.KeyEnds)
	}
	worst := apperr.ExitOK
	for _, f := range u.Failures {
		if status := apperr.ExitOf(f.Err); apperr.Worse(status, worst) {
			worst = status
		}
	}
	if worst == apperr.ExitOK {
		return nil
	}
	return &command.Reported{Status: worst}
}
