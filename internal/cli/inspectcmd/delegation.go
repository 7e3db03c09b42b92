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
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/span"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// NewDelegationCmd returns ace delegation.
func NewDelegationCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "delegation", Short: "Issue and verify credentials to act for an identity"},
		newDelegationIssueCmd(a), newDelegationVerifyCmd(a), newDelegationPublishCmd(a), newDelegationListCmd(a), newDelegationWithdrawCmd(a))
}

func newDelegationIssueCmd(a *command.Invocation) *cobra.Command {
	var expires time.Duration
	c := &cobra.Command{
		Use:               "issue PEER [--expires DURATION]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Sign a credential that lets a peer act for you",
		Long: `Sign and print a credential that says a peer acts on your behalf. The credential
grants no rights by itself; whoever receives it decides what it allows. You
cannot revoke it, only let it expire. This command does not give it to the peer;
use ace send for that.`,
		Example: `  ace delegation issue bob --expires 24h > credential.json
  ace send bob --type delegation --set-file credential=credential.json`,
	}
	command.DurationVar(c.Flags(), &expires, "expires", profile.MaxCredentialLifetime*time.Second, "make the credential valid for `DURATION`, at most 7d")
	return a.Leaf(c, 1, 1, []any{credentialResult{}}, func(ctx context.Context, args []string) error {
		return runDelegationIssue(ctx, a, args[0], expires)
	})
}

func newDelegationVerifyCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "verify FILE|-",
		Short: "Verify a credential",
		Long: `Verify a credential. ace looks up the issuer, pins its key event log and checks
the signature against it. Verify the credential again after the issuer changes
its keys. If the issuer cannot be looked up, the command fails without a
verdict.`,
	}
	return a.Leaf(c, 1, 1, []any{credentialResult{}}, func(ctx context.Context, args []string) error {
		return runDelegationVerify(ctx, a, args[0])
	})
}

// credentialResult is an issued or verified credential.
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

// Render prints the credential in its wire form.
func (r credentialResult) Render(p *view.Page) { p.Line("%s", termtext.JSON(r.Credential)) }

// verifiedCredential renders the members of a credential instead of its wire form.
type verifiedCredential struct{ credentialResult }

func (r verifiedCredential) Render(p *view.Page) {
	p.Row("subject", r.Subject)
	p.Row("acts for", r.Issuer)
	p.Row("issued", p.Time(r.IssuedAt))
	p.Row("until", p.Time(r.ExpiresAt))
}

func runDelegationIssue(ctx context.Context, a *command.Invocation, peer string, expires time.Duration) error {
	if expires < time.Second || expires > profile.MaxCredentialLifetime*time.Second {
		return apperr.Usagef("--expires must be between 1s and 7d, not %s", span.String(expires))
	}
	s, err := a.OpenSigning(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	subject, err := peers.Of(s).ResolveOther(ctx, peer)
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
	c, err := verifyCredential(ctx, s, file, text)
	if err != nil {
		return err
	}
	return a.Print(verifiedCredential{newCredentialResult(c)})
}

// verifyCredential verifies a credential, or the body of a message that contains
// one.
func verifyCredential(ctx context.Context, s *app.Session, file string, text []byte) (*delegation.Credential, error) {
	v, err := parseSigned(file, text)
	if err != nil {
		return nil, err
	}
	if inner, ok := v.Get("credential"); ok && len(v.Members()) == 1 {
		v = inner
	}
	c, err := s.Endpoint().VerifyCredential(ctx, v)
	if c != nil && errors.Is(err, fault.StalePeerBinding) { // a failed lookup returns no credential
		return nil, apperr.SetHint(err, "the key that signed this credential is not the issuer's current key; ask the issuer for a new credential")
	}
	return c, err
}
