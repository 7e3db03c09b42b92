package calendar_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// backlog is a room in which posts of ann have waited for eve for more than a week.
type backlog struct {
	*clitest.Stage
	b        *testing.B
	posts    int
	requests atomic.Int64
}

func newBacklog(b *testing.B, posts int) *backlog {
	dir := b.TempDir()
	r := &backlog{Stage: &clitest.Stage{Dir: dir, Env: map[string]string{"HOME": dir, "XDG_RUNTIME_DIR": filepath.Join(dir, "runtime"), "ACE_ALLOW_LOOPBACK": "1"}}, b: b, posts: posts}
	front := httptest.NewUnstartedServer(nil)
	url := "http://" + front.Listener.Addr().String()
	relay, err := relaysvc.New(relaysvc.Config{Development: true, PublicURL: url, DBPath: filepath.Join(dir, "relay", "relay.db"), Clock: r.IO("").Now})
	if err != nil {
		b.Fatal(err)
	}
	handler := relay.Handler()
	front.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.requests.Add(1)
		handler.ServeHTTP(w, request)
	})
	front.Start()
	b.Cleanup(func() {
		front.Close()
		relay.Close()
	})
	link := r.run("ann room create team --yes --no-wait --invite 1 --relay "+url, "")
	for _, line := range []string{"eve join --yes --no-wait " + link, "ann pull", "eve pull", "ann pull"} {
		r.run(line, "")
	}
	r.Ahead.Store(8 * day)
	r.run("ann pull", "")
	r.run("ann send --batch - --timeout 10m", strings.Repeat(`{"to":"team","text":"hello"}`+"\n", posts))
	r.Ahead.Store(16 * day)
	r.run("ann pull", "")
	return r
}

// run runs a command line that starts with the name of an identity.
func (r *backlog) run(line, input string) string {
	var out, stderr strings.Builder
	o := r.IO(input)
	o.Out, o.Err = &out, &stderr
	if status := cli.Run(r.b.Context(), strings.Fields("--as "+line), o); status != 0 {
		r.b.Fatalf("%s: status %d: %s", line, status, &stderr)
	}
	return strings.TrimSpace(out.String())
}

// catchUp lets eve return, and has both pull in turns until every post is confirmed.
func (r *backlog) catchUp() (turns int) {
	for ; r.run("ann status --offline --jq .outbox_pending", "") != "0"; turns++ {
		if turns == 20 {
			r.b.Fatalf("%d posts have not arrived after %d turns", r.posts, turns)
		}
		r.run("eve pull", "")
		r.run("ann pull", "")
	}
	if got := r.run("eve room list --jq .[0].unread", ""); got != fmt.Sprint(r.posts) {
		r.b.Fatalf("eve has %s of %d posts", got, r.posts)
	}
	return turns
}

// cpuSeconds returns the processor time that f takes in this process, which includes the relay.
func cpuSeconds(f func()) float64 {
	used := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for invalid arguments
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	f()
	return (used() - before).Seconds()
}

// BenchmarkAbsentMember reports the ratios in docs/performance.md. Run it with -benchtime 1x.
func BenchmarkAbsentMember(b *testing.B) {
	for b.Loop() {
		few, some, many := newBacklog(b, testsize.Bench(20, 2)), newBacklog(b, testsize.Bench(200, 3)), newBacklog(b, testsize.Bench(2000, 4))
		var sendFew, sendMany float64
		for range testsize.Bench(20, 1) {
			sendFew += cpuSeconds(func() { few.run("ann send team hello", "") })
			sendMany += cpuSeconds(func() { many.run("ann send team hello", "") })
			many.posts++
		}
		var turns int
		catchUpSome, catchUpMany := cpuSeconds(func() { some.catchUp() }), cpuSeconds(func() { turns = many.catchUp() })
		some.requests.Store(0)
		some.run("ann pull", "")
		b.ReportMetric(sendMany/sendFew, "send-ratio")
		b.ReportMetric(catchUpMany/catchUpSome, "catch-up-ratio")
		b.ReportMetric(catchUpMany, "catch-up-cpu-s")
		b.ReportMetric(float64(turns), "turns")
		b.ReportMetric(float64(some.requests.Load()), "requests/idle-pull")
	}
}
