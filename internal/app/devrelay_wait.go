package app

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

const (
	// devRelayWait allows for a relay whose process has only just been launched.
	devRelayWait = 2 * time.Second
	// devRelayStartTimeout limits the wait for a relay that is known to be starting.
	devRelayStartTimeout = 30 * time.Second
	// startMarkerPrefix, followed by a PID, names the file of a starting relay.
	startMarkerPrefix = "starting-"
)

// AwaitDevRelay is [App.FindDevRelay] for a relay that a script may just have
// launched. It fails after wait, unless a relay is still starting.
func (a *App) AwaitDevRelay(wait time.Duration) (string, error) {
	for start := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		// The marker is read first: a relay removes it only after announcing itself.
		waited := time.Since(start)
		last := waited > wait && (waited > devRelayStartTimeout || !a.devRelayStarting())
		found, err := a.FindDevRelay()
		if last || !errors.Is(err, fault.RelayUnavailable) {
			return found, err
		}
	}
}

// MarkDevRelayStarting makes [App.AwaitDevRelay] in other processes wait until this
// one calls [App.AnnounceDevRelay] or unmark. It does nothing for a public URL that
// is not on loopback, because such a relay is never announced.
func (a *App) MarkDevRelayStarting(publicURL string) (unmark func()) {
	dir := a.DevRelayDir()
	if publicURL != "" && !OnLoopback(publicURL) || ownerfile.EnsureDir(dir) != nil || checkDevRelayDir(dir) != nil {
		return func() {} // AnnounceDevRelay reports an unusable folder
	}
	os.WriteFile(a.startMarker(), nil, 0o600) // a failure only shortens the wait
	return func() { os.Remove(a.startMarker()) }
}

func (a *App) startMarker() string {
	return filepath.Join(a.DevRelayDir(), startMarkerPrefix+strconv.Itoa(os.Getpid()))
}

// devRelayStarting reports whether a running process has a start marker.
func (a *App) devRelayStarting() bool {
	entries, _ := os.ReadDir(a.DevRelayDir()) // FindDevRelay reports errors
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		digits, marked := strings.CutPrefix(e.Name(), startMarkerPrefix)
		pid, err := strconv.Atoi(digits)
		return marked && err == nil && ProcessExists(pid)
	})
}
