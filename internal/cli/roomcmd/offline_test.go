package roomcmd_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// newTeamWithOutage returns the room team of ann and bob, and a switch that makes their relay fail.
func newTeamWithOutage(t *testing.T) (team, *atomic.Bool) {
	return newTeamWithFault(t, func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) })
}

// newTeamWithFault is newTeamWithOutage with a switch that makes faulty serve the requests.
func newTeamWithFault(t *testing.T, faulty func(w http.ResponseWriter, r *http.Request, relay http.Handler)) (team, *atomic.Bool) {
	t.Parallel()
	s, down := team{Stage: clitest.NewStage(t)}, new(atomic.Bool)
	s.Env["ACE_ALLOW_LOOPBACK"] = "1"
	front := httptest.NewUnstartedServer(nil)
	url := "http://" + front.Listener.Addr().String()
	relay, err := relaysvc.New(relaysvc.Config{
		Development: true, PublicURL: url, DBPath: filepath.Join(s.Dir, "relay", "relay.db"),
		Clock: func() int64 { return time.Now().Unix() + s.Ahead.Load() },
	})
	clitest.Must(t, err)
	front.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			faulty(w, r, relay.Handler())
			return
		}
		relay.Handler().ServeHTTP(w, r)
	})
	front.Start()
	t.Cleanup(func() {
		front.Close()
		clitest.Must(t, relay.Close())
	})
	link := s.run("ann room create team --yes --no-wait --invite 1 --relay " + url)
	for _, line := range []string{"bob join --yes --no-wait " + link, "ann pull", "bob pull", "ann pull"} {
		s.run(line)
	}
	return s, down
}

func TestReadingSendsAPostThatWaitsAndWarnsOfMissingPosts(t *testing.T) {
	s, down := newTeamWithOutage(t)
	down.Store(true)
	s.run("bob send team late")
	if r := s.Try(args("ann room read team")...); r.Status != 0 || !strings.Contains(r.Err, "new posts may be missing") || strings.Contains(r.Err, "members") {
		t.Errorf("without a relay: %+v", r)
	}
	down.Store(false)
	s.Ahead.Add(3600)
	s.run("ann send team prompt")
	s.run("bob room read team")
	for _, name := range []string{"ann", "bob"} {
		s.prints("late prompt", name+" room read team --jq .[].untrusted.body.message")
	}
}

func TestRoomCommandsKeepAMemberReachable(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, verb := range []string{"read", "show"} {
		t.Run(verb, func(t *testing.T) {
			s, _ := newTeamWithOutage(t)
			for range 8 { // longer than a descriptor and a permit last
				s.Ahead.Add(5 * 86400)
				s.run("bob room " + verb + " team")
				s.run("ann pull")
			}
			s.run("ann send team hello")
			s.prints("hello", "bob room read team --jq .[].untrusted.body.message")
		})
	}
}

func TestReadingDoesNotWaitForASilentRelay(t *testing.T) {
	s, silent := newTeamWithFault(t, func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice the disconnect
		<-r.Context().Done()
	})
	s.run("bob send team waiting --no-attempt")
	silent.Store(true)
	if r := s.Try(args("bob room read team --timeout 1s")...); r.Status != 0 || !strings.Contains(r.Out, "waiting") || !strings.Contains(r.Err, " pull") {
		t.Errorf("want the stored post and the advice to pull: %+v", r)
	}
	s.prints("0", "bob outbox list --jq .[].attempts") // an attempt counts if the command waits for it to fail
}

// The kernel's counters show the progress of a request, so this test needs real time.
func TestReadingWaitsForASlowLine(t *testing.T) {
	testsize.Long(t)
	var used atomic.Bool
	s, slow := newTeamWithFault(t, func(w http.ResponseWriter, r *http.Request, relay http.Handler) {
		if r.URL.Path != "/v1/inbox" || used.Swap(true) {
			relay.ServeHTTP(w, r)
			return
		}
		page := httptest.NewRecorder()
		relay.ServeHTTP(page, r)
		maps.Copy(w.Header(), page.Header())
		tick := time.Tick(100 * time.Millisecond)
		for part := range slices.Chunk(page.Body.Bytes(), page.Body.Len()/120) {
			<-tick
			_, _ = w.Write(part)
			w.(http.Flusher).Flush()
		}
	})
	s.run("ann send team " + strings.Repeat("x", 60000))
	slow.Store(true)
	s.prints("1", "bob room read team --jq length")
	if !used.Load() {
		t.Error("the post did not cross the slow line")
	}
}

