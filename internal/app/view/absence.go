package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// AbsenceNotice tells a reader that messages and posts may be missing.
func AbsenceNotice(a store.Absence) string {
	if a.Restored {
		return fmt.Sprintf("Your data comes from a backup, so messages and posts %s may be missing. Those that had not been delivered may still come.", days(a))
	}
	return fmt.Sprintf("You were away for more than a week, so messages and posts %s may be missing. They may still come when their senders next run ace; "+
		"if a private message has expired, its sender must retry it.", days(a))
}

// AbsenceInRoom describes absences of one kind, oldest first, in the timeline of a room. It says
// that posts may still come only while their authors retry them. It never says that the room is
// complete, because no member can know that.
func AbsenceInRoom(now int64, list ...store.Absence) string {
	const share = "a member can send them with ace room share."
	var periods []string
	for _, a := range list {
		periods = append(periods, days(a))
	}
	when, first, awaited := strings.Join(periods, " and "), list[0], MayStillCome(list[len(list)-1], now)
	switch oldest := now - delivery.MaxLifetime; {
	case first.Restored && awaited:
		return fmt.Sprintf("You restored a backup, so posts %s may be missing. Some may still come; for the others, %s %s", when, share, withdrawnMayBeBack)
	case first.Restored:
		return fmt.Sprintf("You restored a backup, so posts %s may be missing; %s %s", when, share, withdrawnMayBeBack)
	case !awaited:
		return fmt.Sprintf("You were away, so posts %s may be missing. Their authors no longer retry them, but %s", when, share)
	case first.From < oldest:
		return fmt.Sprintf("You were away, so posts %s may be missing. Those since %s may still come when their authors next run ace. For the others, %s",
			when, time.Unix(oldest, 0).Format(time.DateOnly), share)
	}
	return fmt.Sprintf("You were away. Posts %s may still come when their authors next run ace. If they do not, %s", when, share)
}

const withdrawnMayBeBack = "Posts that were withdrawn in those days may be back."

// MayStillCome reports whether authors still retry any post that they wrote during an absence.
func MayStillCome(a store.Absence, now int64) bool { return now < a.Until+delivery.MaxLifetime }

// days names the days of an absence in local time.
func days(a store.Absence) string {
	from, until := time.Unix(a.From, 0).Format(time.DateOnly), time.Unix(a.Until, 0).Format(time.DateOnly)
	if from == until {
		return "of " + from
	}
	return "from " + from + " to " + until
}
