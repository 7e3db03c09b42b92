package doctorcmd

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/view"
)

const (
	// overdueSeconds is the delay at which a delivery attempt is overdue. Upkeep runs at
	// least hourly (05#delivery-permits).
	overdueSeconds = 2 * 3600
	// endingSeconds is how long before its expiry an outgoing message is reported.
	endingSeconds = 86400
	// longLog is the size in bytes above which the write-ahead log is reported.
	longLog = 16 << 20
	// fullShare is the percentage of the inbox capacity at which doctor warns.
	fullShare = 80
	// capacity is the default limit of unhandled messages.
	capacity = 100_000
	// clockSlack is how many seconds a stored time may be ahead of the clock.
	clockSlack = 60
)

// examineStore checks the store read-only, without the keys.
func (c *checkup) examineStore(ctx context.Context) {
	if c.id == nil {
		return
	}
	s, err := store.Examine(ctx, c.id.StorePath(), c.now, c.now-overdueSeconds, c.now+endingSeconds-wire.OfflineWindowSeconds)
	if err != nil {
		c.failed(severityProblem, "store", err)
		return
	}
	c.condition = &s
	switch {
	case s.Removed:
		c.reportLoss(c.now)
	case s.Emptied:
		c.add(severityProblem, "store", "The store %s was in use before, but is now empty. Its messages and contacts are lost.", c.id.StorePath()).
			advise("%s", c.LostStoreHint(c.id))
	case !s.Exists:
		c.ok("store", "There is no store yet.")
	case s.Unread != nil:
		c.reportUnreadable(s.Unread)
	case s.Damage != "":
		c.add(severityProblem, "store", "The store %s is damaged: %.200q.", c.id.StorePath(), s.Damage).
			advise("stop ace, then %s", c.LostStoreHint(c.id))
	case s.Version > s.OurVersion:
		c.add(severityProblem, "store", "The store was written by a newer ace: it has schema version %d, and this release supports %d.", s.Version, s.OurVersion).
			advise("update ace")
	case s.Version < s.OurVersion:
		c.add(severityNotice, "store", "The store has schema version %d. The next command upgrades it to %d.", s.Version, s.OurVersion).
			command(c.ace("status --offline"))
	case s.Identity != "" && s.Identity != c.log.ACEID():
		c.add(severityProblem, "store", "The store belongs to another identity, %s.", s.Identity).
			advise("stop ace, move %s* into a new folder, and put this identity's store back if you have it", c.id.StorePath())
	default:
		c.ok("store", "The store is intact: %d KiB, schema version %d.", (s.Bytes+s.LogBytes)>>10, s.Version)
		c.examineRows(s)
	}
	if s.RecreatedAt != 0 {
		c.reportLoss(s.RecreatedAt)
	}
	if s.LogBytes > longLog {
		c.add(severityWarning, "store_log", "The store's write-ahead log has grown to %d MiB, because a process is blocking checkpoints or was killed.", s.LogBytes>>20).
			command(c.ace("status --offline"))
	}
	c.examineClockSetBack(s.NewestAt)
}

// A removed store is a warning for one day and a notice for 30 days.
const lossWarningSeconds, lossNoticeSeconds = 86400, 30 * 86400

// reportLoss reports that the store was found to be removed at the given time.
func (c *checkup) reportLoss(at int64) {
	severity := severityWarning
	switch age := c.now - at; {
	case age > lossNoticeSeconds:
		return
	case age > lossWarningSeconds:
		severity = severityNotice
	}
	c.add(severity, "store_lost", "The store was found missing at %s. Messages and contacts from before then are not in the new one.", view.UTC(at)).
		advise("this is a warning for one day, and a notice for 30; if you did not remove it on purpose, restore a backup: %s", c.replaceStoreAdvice())
}

// replaceStoreAdvice names the command that replaces a working store, and its cost.
func (c *checkup) replaceStoreAdvice() string {
	return c.CommandLine("", "identity backup restore FILE --replace-store") + "; this sets aside all messages, contacts and blocks that are newer than the backup"
}

