package descriptor

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// Usable reports whether a cached descriptor may be used at now, to encrypt or
// to report its contents: it is unexpired and its kel ends at the last event
// of the subject's current pin (04#caching).
func (a *PublishedAgent) Usable(now int64, pin *kel.State) bool {
	return wire.CheckTime(now) == nil && now < a.ExpiresAt && endsAt(&a.document, pin)
}

// endsAt reports whether the kel that d carries ends at the last event of pin.
func endsAt(d *document, pin *kel.State) bool {
	return pin != nil && d.end == pin.LastHash()
}

// Replaces returns nil if the newly verified candidate may replace cached, which
// can be nil (04#caching). pin is the subject's pin after reconciliation. A
// candidate can be refused even if cached has expired.
//
// Codes: stale_peer_binding (an older candidate), invalid_authorization (an
// equal issuedAt with different claims).
func Replaces(cached, candidate *PublishedAgent, pin *kel.State) error {
	if cached == nil || !endsAt(&cached.document, pin) {
		return nil // nothing held, or the subject's KEL advanced
	}
	if !endsAt(&candidate.document, pin) {
		// 04 is silent on a candidate whose kel is a prefix of the pin. The
		// signature does not cover the kel, so a relay can truncate it. Accepting
		// such a candidate would leave no usable descriptor.
		return fault.New(fault.StalePeerBinding, "the published keys are older than the known ones")
	}
	switch {
	case candidate.IssuedAt < cached.IssuedAt:
		return fault.New(fault.StalePeerBinding, "the public keys were published at %s, before the known ones (%s)", span.UTC(candidate.IssuedAt), span.UTC(cached.IssuedAt))
	case candidate.IssuedAt == cached.IssuedAt && candidate.claimsDigest != cached.claimsDigest:
		return fault.New(fault.InvalidAuthorization, "the published keys differ from the known ones that have the same issuedAt")
	}
	return nil
}

// CardHorizon is what a client keeps permanently about an identity's card
// records: the highest issuedAt and the digest of its claims (04#card-record).
// The zero value means that no record is known.
type CardHorizon struct {
	IssuedAt     int64
	ClaimsDigest string
}

// Accept checks a verified card record against the horizon, before the rule of
// handles. Code: stale_descriptor.
func (h CardHorizon) Accept(b *CardBundle) error {
	switch {
	case h.ClaimsDigest == "":
		return nil
	case b.IssuedAt < h.IssuedAt:
		return fault.New(fault.StaleDescriptor, "card record: issued at %s, before the latest known one (%s)", span.UTC(b.IssuedAt), span.UTC(h.IssuedAt))
	case b.IssuedAt == h.IssuedAt && b.claimsDigest != h.ClaimsDigest:
		return fault.New(fault.StaleDescriptor, "card record: differs from a known one with the same issuedAt")
	}
	return nil
}
