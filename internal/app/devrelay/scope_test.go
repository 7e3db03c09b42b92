package devrelay

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestScopeChoosesItsOwnRelay(t *testing.T) {
	dir := Dir(filepath.Join(t.TempDir(), "ace"))
	start := func(home, suite string) *httptest.Server {
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(server.Close)
		if _, err := dir.Announce(Relay{URL: server.URL, PID: os.Getpid(), Home: home, Suite: suite}); err != nil {
			t.Fatal(err)
		}
		return server
	}
	finds := func(home, suite, want string) {
		t.Helper()
		if got, err := (Scope{dir, home, suite}).Find(); got != want {
			t.Errorf("found %q, want %q: %v", got, want, err)
		}
	}
	follows := func(home, want string) {
		t.Helper()
		if got := (Scope{Dir: dir, Home: home}).Successor(); got != want {
			t.Errorf("an identity in %s follows to %q, want %q", home, got, want)
		}
	}

	first := start("/a", "first")
	finds("/a", "", first.URL)
	finds("/a", "ended", "")
	follows("/a", first.URL)
	follows("/b", "")

	second := start("/a", "second")
	finds("/a", "", "")
	follows("/a", "")

	a := start("/a", "")
	finds("/b", "", a.URL)
	follows("/b", a.URL)

	b := start("/b", "")
	finds("/a", "", a.URL)
	finds("/b", "", b.URL)
	finds("/b", "first", first.URL)
	finds("/b", "second", second.URL)

	b.Close() // like a killed relay whose PID is in use again
	for url, want := range map[string]bool{a.URL: true, b.URL: false} {
		if _, runs := dir.Running(url); runs != want {
			t.Errorf("%s runs: %v", url, runs)
		}
	}
}
