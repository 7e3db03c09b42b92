package devrelay

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestAwaitWaitsLongOnlyForAStartingRelay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(Dir)
		want    time.Duration
	}{
		"no relay":       {func(Dir) {}, LaunchWait},
		"stuck starting": {func(dir Dir) { dir.MarkStarting("") }, startTimeout},
		"start fails":    {func(dir Dir) { time.AfterFunc(9*time.Second, dir.MarkStarting("")) }, 9 * time.Second},
		"public relay":   {func(dir Dir) { dir.MarkStarting("https://relay.example") }, LaunchWait},
		"killed": {func(dir Dir) {
			dir.MarkStarting("")
			os.Rename(dir.startMarker(), filepath.Join(string(dir), startMarkerPrefix+"2147483647"))
		}, LaunchWait},
	} {
		bubble.Test(t, func(t *testing.T) {
			dir := Dir(filepath.Join(t.TempDir(), "ace"))
			c.prepare(dir)
			start := time.Now()
			_, err := Scope{Dir: dir}.Await(LaunchWait)
			if waited := time.Since(start).Round(time.Second); waited != c.want || !errors.Is(err, fault.RelayUnavailable) {
				t.Errorf("%s: waited %s, want %s: %v", name, waited, c.want, err)
			}
		})
	}
}
