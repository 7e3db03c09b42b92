package doctorcmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
)

// examineLocks reports which processes hold locks.
func (c *checkup) examineLocks(context.Context) {
	before := len(c.found)
	for _, l := range c.Locks(c.name) {
		c.examineLock(l.Purpose, l.Path)
	}
	if c.name != "" {
		c.examineReceiver(receiver.Read(filepath.Join(c.IdentityDir(c.name), app.StoreFile), c.Now()))
	}
	if len(c.found) == before {
		c.ok("locks", "No process holds a lock.")
	}
}

// examineReceiver reports a process that has the receive role but gets no messages.
func (c *checkup) examineReceiver(s *receiver.State) {
	switch {
	case s.Fault() != "":
		c.add(severityProblem, "receiver", "%s.", s.Fault()).advise("this ends when that process continues or exits")
	case s.Problem() != "":
		c.add(severityWarning, "receiver_offline", "%s.", s.Problem()).
			advise("check the network and the relay; the process reconnects by itself, and then this warning ends")
	}
}

func (c *checkup) examineLock(what, path string) {
	h, held, err := ownerfile.Held(path)
	switch {
	case err != nil:
		c.failed(severityProblem, "lock", err)
	case h == nil && held:
		c.ok("lock", "A process holds the lock for %s.", what)
	case h == nil:
	case !held:
		c.add(severityNotice, "lock_left", "The lock for %s was left by %q (pid %d), which was killed. It is free.", what, h.Command, h.PID)
	case !receiver.ProcessExists(h.PID):
		c.add(severityWarning, "lock_foreign", "The lock for %s is held by %q (pid %d), which is not running on this machine.", what, h.Command, h.PID).
			advise("look for that process in a container, or on another machine that mounts this folder")
	case suspend.Stopped(h.PID):
		c.add(severityWarning, "lock_suspended", "The lock for %s is held by %q (pid %d), which is suspended.", what, h.Command, h.PID).
			command(fmt.Sprintf("kill -CONT %d", h.PID))
	default:
		c.ok("lock", "%q (pid %d) holds the lock for %s since %s.", h.Command, h.PID, what, view.UTC(h.Since))
	}
}
