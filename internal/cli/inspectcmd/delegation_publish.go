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
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// maxCredentials is how many credentials a descriptor can show
// (delegation#descriptor-extension).
const maxCredentials = 4

func newDelegationPublishCmd(a *command.Invocation) *cobra.Command {
	var noPublish bool
	c := &cobra.Command{
		Use:   "publish FILE|-",
		Short: "Publish a credential in your descriptor",
		Long: `Verify a credential that was issued to you, save it and publish it in your
descriptor until it expires. It replaces an earlier credential from the same
issuer. A descriptor holds at most four credentials.

FILE contains the credential, or the body of the message that carried it.`,
		Example: `  ace delegation publish credential.json
  ace inbox --type delegation --jq '.[-1].untrusted.body' |
    ace delegation publish -`,
	}
	c.Flags().BoolVar(&noPublish, "no-publish", false, "save the credential without publishing it yet")
	return a.Leaf(c, 1, 1, []any{shownCredentials{}}, func(ctx context.Context, args []string) error {
		return runDelegationPublish(ctx, a, args[0], noPublish)
	})
}

func newDelegationListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List the credentials for your descriptor",
		Long: `List the credentials for your descriptor. Their states are based on local data:

  shown      in your published descriptor
  kept       saved but not published; run ace publish, or enable the profile
  void       the issuer replaced its signing key and must issue a new one
  ended      expired
  withdrawn  removed here, but in your descriptor until you run ace publish

For a void or expired credential, the JSON member "shown" says whether it is
still in your descriptor.`,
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
		Short: "Remove a credential from your descriptor",
		Long: `Remove an issuer's credential from your descriptor. Copies of the credential
stay valid until it expires.`,
		ValidArgsFunction: a.Complete(1, command.PeerValues),
	}
	c.Flags().BoolVar(&noPublish, "no-publish", false, "save the change without publishing it yet")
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
		return apperr.SetHint(apperr.Usagef("the profile %s is not enabled", profile.DelegationID), "enable it first: ace profile install delegation")
	}
	s, err := a.OpenAs(ctx, id)
	if err != nil {
		return err
	}
	defer s.Close()
	lookupCtx, cancel := a.Deadline(ctx)
	defer cancel()
	c, err := verifyCredential(lookupCtx, s, file, text)
	switch {
	case err != nil:
		return err
	case c.Subject != s.ACEID():
		return apperr.SetHint(fault.New(fault.InvalidAuthorization, "the credential was issued to %s, not to %s", c.Subject, id.Name),
			"select that identity with --as, or ask the issuer for a credential for %s", s.ACEID())
	}
	now := a.Now()
	err = a.ChangeSettings(id, func(s *config.Settings) error {
		list, err := credentials(*s)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(e savedCredential) bool { return e.Issuer == c.Issuer || e.ExpiresAt <= now })
		if len(list) == maxCredentials {
			return apperr.SetHint(apperr.Usagef("a descriptor holds at most %d credentials", maxCredentials), "remove one first: ace delegation withdraw ISSUER")
		}
		s.Credentials = nil
		for _, e := range append(list, savedCredential{c}) {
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
	if issuer, err = peers.Of(s).Resolve(ctx, issuer); err != nil {
		return err
	}
	err = a.ChangeSettings(s.Identity(), func(s *config.Settings) error {
		list, err := credentials(*s)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(list, func(e savedCredential) bool { return e.Issuer == issuer })
		if at < 0 {
			return apperr.SetHint(fault.New(fault.InvalidArgument, "you have no credential from %s", issuer), "list your credentials: ace delegation list")
		}
		s.Credentials = slices.Delete(s.Credentials, at, at+1)
		return nil
	})
	if err != nil {
		return err
	}
	return publishShown(ctx, a, s, noPublish)
}

// publishShown reopens the identity with its changed settings and publishes it.
func publishShown(ctx context.Context, a *command.Invocation, opened *app.Session, noPublish bool) error {
	if noPublish {
		return printShown(ctx, a, opened, nil)
	}
	s, err := a.OpenAs(ctx, opened.Identity())
	if err != nil {
		return err
	}
	defer s.Close()
	result, err := a.PublishWith(ctx, s, core.PublishOptions{Unasked: true})
	if err != nil {
		return apperr.DefaultHint(err, "the change is saved; publish it later: %s", s.Command("publish"))
	}
	return printShown(ctx, a, s, &result)
}
