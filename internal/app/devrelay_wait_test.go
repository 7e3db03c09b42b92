package app

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/config"
)

func TestAwaitDevRelayWaitsLongOnlyForAStartingRelay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(*App)
		want    time.Duration
	}{
		"no relay":       {func(*App) {}, devRelayWait},
		"stuck starting": {func(a *App) { a.MarkDevRelayStarting("") }, devRelayStartTimeout},
		"start fails":    {func(a *App) { time.AfterFunc(9*time.Second, a.MarkDevRelayStarting("")) }, 9 * time.Second},
		"public relay":   {func(a *App) { a.MarkDevRelayStarting("https://relay.example") }, devRelayWait},
		"killed": {func(a *App) {
			a.MarkDevRelayStarting("")
			os.Rename(a.startMarker(), filepath.Join(a.DevRelayDir(), startMarkerPrefix+"2147483647"))
		}, devRelayWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			a := Unconfigured(Options{Process: config.Process{Getenv: func(string) (string, bool) { return dir, true }}}, UI{})
			c.prepare(a)
			start := time.Now()
			_, err := a.RelayURL(RelayDev, false)
			if waited := time.Since(start).Round(time.Second); waited != c.want || !errors.Is(err, fault.RelayUnavailable) {
				t.Errorf("%s: waited %s, want %s: %v", name, waited, c.want, err)
			}
		})
	}
}
