package inspectcmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
)

// maxCredentials is how many credentials a descriptor can show
// (delegation#descriptor-extension).
const maxCredentials = 4

func newDelegationPublishCmd(a *command.Invocation) *cobra.Command {
	var noPublish bool
	c := &cobra.Command{
		Use:   "publish FILE|-",
		Short: "Show in your descriptor that you act for somebody",
		Long: `Verify a credential whose subject you are, keep it, and show it in your descriptor,
where it takes the place of an older one of the same issuer. FILE has the
credential, or the body of the message with it. It is shown until it ends; at most
four can be.`,
		Example: `  ace inbox --type ace:delegation:1 --jq '.[-1].untrusted.body' | ace delegation publish -`,
	}
	c.Flags().BoolVar(&noPublish, "no-publish", false, "keep it and publish it later")
	return a.Leaf(c, 1, 1, []any{shownCredentials{}}, func(ctx context.Context, args []string) error {
		return runDelegationPublish(ctx, a, args[0], noPublish)
	})
}

func newDelegationListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List the credentials that your descriptor shows",
		Long: `List the credentials that are kept for your descriptor, and where each stands, as far
as is known on this machine:

  shown      your published descriptor has it
  kept       it has not: ace publish is to come, or the profile is not enabled
  void       its issuer has another signing key now, and has to issue a new one
  ended      its time is over
  withdrawn  it is not kept any more, and your descriptor has it until ace publish

Of a void or ended one the JSON member shown says whether the descriptor has it.`,
	}
	return a.Leaf(c, 0, 0, []any{shownCredentials{}}, func(ctx context.Context, _ []string) error {
		s, err := a.OpenLocal(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		return printShown(ctx, a, s, nil)
	})
}

func newDelegationWithdrawCmd(a *command.Invocation) *cobra.Command {
	var noPublish bool
	c := &cobra.Command{
		Use:   "withdraw ISSUER",
		Short: "No longer show that you act for somebody",
		Long: `Take the credential of an issuer out of your descriptor. It stays valid for whoever
has it, until it ends.`,
		ValidArgsFunction: a.Complete(1, command.PeerValues),
	}
	c.Flags().BoolVar(&noPublish, "no-publish", false, "publish that later")
	return a.Leaf(c, 1, 1, []any{shownCredentials{}}, func(ctx context.Context, args []string) error {
		return runDelegationWithdraw(ctx, a, args[0], noPublish)
	})
}

func runDelegationPublish(ctx context.Context, a *command.Invocation, file string, noPublish bool) error {
	text, err := a.ReadArg(file, wire.MaxExtBytes, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	if !slices.Contains(id.Settings.Profiles, profile.DelegationID) {
		return apperr.Hintf(apperr.Usagef("the profile %s is not enabled", profile.DelegationID), "enable it first: ace profile install delegation")
	}
	s, err := a.OpenAs(ctx, id)
	if err != nil {
		return err
	}
	defer s.Close()
	looking, cancel := a.Deadline(ctx)
	defer cancel()
	c, err := verifyCredential(looking, s, text)
	switch {
	case err != nil:
		return err
	case c.Subject != s.ACEID():
		return fault.New(fault.InvalidAuthorization, "the subject of the credential is %s, not %s", c.Subject, id.Name)
	}
	now := a.Now()
	err = a.ChangeSettings(id, func(s *config.Settings) error {
		list, err := credentials(*s)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(e keptCredential) bool { return e.Issuer == c.Issuer || e.ExpiresAt <= now })
		if len(list) == maxCredentials {
			return apperr.Hintf(apperr.Usagef("a descriptor shows no more than %d credentials", maxCredentials), "ace delegation withdraw ISSUER takes one away")
		}
		s.Credentials = nil
		for _, e := range append(list, keptCredential{c}) {
			s.Credentials = append(s.Credentials, string(e.Raw()))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return publishShown(ctx, a, s, noPublish)
}

func runDelegationWithdraw(ctx context.Context, a *command.Invocation, issuer string, noPublish bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if issuer, err = s.Resolve(ctx, issuer); err != nil {
		return err
	}
	err = a.ChangeSettings(s.Identity(), func(s *config.Settings) error {
		list, err := credentials(*s)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(list, func(e keptCredential) bool { return e.Issuer == issuer })
		if at < 0 {
			return apperr.Hintf(fault.New(fault.InvalidArgument, "no credential of %s is kept", issuer), "ace delegation list shows them")
		}
		s.Credentials = slices.Delete(s.Credentials, at, at+1)
		return nil
	})
	if err != nil {
		return err
	}
	return publishShown(ctx, a, s, noPublish)
}

// publishShown publishes what is kept, with the settings as they are now.
func publishShown(ctx context.Context, a *command.Invocation, opened *app.Session, noPublish bool) error {
	if noPublish {
		return printShown(ctx, a, opened, nil)
	}
	s, err := a.OpenAs(ctx, opened.Identity())
	if err != nil {
		return err
	}
	defer s.Close()
	answer, err := a.PublishWith(ctx, s, core.PublishOptions{Unasked: true})
	if err != nil {
		return apperr.WithHint(err, "the change is kept; publish it with ace --as %s publish", s.Identity().Name)
	}
	return printShown(ctx, a, s, &answer)
}
