package messagecmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewMaintainCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "maintain",
		Short: "Do what is due to stay in reach, then end",
		Long: `Do what is due to stay in reach, then end: publish what has changed or is about to
end, register blocks that the relay has not confirmed, send fresh permits after a
new signing key and ten days before one ends, attempt queued messages, and remove
what has ended. A step that fails keeps no other from being made; the next run tries
it again. Of a signing key that ends soon it warns, and fails with status 32 once it
has ended: ace identity delegate makes a new one.

ace listen does the same at its start and at least every hour. Without it, run
this from cron once an hour, beside ace pull.`,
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
	var u core.UpkeepReport
	beside := s.WithRetries(ctx, func() { u, err = s.Endpoint().Upkeep(ctx) })
	u.Relayed += beside
	if err != nil {
		if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
			return apperr.Hintf(apperr.ErrDeadline, "what was done stands: run ace maintain again for the rest")
		}
		return err
	}
	if err := a.Print(a.NewMaintainResult(u)); err != nil {
		return err
	}
	if u.KeyEnds > a.Now() { // one that has ended is among the failures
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
