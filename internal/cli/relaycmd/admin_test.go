package relaycmd

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// atSocket serves an admin socket in place of a relay and returns its path.
func atSocket(t *testing.T, status http.HandlerFunc) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ace-status-") // a short path
	clitest.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "admin.sock")
	ln, err := net.Listen("unix", path)
	clitest.Must(t, err)
	server := &http.Server{Handler: status}
	go server.Serve(ln)
	t.Cleanup(func() { server.Close() })
	return path
}

// TestStatusOfARelayThatHangs: a process that takes connections and no more is
// told from none at all.
func TestStatusOfARelayThatHangs(t *testing.T) {
	s := clitest.NewStage(t)
	socket := atSocket(t, func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() })
	r := s.Try("relay", "status", "--admin-socket", socket, "--timeout", "100ms", "--json")
	if r.Status != apperr.ExitTransient || !strings.Contains(r.Err, "does not answer") || !strings.Contains(r.Err, `"hint":"check the relay`) {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
}

// TestStatusOfAStoreThatFails: what is known is printed, and the status tells.
func TestStatusOfAStoreThatFails(t *testing.T) {
	s := clitest.NewStage(t)
	for store, want := range map[string]int{relayadmin.StoreOK: apperr.ExitOK, "the store does not answer": apperr.ExitStorage} {
		socket := atSocket(t, func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(relayadmin.Status{PID: 7, Store: store})
		})
		r := s.Try("relay", "status", "--admin-socket", socket, "--json")
		if r.Status != want || !strings.Contains(r.Out, `"pid":7,`) || strings.Contains(r.Err, store) != (want != apperr.ExitOK) {
			t.Errorf("%s: status %d: %s%s", store, r.Status, r.Out, r.Err)
		}
	}
}

// TestOneOfEach prints what there is one of.
func TestOneOfEach(t *testing.T) {
	a := command.NewInvocation(clitest.NewStage(t).IO(""))
	one := relayadmin.Report{Entries: 1, Bytes: 1, Problems: []string{"it"}}
	for _, r := range []view.Result{
		relayBackup{Report: one, Size: 1}, storeReport(one),
		relayIdentity{Entries: 1, Bytes: 1, StoredBytes: 1, Quota: &relayadmin.Quota{Entries: 1, Bytes: 1}},
		benchSendResult{BodyBytes: 1},
	} {
		var out bytes.Buffer
		a.IO.Out = &out
		clitest.Must(t, a.Print(r))
		if plural := regexp.MustCompile(`\b1 [a-z]+s\b`).FindString(out.String()); plural != "" || !strings.Contains(out.String(), "1 byte") {
			t.Errorf("%T: %q in %s", r, plural, out.String())
		}
	}
	if err := checkIntact(one, "it", ""); !strings.HasSuffix(err.Error(), ": 1 problem") {
		t.Error(err)
	}
}
