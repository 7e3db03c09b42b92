package app

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/keystore"
)

// CheckPolicy refuses to go on under rules about somebody whom nobody knows: they
// would let through what they are there to stop.
func (s *Session) CheckPolicy(ctx context.Context) error {
	defer s.hold()()
	p := s.Policy.Load()
	return s.policyError(ctx, s.Endpoint().CheckPolicy(ctx, p.rules), p.Origin)
}

// sessionPolicy is the policy by which a session goes, and where its rules stand, ""
// without any.
type sessionPolicy struct {
	rules  policy.Policy
	Origin string
}

// WarnOfPolicy says that a change of names leaves a policy that cannot be followed:
// a listener that runs sets aside or holds what its rules are about, and none starts.
func (s *Session) WarnOfPolicy(ctx context.Context) {
	if err := s.CheckPolicy(ctx); err != nil {
		s.app.Warn("%v; nothing goes out or comes in until the rule is corrected", err)
	}
}

// WarnOfStrayRules warns of the rules for identities that there are not, but for
// those told of before, and returns the names of all. It is no error: an identity
// may be yet to come, or be in another home.
func (a *App) WarnOfStrayRules(c *config.Config, told []string) (stray []string) {
	if len(c.Identities) == 0 {
		return nil
	}
	names, err := keystore.List(a.IdentitiesDir())
	if err != nil {
		return told // whoever opens an identity tells of that
	}
	for _, name := range slices.Sorted(maps.Keys(c.Identities)) {
		p := c.Identities[name].Policy
		if len(p.Rules) == 0 || slices.Contains(names, name) {
			continue
		}
		stray = append(stray, name)
		if !slices.Contains(told, name) {
			a.Warn("%s apply to nobody: there is no identity %q; ace identity list shows the names", p.Origin, name)
		}
	}
	return stray
}

// policyError says where the rule stands that an error is about.
func (s *Session) policyError(ctx context.Context, err error, origin string) error {
	var denied *policy.Denied
	var unknown *policy.UnknownPeer
	switch {
	case errors.As(err, &denied):
		return apperr.Hintf(err, "rule %d in %s is yours to change", denied.Rule, origin)
	case errors.As(err, &unknown):
		usage := apperr.Usagef("%s, rule %d: peer %q: nobody is known here by that name", origin, unknown.Rule, unknown.Name)
		if strings.Contains(unknown.Name, "@") {
			return apperr.Hintf(usage, "ace lookup %s finds out whose it is", unknown.Name)
		}
		if near := config.Nearest(unknown.Name, s.petnames(ctx)); near != "" {
			return apperr.Hintf(usage, "did you mean %q?", near)
		}
		return apperr.Hintf(usage, "ace contact name PEER NAME gives a name")
	}
	return err
}

// petnames returns names of peers, for a suggestion.
func (s *Session) petnames(ctx context.Context) (names []string) {
	known, err := store.ReadKnown(ctx, s.Identity().StorePath(), knownNames)
	if err != nil {
		return nil // a suggestion is worth no second error
	}
	for _, p := range known.Peers {
		if p[1] != "" {
			names = append(names, p[1])
		}
	}
	return names
}

const knownNames = 1000

// Listen is that of the endpoint, unless the policy cannot be followed.
func (s *Session) Listen(ctx context.Context, on func(core.Event)) error {
	if err := s.CheckPolicy(ctx); err != nil {
		return err
	}
	return s.Endpoint().Listen(ctx, on)
}

// Poll is that of the endpoint, unless the policy cannot be followed.
func (s *Session) Poll(ctx context.Context, seconds int64, on func(core.Event)) error {
	if err := s.CheckPolicy(ctx); err != nil {
		return err
	}
	return s.Endpoint().Poll(ctx, seconds, on)
}

// fetch is Pull of the endpoint, unless the policy cannot be followed.
func (s *Session) fetch(ctx context.Context, most int, on func(core.Event)) (core.PullReport, error) {
	if err := s.CheckPolicy(ctx); err != nil {
		return core.PullReport{}, err
	}
	return s.Endpoint().Pull(ctx, most, on)
}

// follow has the endpoint go by the rules of a configuration, if they can be
// followed.
func (s *Session) follow(ctx context.Context, c *config.Config) error {
	rules, origin, err := c.PolicyOf(s.Identity().Name, s.Identity().Settings)
	if err == nil {
		err = s.policyError(ctx, s.Endpoint().CheckPolicy(ctx, rules), origin)
	}
	if err != nil {
		return err
	}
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