func TestReadingDownloadsAPostedFile(t *testing.T) {
	s, _ := newTeamWithOutage(t)
	s.run("ann send team --file " + s.Write("report", strings.Repeat("x", 1<<20)))
	s.prints("report", "bob room read team --jq .[].untrusted.body.name")
}

func TestUnfinishedDownloadDoesNotPreventUpkeep(t *testing.T) {
	var downloading atomic.Bool
	s, stalled := newTeamWithFault(t, func(w http.ResponseWriter, r *http.Request, relay http.Handler) {
		if !strings.Contains(r.URL.Path, "upload") {
			relay.ServeHTTP(w, r)
			return
		}
		downloading.Store(true)
		<-r.Context().Done()
	})
	s.run("ann send team --file " + s.Write("report", strings.Repeat("x", 1<<20)))
	s.Ahead.Add(3 * 86400)
	stalled.Store(true)
	s.Timeout = clitest.TimeoutBehind(downloading.Load)
	if r := s.Try(args("bob room list --timeout 1s")...); r.Status != 0 || !strings.Contains(r.Err, "a file may be missing") || strings.Contains(r.Err, "overdue") {
		t.Errorf("want only a warning about the file: %+v", r)
	}
}

func TestInterruptedFetchIsNoWarning(t *testing.T) {
	ctx, interrupt := context.WithCancelCause(t.Context())
	defer interrupt(nil)
	s, on := newTeamWithFault(t, func(http.ResponseWriter, *http.Request, http.Handler) {
		interrupt(command.SignalError(os.Interrupt))
		panic(http.ErrAbortHandler)
	})
	s.Ahead.Add(3 * 86400)
	on.Store(true)
	o, log := s.IO(""), new(clitest.LockedBuffer)
	o.Out, o.Err = io.Discard, log
	cli.Run(ctx, args("bob room show team"), o)
	if text := log.String(); !strings.Contains(text, "interrupted") || strings.Contains(text, "overdue") || strings.Contains(text, "fetching") {
		t.Errorf("want only the interruption:\n%s", text)
	}
}

func TestReadingWarnsOfAListenerThatDoesNotReceive(t *testing.T) {
	s, down := newTeamWithOutage(t)
	down.Store(true)
	var listener sync.WaitGroup
	t.Cleanup(listener.Wait)
	o := s.IO("")
	o.Out, o.Err = io.Discard, io.Discard
	listener.Go(func() { cli.Run(t.Context(), args("bob listen --forever"), o) })
	clitest.Eventually(t, "the listener has failed to connect", func() bool {
		r := s.Try(args("bob status --offline")...)
		return strings.Contains(r.Out+r.Err, "is not receiving")
	})
	s.says(0, "is not receiving", "bob room read team")
}

func TestWithdrawalIsNotReportedWhileItsReceiptMayWait(t *testing.T) {
	s, down := newTeamWithOutage(t)
	s.run("ann room withdraw " + s.run("ann send team secret --jq .post_id"))
	s.run("ann room remove team bob --yes")
	s.Ahead.Add(5 * 86400)
	s.run("bob pull")
	s.Ahead.Add(3 * 86400)
	for _, outage := range []bool{true, false} {
		down.Store(outage)
		if kinds := s.run("ann room read team --all --jq .[].kind"); !strings.Contains(kinds, "withdrawn") || strings.Contains(kinds, "unconfirmed") {
			t.Errorf("the timeline has %q", kinds)
		}
	}
}

func TestReadingAfterUnpublishingAdvisesToPublish(t *testing.T) {
	s, _ := newTeamWithOutage(t)
	s.run("bob unpublish --yes")
	s.Ahead.Add(3 * 86400)
	if r := s.Try(args("bob room read team")...); r.Status != 0 || !strings.Contains(r.Err, "ace --as bob publish") || strings.Count(r.Err, "warning") != 1 {
		t.Errorf("want only the advice to publish: %+v", r)
	}
	s.run("bob publish")
	if r := s.Try(args("bob room read team")...); r.Status != 0 || strings.Contains(r.Err, "warning") {
		t.Errorf("after following the advice: %+v", r)
	}
}
