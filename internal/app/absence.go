package app

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// absenceNoticeSeconds is how long after its end an absence is still news.
const absenceNoticeSeconds = 7 * 86400

// AbsenceNotice returns the sentences about a recent absence or restore of which a reader has not
// been told, or "". The caller calls told once it has shown them. After a failure of the store,
// a later call repeats the notice.
func (s *Session) AbsenceNotice(ctx context.Context, reader string) (text string, told func()) {
	ctx = context.WithoutCancel(ctx)
	var a store.Absence
	var known, hasContact bool
	err := s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		if a, err = tx.LastAbsence(s.Now()); err != nil || s.Now()-a.Until > absenceNoticeSeconds {
			return err
		}
		if known, err = tx.ToldOfAbsence(reader, a); err == nil {
			hasContact, err = tx.HasContact()
		}
		return err
	})
	if err != nil || known || !hasContact || s.Relay() == "" {
		return "", func() {}
	}
	return view.AbsenceNotice(a), func() {
		_ = s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error { return tx.SetToldOfAbsence(reader, a) })
	}
}
