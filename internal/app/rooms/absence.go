package rooms

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// absence returns the absence or restore that e is about. It reports false for another entry.
func (e Entry) absence() (store.Absence, bool) {
	return room.Entry{Kind: e.Kind, At: e.At, Ref: e.Ref}.Absence()
}

// IsAbsence reports whether e names days from which posts may be missing.
func (e Entry) IsAbsence() bool {
	_, is := e.absence()
	return is
}

// AbsenceBeside returns the sentences about the last absence for a page that lacks its entry, such
// as a list of posts or a page that was read offline. It returns "" if the absence has ended before
// the page and is no longer news.
func (r Service) AbsenceBeside(ctx context.Context, in room.Room, p Page) string {
	var a store.Absence
	err := r.s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		a, err = tx.LastAbsence(r.s.Now())
		return err
	})
	own, _ := in.Member(r.s.ACEID())
	if err != nil || in.State != room.Joined || own.JoinedAt > a.Until || r.s.Relay() == "" { // the caller's own work reports a failing store
		return ""
	}
	shown := slices.ContainsFunc(p.Entries, func(e Entry) bool { return e.IsAbsence() && e.At == a.Until })
	covered := len(p.Entries) == 0 || p.Entries[0].At <= a.Until
	if shown || !covered && r.s.Now()-a.Until > app.AbsenceNoticeSeconds {
		return ""
	}
	return view.AbsenceInRoom(a)
}
