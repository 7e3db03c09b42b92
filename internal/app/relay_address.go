package app

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// NewAddressError says that a link or a code names the key of one of the identity's
// self-signed relays at another URL. Anyone can write such a text, so only the owner
// decides to move.
type NewAddressError struct {
	From, To    string // URLs
	Fingerprint string // the key that the identity trusts for From
	Home        bool   // From is the home relay
}

func (e *NewAddressError) Error() string {
	return "your relay no longer works at " + e.From + ", and this link or code has its key with the address " + e.To
}

// Unwrap gives the error its code.
func (e *NewAddressError) Unwrap() error {
	return fault.New(fault.InvalidArgument, "the relay has another address")
}

// CheckNewAddress returns a [NewAddressError] with a hint if relay has the fingerprint of
// one of the identity's relays that fails. It does not contact relay, and saves nothing.
func CheckNewAddress(ctx context.Context, s *Session, relay, fingerprint string) error {
	keys, own := s.Identity().Settings.RelayKeys, s.Relays()
	hasKey := func(url string) bool { return keys[url] == fingerprint }
	if fingerprint == "" || slices.Contains(own, relay) || !slices.ContainsFunc(own, hasKey) {
		return nil
	}
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{})
	if err != nil {
		return err
	}
	// An old link must not lead away from an address that works.
	if slices.ContainsFunc(status.Relays, func(r core.RelayStatus) bool { return hasKey(r.URL) && r.Registered }) {
		return nil
	}
	from := own[slices.IndexFunc(own, hasKey)]
	moved := &NewAddressError{From: from, To: relay, Fingerprint: fingerprint, Home: from == s.Relay()}
	step := s.Command("identity move " + RelayAddress(relay, fingerprint))
	if !moved.Home {
		step = s.Command("identity relay add "+RelayAddress(relay, fingerprint)) + " && " + s.Command("identity relay remove "+from)
	}
	return apperr.SetHint(AsUsage(moved), "if the relay has a new address, the owner of this identity runs this command before joining again: %s", step)
}
