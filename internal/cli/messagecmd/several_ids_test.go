package messagecmd

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// addStalledContact gives alice a contact whose relay does not respond to packets.
func addStalledContact(t *testing.T, p *clitest.Pair) (aceID string) {
	address := clitest.FreeAddress(t)
	pass, transport := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}), &http.Transport{}
	pass.Transport = transport
	var stalled atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !stalled.Load() || !strings.HasPrefix(r.URL.Path, "/v1/send") {
			pass.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice the disconnect
		<-r.Context().Done()
	}))
	t.Cleanup(func() { proxy.Close(); transport.CloseIdleConnections() })
	other := clitest.NewStage(t)
	other.Relay("--public-url", proxy.URL, "--listen", address)
	p.Env["ACE_ALLOW_LOOPBACK"], other.Env["ACE_ALLOW_LOOPBACK"] = "1", "1"
	other.Must("init", "--yes", "--relay", proxy.URL, "--handle", "carol", "--contact", "open", "--accept", "text")
	p.Must("--as", "alice", "connect", "@carol@"+proxy.Listener.Addr().String())
	other.Must("pull")
	p.Must("--as", "alice", "pull")
	stalled.Store(true)
	return other.Must("identity", "show", "--jq", ".ace_id")
}

// withStalledContact queues a message to an unresponsive relay and then one to bob. It runs a
// command on an unknown ID and those two, and returns its status and a word for each result.
func withStalledContact(t *testing.T, config, verb string) (status int, results string) {
	t.Parallel()
	p := clitest.NewPair(t)
	carol := addStalledContact(t, p)
	p.Env["ACE_CONFIG"] = p.Write("config.toml", config)
	queue := func(to string) string {
		return p.Must("--as", "alice", "send", to, "hello", "--no-attempt", "--jq", ".message_id")
	}
	first, second := queue(carol), queue(p.Bob)
	observer := clitest.NewStage(t)
	observer.Env = maps.Clone(p.Env)
	p.Timeout = clitest.TimeoutBehind(func() bool {
		return strings.Contains(observer.Try("--as", "alice", "outbox", "show", second, "--jq", ".state").Out, "relayed")
	})
	r := p.Try("--as", "alice", "outbox", verb, "00000000", first, second, "--timeout", "2s", "--json")
	var words []string
	for line := range strings.Lines(r.Out) {
		var result struct{ Target, State string }
		clitest.Must(t, json.Unmarshal([]byte(line), &result))
		words = append(words, result.Target+result.State)
	}
	return r.Status, strings.TrimSpace(strings.Join(words, " "))
}

func TestApproveOfSeveralIDsPassesAnUnresponsiveRelay(t *testing.T) {
	testsize.Long(t)
	status, results := withStalledContact(t, "[[policy.rules]]\ntype = \"ace:text:1\"\ndo = \"ask\"\n", "approve")
	if status == apperr.ExitOK || results != "00000000 queued relayed" {
		t.Errorf("status %d: %s", status, results)
	}
}

func TestRetryOfSeveralIDsPassesAnUnresponsiveRelay(t *testing.T) {
	status, results := withStalledContact(t, "", "retry")
	if status != apperr.ExitDeadline || results != "00000000 relayed" {
		t.Errorf("status %d: %s", status, results)
	}
}

func TestRetryOfSeveralIDsKeepsTheirOrder(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	var ids []string
	for _, to := range []string{"team", "team/bob", "team/eve", "team"} {
		ids = append(ids, p.Must("--as", "alice", "send", to, "hello", "--no-attempt", "--jq", ".message_id"))
	}
	ids = []string{ids[3], ids[2], ids[0], ids[1], ids[3]}
	got := p.Must(append([]string{"--as", "alice", "outbox", "retry", "--jq", `.message_id + " " + .state`}, ids...)...)
	if want := strings.Join(ids, " relayed\n") + " relayed"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
