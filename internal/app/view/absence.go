package view

import (
	"fmt"
	"time"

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

// AbsenceInRoom is the entry for an absence in the timeline of a room. It never says that the
// room is complete, because no member can know that.
func AbsenceInRoom(a store.Absence) string {
	const share = "a member can send them with ace room share."
	if a.Restored {
		return fmt.Sprintf("You restored a backup, so posts %s may be missing. Some may still come; for the others, %s", days(a), share)
	}
	return fmt.Sprintf("You were away. Posts %s may still come when their authors next run ace. If they do not, %s", days(a), share)
}

// days names the days of an absence in local time.
func days(a store.Absence) string {
	from, until := time.Unix(a.From, 0).Format(time.DateOnly), time.Unix(a.Until, 0).Format(time.DateOnly)
	if from == until {
		return "of " + from
	}
	return "from " + from + " to " + until
}
