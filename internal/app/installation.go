package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/notify"
)

// OtherInstallation returns the warning that the identity is also in use on another machine, or "".
// It does not contact a relay.
func (s *Session) OtherInstallation(ctx context.Context) string {
	if s.otherPublishedAt(ctx) == 0 {
		return ""
	}
	status, _ := s.Endpoint().Status(context.WithoutCancel(ctx), core.StatusOptions{Offline: true})
	for _, f := range status.Findings {
		if f.Code == "other_installation" {
			return s.FindingText(f)
		}
	}
	return ""
}

// otherPublishedAt returns when another installation is last known to have published, or 0.
func (s *Session) otherPublishedAt(ctx context.Context) (at int64) {
	_ = s.Endpoint().Store().View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) { // the caller's own work reports a failing store
		at, err = tx.OtherInstallation()
		return err
	})
	return at
}

// warnOfOtherInstallation warns once for each publication of another installation.
func (s *Session) warnOfOtherInstallation(ctx context.Context) {
	if at := s.otherPublishedAt(ctx); s.warnedOfOther.Swap(at) == at {
		return
	}
	if warning := s.OtherInstallation(ctx); warning != "" {
		s.app.Warn("%s", warning)
	}
}

// reportOtherInstallation also notifies the owner, because nobody reads the output of a service.
func (r *runner) reportOtherInstallation(ctx context.Context) {
	s := r.session
	at := s.otherPublishedAt(ctx)
	if at == r.notifiedOfOther {
		return
	}
	r.notifiedOfOther = at
	if s.OtherInstallation(ctx) != "" {
		_ = s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error { // receiving reports a failing store
			return notify.Owner(tx, "Your identity is in use on two machines, and each message reaches only one of them. See ace status.", s.Now())
		})
	}
	s.warnOfOtherInstallation(ctx)
}
