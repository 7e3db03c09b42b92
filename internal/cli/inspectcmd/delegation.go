package inspectcmd

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/delegation"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/span"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewDelegationCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "delegation", Short: "Declare, and check, that one identity acts for another"},
		newDelegationIssueCmd(a), newDelegationVerifyCmd(a), newDelegationPublishCmd(a), newDelegationListCmd(a), newDelegationWithdrawCmd(a))
}

func newDelegationIssueCmd(a *command.Invocation) *cobra.Command {
	var expires time.Duration
	c := &cobra.Command{
		Use:               "issue PEER [--expires DURATION]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Sign that a peer acts on your behalf",
		Long: `Sign that a peer acts on your behalf, and print the credential. It grants no right
by itself: what it is worth is decided by those who are shown it. It is revoked by
not renewing it. Nothing is sent.`,
		Example: `  ace delegation issue bob --expires 24h > credential.json
  ace send bob --type delegation --set-file credential=credential.json`,
	}
	command.DurationVar(c.Flags(), &expires, "expires", profile.MaxCredentialLifetime*time.Second, "`DURATION` that it is valid for, at most 7d")
	return a.Leaf(c, 1, 1, []any{credentialResult{}}, func(ctx context.Context, args []string) error {
		return runDelegationIssue(ctx, a, args[0], expires)
	})
}

func newDelegationVerifyCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "verify FILE|-",
		Short: "Check that one identity acts for another",
		Long: `Check a credential: its issuer is looked up and pinned, and the signature checked
under that pin. The answer holds for that pin: after the issuer has changed keys,
check again. When the issuer cannot be looked up, nothing is known.`,
	}
	return a.Leaf(c, 1, 1, []any{credentialResult{}}, func(ctx context.Context, args []string) error {
		return runDelegationVerify(ctx, a, args[0])
	})
}

// credentialResult is a credential that was issued here or that is verified.
type credentialResult struct {
	Issuer     string          `json:"issuer"`
	Subject    string          `json:"subject"`
	IssuedAt   int64           `json:"issued_at"`
	ExpiresAt  int64           `json:"expires_at"`
	Credential json.RawMessage `json:"credential"`
}

func newCredentialResult(c *delegation.Credential) credentialResult {
	return credentialResult{Issuer: c.Issuer, Subject: c.Subject, IssuedAt: c.IssuedAt, ExpiresAt: c.ExpiresAt, Credential: c.Raw()}
}

// Render prints the credential as others take it.
func (r credentialResult) Render(p *view.Page) { p.Line("%s", termtext.JSON(r.Credential)) }

// verifiedCredential is a credential whose contents people ask for.
type verifiedCredential struct{ credentialResult }

func (r verifiedCredential) Render(p *view.Page) {
	p.Row("subject", r.Subject)
	p.Row("acts for", r.Issuer)
	p.Row("issued", p.Time(r.IssuedAt))
	p.Row("until", p.Time(r.ExpiresAt))
}

func runDelegationIssue(ctx context.Context, a *command.Invocation, peer string, expires time.Duration) error {
	if expires < time.Second || expires > profile.MaxCredentialLifetime*time.Second {
		return apperr.Usagef("--expires is between 1s and 7d, not %s", span.String(expires))
	}
	s, err := a.OpenSigning(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	subject, err := s.ResolveOther(ctx, peer)
	if err != nil {
		return err
	}
	c, err := s.Endpoint().IssueCredential(subject, int64(expires/time.Second))
	if err != nil {
		return err
	}
	return a.Print(newCredentialResult(c))
}

func runDelegationVerify(ctx context.Context, a *command.Invocation, file string) error {
	text, err := a.ReadArg(file, wire.MaxExtBytes, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	c, err := verifyCredential(ctx, s, text)
	if err != nil {
		return err
	}
	return a.Print(verifiedCredential{newCredentialResult(c)})
}

// verifyCredential verifies the text of a credential, or of the body of the message
// that handed it over.
func verifyCredential(ctx context.Context, s *app.Session, text []byte) (*delegation.Credential, error) {
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidAuthorization, err)
	}
	if inner, ok := v.Get("credential"); ok && len(v.Members()) == 1 {
		v = inner
	}
	c, err := s.Endpoint().VerifyCredential(ctx, v)
	if c != nil && errors.Is(err, fault.StalePeerBinding) { // a lookup that fails returns no credential
		return nil, apperr.Hintf(err, "the credential is signed with a key that is not in force: ask the issuer for a new one, which ace delegation issue makes")
	}
	return c, err
}
