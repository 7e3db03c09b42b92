package doctorcmd

import (
	"slices"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// excusePastClock explains stored times in the future once the relay has confirmed the
// clock: it was ahead earlier. Such times of messages do no harm. An event of the key
// event log does, because signatures cannot be dated before it.
func (c *checkup) excusePastClock() {
	confirmed := slices.ContainsFunc(c.found, func(f *finding) bool {
		return f.Code == "clock" && (f.Severity == severityOK || f.Severity == severityNotice)
	})
	i := slices.IndexFunc(c.found, func(f *finding) bool { return f.Code == "clock_set_back" })
	if !confirmed || i < 0 {
		return
	}
	f := c.found[i]
	if c.log != nil && c.log.LastTS()-c.now > clockSlack {
		f.Message = "The clock is correct now, but it was ahead when your keys were last changed."
		f.advise("wait: relays and peers may refuse your signatures until %s, and then this warning ends", view.UTC(c.log.LastTS()))
		return
	}
	f.Severity = severityNotice
	f.advise("nothing; this notice ends by itself at %s", view.UTC(c.newestStored))
	f.Message = "The clock was ahead earlier and is correct now. Messages from that period show a time in the future; delivery is not affected."
}

// putClockFirst withdraws the advice to replace the signing key if the clock is wrong.
// The key may be valid, and a new one would put a wrong time in the log permanently.
func (c *checkup) putClockFirst() {
	wrong := slices.ContainsFunc(c.found, func(f *finding) bool { return f.Code == "clock" && f.Severity == severityProblem })
	for _, f := range c.found {
		if wrong && f.Code == "signing_key" && f.Fix != nil {
			f.Fix = nil
			f.advise("set the clock first, then run ace doctor again; the key may be valid, and a new one would get the wrong time")
		}
	}
}

// The differences from the relay's clock, in seconds, up to which doctor reports ok and
// a notice. Beyond the timestamp window it reports a problem (07#authentication).
const (
	clockFine   = 5
	clockNotice = 60
)

// examineClock compares a response's Date header, which has whole seconds, with the
// clock readings before and after the request.
func (c *checkup) examineClock(date, before, after int64) {
	if date == 0 {
		return
	}
	off, way := int64(0), ""
	switch {
	case date > after:
		off, way = date-after, "behind"
	case date+1 < before:
		off, way = before-date-1, "ahead of"
	}
	severity := severityOK
	switch {
	case off <= clockFine:
		c.ok("clock", "The clock agrees with the relay's.")
		return
	case off <= clockNotice:
		severity = severityNotice
	case off <= wire.TimestampWindowSeconds:
		severity = severityWarning
	default:
		severity = severityProblem
	}
	if severity == severityProblem { // the measurement replaces the relay's refusal
		c.found = slices.DeleteFunc(c.found, func(f *finding) bool { return f.Code == "clock" })
	}
	c.add(severity, "clock", "The clock of this machine is %d s %s the relay's. The relay refuses requests if they differ by more than %d s.", off, way, wire.TimestampWindowSeconds).
		command("timedatectl set-ntp true").Advice = view.OrNull("if the relay's clock is the wrong one, tell its operator")
}

// examineClockSetBack compares the clock with the newest stored time.
func (c *checkup) examineClockSetBack(newest int64) {
	if c.log != nil {
		events := c.log.Events()
		newest = max(newest, events[len(events)-1].TS)
	}
	c.newestStored = newest
	ahead := newest - c.now
	if ahead <= clockSlack {
		return
	}
	severity := severityWarning
	if ahead > wire.TimestampWindowSeconds {
		severity = severityProblem
	}
	c.add(severity, "clock_set_back", "The clock has been set back: stored times are up to %d s ahead of it.", ahead).
		advise("set the clock, for example with timedatectl set-ntp true; if it is correct now, this ends by itself at %s, "+
			"or when ace doctor can compare the clock with the relay's", view.UTC(newest))
}
