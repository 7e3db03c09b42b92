package app

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"
)

// policyTimeout limits the wait of AwaitPolicy. Run normally needs two seconds.
const policyTimeout = 30 * time.Second

// ErrPolicyNotApplied means that the configuration files have changed, and the
// session cannot apply them.
var ErrPolicyNotApplied = errors.New("the changed configuration is not in force")

// AwaitPolicy returns once the session applies the policy that is in the
// configuration files now. It waits for a concurrent [Session.Run], which applies a
// change only after a delay and ignores an invalid one. A caller that acts for a less
// trusted party uses it so that no message is queued under a replaced policy.
//
// nextReload returns a channel that is closed at Run's next ConfigReloaded event.
func (s *Session) AwaitPolicy(ctx context.Context, nextReload func() <-chan struct{}) error {
	timeout := time.After(policyTimeout)
	for late := false; ; {
		reloaded := nextReload()
		current, err := s.policyIsCurrent(ctx)
		switch {
		case current:
			return nil
		case late, err != nil && ctx.Err() == nil:
			return errors.Join(ErrPolicyNotApplied, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			late = true // a change that was undone causes no event
		case <-reloaded:
		}
	}
}

// policyIsCurrent compares the session's policy with the configuration files. It
// fails if the files or their changed policy are invalid.
func (s *Session) policyIsCurrent(ctx context.Context) (bool, error) {
	saved, faults := s.app.ParseConfig()
	if err := cmp.Or(faults...); err != nil {
		return false, err
	}
	applied, id := s.app.Config(), s.Identity()
	if reflect.DeepEqual(saved.Policy, applied.Policy) && reflect.DeepEqual(saved.Identities[id.Name].Policy, applied.Identities[id.Name].Policy) {
		return true, nil
	}
	rules, _, err := saved.PolicyOf(id.Name, id.Settings)
	if err != nil {
		return false, err
	}
	return false, s.Endpoint().CheckPolicy(ctx, rules)
}
