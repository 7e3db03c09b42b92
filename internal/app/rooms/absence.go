package rooms

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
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

// AbsenceBeside names the days from which posts may still come, for a view of a room that shows only
// some entries. It omits the absences among those, and returns "" if no other is left.
func (r Service) AbsenceBeside(ctx context.Context, in room.Room, shown []Entry) string {
	if in.State != room.Joined || r.s.Relay() == "" {
		return ""
	}
	now := r.s.Now()
	list, _ := r.s.Rooms().Absences(ctx, in.ID, now-delivery.MaxLifetime) // the caller's own work reports a failing store
	// The last absence has no entry until a relay has answered, or if the room arrived after it.
	var last store.Absence
	_ = r.s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		last, err = tx.LastAbsence(now)
		return err
	})
	if !slices.ContainsFunc(list, func(a store.Absence) bool { return isSameReturn(a, last) }) {
		list = append(list, last)
	}
	own, _ := in.Member(r.s.ACEID())
	var away, restores []store.Absence
	for _, a := range list {
		isShown := slices.ContainsFunc(shown, func(e Entry) bool {
			b, is := e.absence()
			return is && isSameReturn(a, b)
		})
		switch {
		case isShown, own.JoinedAt > a.Until, !view.MayStillCome(a, now):
		case a.Restored:
			restores = append(restores, a)
		default:
			away = append(away, a)
		}
	}
	var sentences []string
	for _, kind := range [][]store.Absence{away, restores} {
		if len(kind) > 0 {
			sentences = append(sentences, view.AbsenceInRoom(now, kind...))
		}
	}
	return strings.Join(sentences, " ")
}

// howToGetMembersBack advises an owner whose backup lacks the other members of a room. It returns "" once the
// room lists a member from before the restore, because that member tells the owner of all others.
func (r Service) howToGetMembersBack(ctx context.Context, restored Entry) string {
	in, _, _ := r.s.Rooms().Find(ctx, restored.Room.ID) // it is only advice
	isEarlier := func(m room.Member) bool { return m.ACEID != in.Owner && m.JoinedAt < restored.At }
	if in.State != room.Joined || in.Owner != r.s.ACEID() || slices.ContainsFunc(in.Present(), isEarlier) {
		return ""
	}
	return fmt.Sprintf("If anybody joined %s after your backup was made, they are missing from its members and get no posts from you or from newcomers. "+
		"A new link for one of them brings all back: %s", in.Name, r.s.Command("room invite "+in.Name))
}

// isSameReturn reports whether a and b end together. An entry may start earlier, because it covers several absences.
func isSameReturn(a, b store.Absence) bool { return a.Until == b.Until && a.Restored == b.Restored }
