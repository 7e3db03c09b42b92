package compat_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestRelayStore(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) { checkRelay(r, r.unpack(t)) })
}

func TestRelayBackup(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		check(t, os.RemoveAll(s.path("relay")))
		s.run("relay", "restore", s.path("relay.backup"), "--yes", "--confirm", "relay")
		checkRelay(r, s)
	})
}

// checkRelay compares the relay's lists with the recording and then delivers
// the queued packet, which also needs the prekey in Bob's recorded store.
func checkRelay(r release, s *sandbox) {
	s.run("relay", "verify")
	s.t.Run("lists", func(t *testing.T) {
		served := &sandbox{t: t, dir: s.dir, now: s.now, env: s.env}
		served.startRelay()
		served.replay(r.read(t, "relay.txtar"), "")
	})
	s.now += 600 // a restored relay refuses requests that could predate the restore
	if got, want := s.pull("bob"), []string{"Waiting at the relay"}; !slices.Equal(got, want) {
		s.t.Errorf("bob received %q, want %q", got, want)
	}
	s.pull("alice")
	s.expect("delivered", "--as", "alice", "outbox", "list", "--jq", ".[2].state")
}

// startRelay serves the relay store on a free port until the test ends.
func (s *sandbox) startRelay(flags ...string) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if _, stderr, status := s.try(append([]string{"relay", "serve", "--dev"}, flags...)...); status != 0 {
			s.t.Errorf("ace relay serve: exit status %d\n%s", status, stderr)
		}
	}()
	s.t.Cleanup(func() { <-done })
	s.run("wait", "relay", "--relay", "dev")
}

// openRelay opens the relay store for use without a socket. Signed descriptors
// name the port of the recording, which may belong to another program now.
func (s *sandbox) openRelay() (relay *relaysvc.Server, url string) {
	url = strings.TrimSpace(s.run("identity", "show", "bob", "--jq", ".relay"))
	relay, err := relaysvc.New(relaysvc.Config{
		PublicURL: url, Development: true, DBPath: s.path("relay/relay.db"),
		Clock: s.clock, WakeGateways: []string{"https://wake.example"},
	})
	check(s.t, err)
	return relay, url
}

// handlerTransport passes every request directly to a handler.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	request, response := httptest.NewRequest(r.Method, r.URL.String(), r.Body), httptest.NewRecorder()
	request.Header, request.ContentLength = r.Header, r.ContentLength
	h.ServeHTTP(response, request)
	return response.Result(), nil
}

// pull receives an identity's queue and returns the texts of its messages.
func (s *sandbox) pull(name string) (texts []string) {
	relay, url := s.openRelay()
	defer relay.Close()
	endpoint := s.openEndpoint(name, url, relay.Handler(), profile.OfficialByID("ace:commerce:1"))
	defer endpoint.Close()
	_, err := endpoint.Pull(s.t.Context(), 0, func(e core.Event) {
		if e.Message != nil {
			texts = append(texts, profile.TextOf(e.Message.Body))
		}
	})
	check(s.t, err)
	return texts
}

// TestRoutes sends each route an unsigned, empty request. A removed route
// returns 404 instead of the listed status.
func TestRoutes(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		relay, url := s.openRelay()
		defer relay.Close()
		bob := strings.TrimSpace(s.run("identity", "show", "bob", "--jq", ".ace_id"))
		for _, line := range lines(readFile(t, filepath.Join(dataDir, "routes.txt"))) {
			var method, path string
			var want int
			_, err := fmt.Sscan(strings.ReplaceAll(line, "{id}", bob), &method, &path, &want)
			check(t, err)
			request, response := httptest.NewRequest(method, url+path, nil), httptest.NewRecorder()
			request.RemoteAddr = "127.0.0.1:1"
			relay.Handler().ServeHTTP(response, request)
			if response.Code != want {
				t.Errorf("%s %s: status %d, want %d", method, path, response.Code, want)
			}
		}
	})
}

// TestFindColumns needs a new card, because a card is valid only at the relay
// address that it names.
func TestFindColumns(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	s.startRelay()
	s.run("init", "--yes", "--relay", "dev", "--handle", "alice", "--contact", "open", "--listed")
	s.run("card", "set", "--tag", "design", "--description", "Buys logos")
	want := s.run("identity", "show", "--jq", `[.ace_id, .handle, "open", "design", "Buys logos"] | @tsv`)
	if got := s.run("find", "--tag", "design"); len(rows(want)) != 1 || !extends(got, want) {
		t.Errorf("ace find printed %q, want %q", got, want)
	}
}