// reportUnreadable reports a store that cannot be read now. It may be intact, so the
// advice must not discard it.
func (c *checkup) reportUnreadable(err error) {
	if errors.Is(err, fault.LockBusy) {
		c.failed(severityProblem, "store", err)
		return
	}
	c.add(severityProblem, "store", "The store %s cannot be read now: %.200v. The disk is probably full or failing; the store may be intact.", c.id.StorePath(), err).
		advise("check the free space with df -h %s, fix the disk, and run ace doctor again; leave the store.db files where they are", c.DataDir())
}

// fullInboxAdvice is not a fix command, because the messages may be waiting for a handler.
func (c *checkup) fullInboxAdvice() string {
	return "if you use a handler, start or fix it; " + c.ace("inbox list --unhandled") + " shows its failures. " +
		"Otherwise run " + c.ace("inbox list --mark-read") + ", after which no handler gets these messages"
}

// examineRows checks the inbox, the outbox and the quarantine.
func (c *checkup) examineRows(s store.Condition) {
	switch {
	case s.Unhandled >= capacity:
		c.add(severityProblem, "inbox_full", "The inbox is full with %d unhandled messages, so no more are received.", s.Unhandled).advise("%s", c.fullInboxAdvice())
	case s.Unhandled >= capacity*fullShare/100:
		c.add(severityWarning, "inbox_full", "The inbox has %d unhandled messages. Receiving stops at %d.", s.Unhandled, capacity).advise("%s", c.fullInboxAdvice())
	default:
		c.ok("inbox", "The inbox has room for more messages.")
	}
	if s.Overdue > 0 {
		c.add(severityWarning, "outbox_overdue", "The next attempt for %s is more than two hours overdue. Either ace listen and ace maintain are not running, or the peers' relays are unreachable.", messageCount(s.Overdue)).
			command(c.ace("maintain"))
	}
	if s.Postponed > 0 {
		c.add(severityWarning, "outbox_postponed", "The next attempt for %s was scheduled while the clock was ahead. ace maintain corrects that.", messageCount(s.Postponed)).
			command(c.ace("maintain"))
	}
	if s.Ending > 0 {
		c.add(severityWarning, "outbox_ending", "%s without a receipt will expire within a day.", messageCount(s.Ending)).
			advise("ask the recipients to fetch their messages; ace outbox list shows who they are; this warning ends with their receipts or the expiry")
	}
	if s.Overdue+s.Postponed+s.Ending == 0 {
		c.ok("outbox", "The outbox has %s, and none is overdue.", view.Count(s.Pending, "pending message"))
	}
	if s.Quarantined > 0 {
		c.add(severityNotice, "quarantine", "The quarantine has %s that ace could not process or could not confirm to the sender.", view.Count(s.Quarantined, "item")).
			advise("review them with %s, and remove one with %s", c.ace("quarantine list"), c.ace("quarantine drop NUMBER"))
	}
}

func messageCount(n int64) string { return view.Count(n, "message") }

// examineDamage checks that the store's encrypted rows can be decrypted.
func (c *checkup) examineDamage(ctx context.Context) {
	if c.session == nil {
		return
	}
	damaged, err := c.session.Endpoint().CountDamaged(ctx)
	switch {
	case err != nil:
		c.failed(severityProblem, "damaged_rows", err)
	case damaged > 0:
		c.add(severityWarning, "damaged_rows", "%s in the store cannot be decrypted; ace inbox list, ace outbox list and ace contact requests show which.", view.Count(damaged, "row")).
			advise("check the disk and memory for faults; this warning lasts until you delete those rows, such as the messages that ace search is:damaged in:all finds; to go back to a backup instead: %s", c.replaceStoreAdvice())
	default:
		c.ok("damaged_rows", "All encrypted rows in the store can be decrypted.")
	}
}
