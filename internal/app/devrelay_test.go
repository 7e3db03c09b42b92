package app_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/devrelay"
)

// A development identity checks the health of a relay only if it could move there.
func TestHomeRelayChecksOnlyOtherDevRelays(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	env := map[string]string{"HOME": dir, "XDG_RUNTIME_DIR": dir}
	getenv := func(name string) (string, bool) { return env[name], env[name] != "" }
	a, err := app.New(app.Options{Home: filepath.Join(dir, "data"), Process: config.Process{Getenv: getenv}}, app.UI{})
	apptest.Must(t, err)
	var requests atomic.Int64
	relay := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer relay.Close()
	withdraw, err := a.DevRelays().Announce(devrelay.Relay{URL: relay.URL, PID: os.Getpid()})
	apptest.Must(t, err)
	defer withdraw()

	for stored, want := range map[string]int64{relay.URL: 0, "http://127.0.0.1:1": 1} {
		requests.Store(0)
		url, err := a.HomeRelay(&app.Identity{Settings: config.Settings{Dev: true, FollowDev: true, Relay: stored}})
		if err != nil || url != relay.URL || requests.Load() != want {
			t.Errorf("stored relay %s: got %s after %d requests: %v", stored, url, requests.Load(), err)
		}
	}
}
