package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/keystore"
)

// CheckPolicy fails if a rule names an unknown peer. Such a rule would not match the
// messages it is meant to stop.
func (s *Session) CheckPolicy(ctx context.Context) error {
	p := s.Policy.Load()
	return s.policyError(ctx, s.Endpoint().CheckPolicy(ctx, p.rules), p.Origin)
}

// sessionPolicy is a session's policy. Origin locates its rules in the
// configuration, and is "" if there are none.
type sessionPolicy struct {
	rules  policy.Policy
	Origin string
}

// WarnOfPolicy warns if a rule names an unknown peer, as after a rename. A running
// listener then holds the affected messages, and a new one does not start.
func (s *Session) WarnOfPolicy(ctx context.Context) {
	if err := s.CheckPolicy(ctx); err != nil {
		s.app.Warn("%v; sending and receiving are paused until you correct the rule", err)
	}
}

// WarnOfStrayRules warns about rules for identities that do not exist, except those
// already reported, and returns all their names. Such rules are valid: the identity
// may be created later or be in another data folder.
func (a *App) WarnOfStrayRules(c *config.Config, reported []string) (stray []string) {
	if len(c.Identities) == 0 {
		return nil
	}
	names, err := keystore.List(a.IdentitiesDir())
	if err != nil {
		return reported // opening an identity reports the error
	}
	for _, name := range slices.Sorted(maps.Keys(c.Identities)) {
		p := c.Identities[name].Policy
		if len(p.Rules) == 0 || slices.Contains(names, name) {
			continue
		}
		stray = append(stray, name)
		if !slices.Contains(reported, name) {
			a.Warn("%s have no effect: there is no identity %q; see ace identity list", p.Origin, name)
		}
	}
	return stray
}

// RefusedByPolicy reports whether the policy has refused to let content leave.
func RefusedByPolicy(err error) bool {
	return errors.As(err, new(*policy.Denied)) || errors.As(err, new(*policy.NeedsApproval))
}

// NoteRefused is the error for a note of a contact packet that the policy has refused.
func NoteRefused(err error) error {
	return apperr.SetHint(fmt.Errorf("the note counts as a text message: %w", err),
		"nothing was changed; a note cannot wait for approval, so repeat this without the note")
}

// policyError adds the location of the rule that caused err.
func (s *Session) policyError(ctx context.Context, err error, origin string) error {
	origin = cmp.Or(origin, "the configuration") // the rules were saved after the session began
	var denied *policy.Denied
	var unknown *policy.UnknownPeer
	switch {
	case errors.As(err, &denied) && denied.Secret != "":
		return apperr.SetHint(err, "nothing was queued; leave the secret out, or ask the owner to send it")
	case errors.As(err, &denied):
		return apperr.SetHint(err, "to allow it, change rule %d in %s", denied.Rule, origin)
	case errors.As(err, &unknown):
		usage := apperr.Usagef("%s, rule %d: unknown peer %q", origin, unknown.Rule, unknown.Name)
		if strings.Contains(unknown.Name, "@") {
			return apperr.SetHint(usage, "look the handle up first: ace lookup %s", unknown.Name)
		}
		if near := config.Nearest(unknown.Name, s.petnames(ctx)); near != "" {
			return apperr.SetHint(usage, "did you mean %q?", near)
		}
		return apperr.SetHint(usage, "correct the rule, or give a peer that name: ace contact name PEER NAME")
	}
	return err
}

// petnames returns names of peers, for a suggestion.
func (s *Session) petnames(ctx context.Context) (names []string) {
	known, err := store.ReadKnown(ctx, s.Identity().StorePath(), knownNames)
	if err != nil {
		return nil // suggestions are optional
	}
	for _, p := range known.Peers {
		if p[1] != "" {
			names = append(names, p[1])
		}
	}
	return names
}

const knownNames = 1000

// Listen checks the policy and calls [core.Endpoint.Listen].
func (s *Session) Listen(ctx context.Context, on func(core.Event)) error {
	if err := s.CheckPolicy(ctx); err != nil {
		return err
	}
	return s.Endpoint().Listen(ctx, on)
}

// Poll checks the policy and calls [core.Endpoint.Poll].
func (s *Session) Poll(ctx context.Context, seconds int64, on func(core.Event)) error {
	if err := s.CheckPolicy(ctx); err != nil {
		return err
	}
	return s.Endpoint().Poll(ctx, seconds, on)
}

// Fetch checks the policy and calls [core.Endpoint.Pull].
func (s *Session) Fetch(ctx context.Context, most int, on func(core.Event)) (core.PullReport, error) {
	return s.fetch(ctx, (*core.Endpoint).Pull, most, on)
}

// FetchMessages is [Session.Fetch] without the download of files.
func (s *Session) FetchMessages(ctx context.Context, most int, on func(core.Event)) (core.PullReport, error) {
	return s.fetch(ctx, (*core.Endpoint).PullMessages, most, on)
}

func (s *Session) fetch(ctx context.Context, pull puller, most int, on func(core.Event)) (core.PullReport, error) {
	if err := s.CheckPolicy(ctx); err != nil {
		return core.PullReport{}, err
	}
	report, err := pull(s.Endpoint(), ctx, most, on)
	if err == nil && most == 0 {
		s.noteFetched()
	}
	if report.Missed != nil {
		s.app.Warn("not every relay could be read or updated: %v", report.Missed)
	}
	return report, err
}

// follow validates the rules of a configuration and applies them to the endpoint.
func (s *Session) follow(ctx context.Context, c *config.Config) error {
	rules, origin, err := c.PolicyOf(s.Identity().Name, s.Identity().Settings)
	if err == nil {
		err = s.policyError(ctx, s.Endpoint().CheckPolicy(ctx, rules), origin)
	}
	if err != nil {
		return err
	}
	rules.Sender = s.Policy.Load().rules.Sender
	r := c.OwnerRules(s.Identity().Settings)
	r.Policy = rules
	if err := s.Endpoint().Follow(r); err != nil {
		return err
	}
	s.Policy.Store(&sessionPolicy{rules, origin})
	return nil
}

// AcceptRules returns the digests, by profile ID, of the profiles whose contact
// requests are accepted automatically.
func (s *Session) AcceptRules() map[string]string {
	return s.app.Config().AcceptRules(s.Identity().Settings)
}

// Rules returns the owner's policy that is in force.
func (s *Session) Rules() policy.Policy { return s.Policy.Load().rules }

// ExplainPolicy adds to an error of the policy the rule that caused it, and where that is
// written. It returns other errors unchanged.
func (s *Session) ExplainPolicy(ctx context.Context, err error) error {
	return s.policyError(ctx, err, s.Policy.Load().Origin)
}
