package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

type delegateOptions struct {
	renewOptions
	ifDue bool
}

func newIdentityDelegateCmd(a *command.Invocation) *cobra.Command {
	var o delegateOptions
	c := &cobra.Command{
		Use:   "delegate [--if-due] [--not-after TIME] [flags]",
		Short: "Replace the signing key",
		Long: `Create a new signing key, authorise it with the root key and publish it. Peers
that see the new key reject signatures made with the old one.

The permits that you issued become invalid; your contacts get new ones at the
next upkeep. Credentials from ace delegation issue also become invalid, and you
must issue them again. Two closed contacts must not change keys at the same
time, or they will need a new invitation.

A running ace listen switches to the new key. Other running commands stop with
identity_unavailable.

--if-due is for a daily job. While the key has 30 days or more left, it changes
nothing, needs no passphrase, and prints only to a terminal or with --json.`,
		Example: `  ace identity delegate --dry-run
  ace identity delegate --not-after 90d
  ace identity delegate --if-due`,
	}
	o.add(c)
	c.Flags().BoolVar(&o.ifDue, "if-due", false, "replace the key only if it has expired or expires within 30 days")
	return a.Leaf(c, 0, 0, []any{renewedResult{}, notDueResult{}}, func(ctx context.Context, _ []string) error {
		return runIdentityDelegate(ctx, a, o)
	})
}

// notDueResult is the result of --if-due for a key that needs no renewal.
type notDueResult struct {
	Due          bool   `json:"due"` // always false
	ACEID        string `json:"ace_id"`
	KeyExpiresAt int64  `json:"key_expires_at"` // 0 if the key does not expire
}

func newNotDueResult(log *kel.State) notDueResult {
	return notDueResult{ACEID: log.ACEID(), KeyExpiresAt: log.Delegated().NotAfter}
}

func (r notDueResult) Render(p *view.Page) {
	switch {
	case !p.TTY: // cron would mail the output every day
	case r.KeyExpiresAt == 0:
		sentence(p, "nothing was changed: the signing key does not expire")
	default:
		sentence(p, "nothing was changed: the signing key expires %s", p.At(r.KeyExpiresAt))
	}
}

// logForDailyRenewal checks the options of --if-due, and reads the log without unlocking the keys.
func logForDailyRenewal(a *command.Invocation, o renewOptions) (*kel.State, error) {
	options, err := o.forChange(a)
	if err != nil {
		return nil, err
	}
	if options.NotAfter-options.Now <= app.KeyEndsSoon+86400 {
		return nil, apperr.Usagef("with --if-due, --not-after must be more than 31 days away, or the key would be replaced every day")
	}

	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	return id.Store.Log(options.Now)
}

func runIdentityDelegate(ctx context.Context, a *command.Invocation, o delegateOptions) error {
	if o.ifDue {
		log, err := logForDailyRenewal(a, o.renewOptions)
		if err != nil {
			return err
		}
		if !rekey.RenewalDue(log, a.Now()) {
			return a.Print(newNotDueResult(log))
		}
	}

	r, err := beginRenewal(ctx, a, o.renewOptions)
	if err != nil {
		return err
	}
	defer r.Close()
	if o.ifDue && !rekey.RenewalDue(r.Log(), a.Now()) { // another process has just renewed the key
		return a.Print(newNotDueResult(r.Log()))
	}

	r.PlanDelegation()
	if o.dryRun {
		return r.printPlan()
	}
	if err := r.Delegate(); err != nil {
		return err
	}
	return r.finish(ctx)
}
