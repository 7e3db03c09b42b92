package devrelay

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
	"github.com/ace-toolkit/ace/internal/app/receiver"
)

const (
	// LaunchWait allows for a relay whose process has only just been launched.
	LaunchWait = 2 * time.Second
	// startTimeout limits the wait for a relay that is known to be starting.
	startTimeout = 30 * time.Second
	// startMarkerPrefix, followed by a PID, names the file of a starting relay.
	startMarkerPrefix = "starting-"
)

// Await is [Scope.Find] for a relay that a script may just have launched. It stops waiting
// for that relay after wait, unless one is still starting.
func (s Scope) Await(wait time.Duration) (string, error) {
	for start := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		// The marker is read first: a relay removes it only after announcing itself.
		waited := time.Since(start)
		if waited > wait && (waited > startTimeout || !s.starting()) {
			return s.Find()
		}

		found, err := s.Nearest()
		if !errors.Is(err, fault.RelayUnavailable) {
			return found.URL, err
		}
	}
}

// MarkStarting makes [Scope.Await] in other processes wait until this
// one calls [Dir.Announce] or unmark. It does nothing for a public URL that
// is not on loopback, because such a relay is never announced.
func (dir Dir) MarkStarting(publicURL string) (unmark func()) {
	if publicURL != "" && !onLoopback(publicURL) || ownerfile.EnsureDir(string(dir)) != nil || dir.check() != nil {
		return func() {} // Announce reports an unusable folder
	}
	os.WriteFile(dir.startMarker(), nil, 0o600) // a failure only shortens the wait
	return func() { os.Remove(dir.startMarker()) }
}

func (dir Dir) startMarker() string {
	return filepath.Join(string(dir), startMarkerPrefix+strconv.Itoa(os.Getpid()))
}

// starting reports whether a running process has a start marker.
func (dir Dir) starting() bool {
	entries, _ := os.ReadDir(string(dir)) // Find reports errors
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		digits, marked := strings.CutPrefix(e.Name(), startMarkerPrefix)
		pid, err := strconv.Atoi(digits)
		return marked && err == nil && receiver.ProcessExists(pid)
	})
}
