package identitycmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/keystore"
)

const (
	// maxOrphans limits the recovery keys that ace init asks the relay about.
	maxOrphans = 8
	// orphanTimeout limits those requests in all.
	orphanTimeout = 5 * time.Second
)

// orphan is a recovery key whose identity is not in the data folder.
type orphan struct {
	path, aceID string
	written     time.Time
}

// suggestRecovery recognises a reinstall by a recovery key in the default folder. If
// its identity owns the requested handle, ace init fails before it creates anything.
// If the key only has the requested name, ace init warns, and asks on a terminal.
func suggestRecovery(ctx context.Context, a *command.Invocation, o initOptions, s config.Settings) error {
	orphans := findOrphans(a, filepath.Dir(a.RecoveryPath(o.name)))
	recoverWith := func(key orphan) string {
		return a.CommandLine(o.name, "identity recover --next-root "+view.ShellQuote(key.path)+" --from-relay "+cmp.Or(s.Relay, "URL"))
	}
	if s.Handle != "" && !o.noPublish {
		if key, ok := ownerOfHandle(ctx, a, orphans[:min(len(orphans), maxOrphans)], s); ok {
			taken := fault.New(fault.RelayRejected, "%s belongs to your earlier identity %s, so no new one was created", config.HandleAddress(s.Handle, s.Relay), key.aceID)
			taken.Remote = string(relayapi.HandleTaken)
			return apperr.SetHint(taken, "restore a backup with ace identity backup restore FILE, or recover the identity: %s", recoverWith(key))
		}
	}
	i := slices.IndexFunc(orphans, func(key orphan) bool { return isRecoveryFileOf(o.name, filepath.Base(key.path)) })
	inSuite := s.Dev && a.DevRelays().Suite != "" // other suites have left their keys there
	if i < 0 || inSuite {
		return nil
	}
	a.Warn("%s is the recovery key of an identity that is not in this data folder. If you have reinstalled, get it back instead: %s", orphans[i].path, recoverWith(orphans[i]))
	if !a.Interactive() {
		return nil
	}
	return a.Confirm(ctx, "Create a new identity anyway?")
}

// isRecoveryFileOf reports whether [app.App.RecoveryPath] could have chosen file for name.
func isRecoveryFileOf(name, file string) bool {
	number, ok := strings.CutPrefix(strings.TrimSuffix(file, ".next-root"), name)
	return ok && (number == "" || number[0] == '-' && strings.Trim(number[1:], "0123456789") == "")
}

// findOrphans returns the orphans in dir, newest first. It skips what it cannot read.
func findOrphans(a *command.Invocation, dir string) (orphans []orphan) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if aceID, _, err := keystore.NextRootInfo(path); err == nil && aceID != "" {
			orphans = append(orphans, orphan{path, aceID, info.ModTime()})
		}
	}
	names, _ := keystore.List(a.IdentitiesDir())
	for _, name := range names {
		if id, err := a.FindIdentity(name); err == nil {
			if log, err := id.Store.Log(a.Now()); err == nil {
				orphans = slices.DeleteFunc(orphans, func(key orphan) bool { return key.aceID == log.ACEID() })
			}
		}
	}
	slices.SortFunc(orphans, func(x, y orphan) int { return y.written.Compare(x.written) })
	return orphans
}

// ownerOfHandle returns the orphan whose card at the relay has the handle of s.
func ownerOfHandle(ctx context.Context, a *command.Invocation, orphans []orphan, s config.Settings) (orphan, bool) {
	ctx, cancel := progress.WithTimeout(ctx, orphanTimeout)
	defer cancel()
	for _, key := range orphans {
		own, err := a.LookupOwn(ctx, s.Relay, key.aceID, a.URLPolicy(&app.Identity{Settings: s}), a.Now())
		if err == nil && own.Card != nil && own.Card.Handle == s.Handle {
			return key, true
		}
	}
	return orphan{}, false
}
