package doctorcmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/view"
)

// examineKeys checks the signing key's expiry and the room in the log.
func (c *checkup) examineKeys(context.Context) {
	if c.log == nil {
		return
	}
	d := c.log.Delegated()
	switch {
	case !c.log.Usable(c.now):
		c.add(severityProblem, "signing_key", "The signing key has expired or is missing, so you cannot send or receive.").command(c.ace("identity delegate"))
	case d.NotAfter != 0 && d.NotAfter-c.now < app.KeyEndsSoon:
		c.add(severityWarning, "signing_key", "The signing key expires in %s.", view.Count((d.NotAfter-c.now)/86400, "day")).command(c.ace("identity delegate"))
	case d.NotAfter == 0:
		c.ok("signing_key", "The signing key does not expire.")
	default:
		c.ok("signing_key", "The signing key is valid for %s.", view.Count((d.NotAfter-c.now)/86400, "more day"))
	}
	c.examineBudget()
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

// examineBudget checks the room left in the log. Two events are reserved for an
// emergency, and strangers accept only a short log (05#flow).
func (c *checkup) examineBudget() {
	room, events := c.log.Budget(), len(c.log.Events())
	left := view.Count(room.Appends(), "more event")
	switch {
	case room.Emergency():
		c.add(severityProblem, "kel_budget", "The key event log has room for only %s, reserved for replacing stolen keys. You cannot renew the signing key.", left).
			advise("ace identity recover frees the room used under the current root; otherwise create a new identity")
	case !room.Routine():
		c.add(severityWarning, "kel_budget", "The key event log has room for only %s, too few for a routine rotation.", left).
			advise("rotate only in an emergency, and use long-lived signing keys: ace identity delegate --not-after 366d")
	default:
		c.ok("kel_budget", "The key event log has %s and room for %s.", view.Count(events, "event"), left)
	}
	if events > wire.MaxStrangerKELEvents {
		c.add(severityNotice, "kel_strangers", "The key event log has %d events. Strangers refuse contact requests from logs with more than %d.", events, wire.MaxStrangerKELEvents).
			advise("ask new peers to run ace contact invite, then import their file with ace contact import")
	}
}

// examineNextRoot warns if the next root is still on this machine, where it can be
// stolen with the root (01#rotation-and-recovery).
func (c *checkup) examineNextRoot(context.Context) {
	if c.id == nil || c.id.Settings.NextRoot == "" || c.id.Settings.Dev {
		return
	}
	path := c.id.Settings.NextRoot
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		c.ok("next_root", "The recovery key (next root) has been moved from its default place.")
		return
	}
	c.add(severityWarning, "next_root", "The recovery key (next root) is still on this machine: %s.", path).
		advise("move it to a safe place, then test it: ace identity recover --rehearse --next-root FILE")
	if ownerfile.CheckRead(path) != nil {
		c.add(severityProblem, "file_mode", "The next root %s is open to other users.", path).mode(path, 0o600)
	}
}
