package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/profile/delegation"
	"github.com/ace-toolkit/ace/core/wire"
)

// IssueCredential signs a credential stating that subject acts on behalf of this
// identity for the given number of seconds, at most 604800
// (delegation#credentials). To deliver the credential, send it in a message of
// type ace:delegation:1.
//
// Codes: invalid_argument, identity_unavailable.
func (e *Endpoint) IssueCredential(subject string, seconds int64) (*delegation.Credential, error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	return delegation.Build(e.config.Identity, subject, now+seconds, now)
}

// VerifyCredential looks up and pins a credential's issuer, then verifies the
// credential against the pinned log (delegation#verifying-a-credential). A
// lookup error is returned unchanged and does not mean that the credential is
// invalid.
//
// Codes: invalid_authorization, stale_peer_binding, and those of
// [Endpoint.Lookup].
func (e *Endpoint) VerifyCredential(ctx context.Context, credential wire.Value) (*delegation.Credential, error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	c, err := delegation.Decode(credential, now)
	if err != nil {
		return nil, err
	}
	issuer := e.config.Identity.State()
	if c.Issuer != e.ACEID() {
		found, err := e.node.Lookup(ctx, c.Issuer, now)
		if err != nil {
			return nil, err
		}
		issuer = found.Pin
	}
	return c, c.Verify(issuer, now)
}

// CheckCredential verifies a credential offline against its issuer's pinned log.
// The issuer may have published a newer log that voids the credential.
//
// Codes: unknown_peer if the issuer is not pinned, invalid_authorization,
// stale_peer_binding, storage_failed.
func (e *Endpoint) CheckCredential(ctx context.Context, c *delegation.Credential) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	issuer, err := e.PinnedLog(ctx, c.Issuer)
	if err != nil {
		return err
	}
	return c.Verify(issuer, now)
}
