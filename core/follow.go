package core

import (
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
)

// OwnerRules are what the owner of an identity decides about its messages, the
// members of [Config] of the same names.
type OwnerRules struct {
	Policy                  policy.Policy
	Accept                  map[string]string
	AuditSeconds, AuditRows int64
	KeepHandled             int64
}

// Follow goes by other rules from now on, beside whatever is under way: a message
// that was judged already stays as it is. Code: invalid_argument, with nothing
// changed, for a policy that says nothing.
func (e *Endpoint) Follow(r OwnerRules) error {
	if err := r.Policy.Check(nil); err != nil {
		return err
	}
	e.node.Follow(r.Policy, r.Accept)
	e.store.BoundAudit(store.AuditBounds{Seconds: r.AuditSeconds, Rows: r.AuditRows})
	e.keepHandled.Store(r.KeepHandled)
	return nil
}
