package core

import (
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
)

// OwnerRules holds the settings that [Endpoint.Follow] can change on an open
// endpoint. The fields have the same meaning as in [Config].
type OwnerRules struct {
	Policy                      policy.Policy
	Accept                      map[string]string
	AuditSeconds, AuditRows     int64
	KeepHandled, KeepSent       int64
	MaxFileBytes, MaxFilesBytes int64
	Lifetime, PostLifetime      int64
}

// Follow replaces the endpoint's rules. It may be called while other operations
// run, and does not affect messages that the old policy has already decided.
//
// Code: invalid_argument if the policy is invalid; nothing is changed.
func (e *Endpoint) Follow(r OwnerRules) error {
	if err := r.Policy.Check(nil); err != nil {
		return err
	}
	e.node.Follow(r.Policy, r.Accept)
	e.store.BoundAudit(store.AuditBounds{Seconds: r.AuditSeconds, Rows: r.AuditRows})
	e.keepHandled.Store(r.KeepHandled)
	e.keepSent.Store(r.KeepSent)
	e.node.SetLifetime(r.Lifetime)
	e.node.SetPostLifetime(r.PostLifetime)
	e.limitFiles(r.MaxFileBytes, r.MaxFilesBytes)
	return nil
}
