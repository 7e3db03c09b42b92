package profile

import "github.com/ace-toolkit/ace/core/wire"

// MaxCredentialLifetime is the greatest expiresAt - issuedAt of a delegation
// credential, in seconds (delegation#credentials).
const MaxCredentialLifetime = 604800

// Credential is a decoded delegation credential: the issuer declares that the
// subject acts on its behalf (delegation#credentials). It is in this package
// because every descriptor verifier checks it.
type Credential struct {
	Issuer, Subject     string
	IssuedAt, ExpiresAt int64
	Signature           wire.Signature
}

// ReadCredential reads a closed credential and checks the rules of
// delegation#descriptor-extension at now, except its expiry and signature. It
// records failures in r.
func ReadCredential(r *wire.Reader, now int64) Credential {
	c := Credential{
		Issuer:    r.ACEID("issuer"),
		Subject:   r.ACEID("subject"),
		IssuedAt:  r.Int("issuedAt"),
		ExpiresAt: r.Int("expiresAt"),
		Signature: r.Signature("signature"),
	}
	switch {
	case c.Issuer == c.Subject:
		r.FailMember("subject", "must differ from the issuer")
	case c.IssuedAt > now+wire.TimestampWindowSeconds:
		r.FailMember("issuedAt", "more than %d seconds in the future; check both clocks", wire.TimestampWindowSeconds)
	case c.IssuedAt >= c.ExpiresAt:
		r.FailMember("expiresAt", "must be later than issuedAt")
	case c.ExpiresAt-c.IssuedAt > MaxCredentialLifetime:
		r.FailMember("expiresAt", "more than %d seconds after issuedAt", MaxCredentialLifetime)
	}
	_ = r.Close() // the error stays with r
	return c
}
