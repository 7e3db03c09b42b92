package doctorcmd

import (
	"context"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/view"
)

// examineLocks reports which processes hold locks.
func (c *checkup) examineLocks(context.Context) {
	before := len(c.found)
	type lock struct{ what, path string }
	locks := []lock{
		{"creating identities", filepath.Join(c.IdentitiesDir(), ".create.lock")},
		{"backups", filepath.Join(c.DataDir(), ".scratch.lock")},
	}
	if c.name != "" {
		dir := c.IdentityDir(c.name)
		locks = append(locks, lock{"changing " + c.name, filepath.Join(dir, "identity.lock")},
			lock{"receiving", filepath.Join(dir, app.StoreFile+app.ReceiveLock)}, lock{"handlers", filepath.Join(dir, app.StoreFile+app.HandlersLock)})
	}
	for _, l := range locks {
		c.examineLock(l.what, l.path)
	}
	if len(c.found) == before {
		c.ok("locks", "No process holds a lock.")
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
	case !app.ProcessExists(h.PID):
		c.add(severityWarning, "lock_foreign", "The lock for %s is held by %q (pid %d), which is not running on this machine.", what, h.Command, h.PID).
			advise("look for that process in a container, or on another machine that mounts this folder")
	default:
		c.ok("lock", "%q (pid %d) holds the lock for %s since %s.", h.Command, h.PID, what, view.UTC(h.Since))
	}
}
