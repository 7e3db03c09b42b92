package roomcmd_test

import (
	"bytes"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/sqlconn"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// longRoom is the room team of ann and bob, in which ann has many posts stored.
type longRoom struct {
	*clitest.Stage
	b *testing.B
}

func (r longRoom) run(line string) string {
	var out, stderr bytes.Buffer
	o := r.IO("")
	o.Out, o.Err, o.OutTTY = &out, &stderr, strings.HasPrefix(line, "ann room read")
	if status := cli.Run(r.b.Context(), args(line), o); status != 0 {
		r.b.Fatalf("%s: status %d: %s", line, status, stderr.String())
	}
	return strings.TrimSpace(out.String())
}

func (r longRoom) must(err error) {
	r.b.Helper()
	if err != nil {
		r.b.Fatal(err)
	}
}

func newLongRoom(b *testing.B, posts int) longRoom {
	dir := b.TempDir()
	r := longRoom{&clitest.Stage{Dir: dir, Env: map[string]string{"HOME": dir, "XDG_RUNTIME_DIR": filepath.Join(dir, "runtime"), "ACE_ALLOW_LOOPBACK": "1"}}, b}
	front := httptest.NewUnstartedServer(nil)
	url := "http://" + front.Listener.Addr().String()
	relay, err := relaysvc.New(relaysvc.Config{Development: true, PublicURL: url, DBPath: filepath.Join(dir, "relay", "relay.db"), Clock: r.IO("").Now})
	r.must(err)
	front.Config.Handler = relay.Handler()
	front.Start()
	b.Cleanup(func() {
		front.Close()
		r.must(relay.Close())
	})
	link := r.run("ann room create team --yes --no-wait --invite 1 --relay " + url)
	for _, line := range []string{"bob join --yes --no-wait " + link, "ann pull", "bob pull", "bob send team hello", "ann pull"} {
		r.run(line)
	}
	stores, err := filepath.Glob(filepath.Join(dir, ".local/share/ace/identities/ann", "store.db"))
	if len(stores) != 1 {
		b.Fatalf("ann has the stores %q: %v", stores, err)
	}
	conn, err := sqlconn.Open(sqlconn.FileURI(stores[0]), func(err error) error { return err }, "journal_mode(WAL)")
	r.must(err)
	r.must(conn.Script(strings.ReplaceAll(mailboxtest.CopyPosts, "?1", fmt.Sprint(posts/2))))
	conn.Close()
	for range 50 { // the page that is read
		r.Ahead.Add(1)
		r.run("ann send team hello")
	}
	r.run("bob pull")
	r.run("ann pull")
	if unread := r.run("ann room list --jq .[0].unread"); unread != fmt.Sprint(posts/2+1) {
		b.Fatalf("%s of %d posts are unread", unread, posts)
	}
	return r
}

// cost returns the CPU time of a command, including that of the relay.
func (r longRoom) cost(line string) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		r.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	r.Ahead.Add(1) // refills the relay's rate limits
	start := used()
	r.run(line)
	return used() - start
}

// BenchmarkLongRoom compares the median CPU time of commands in a room of 100,000 posts with that
// in a room of 1,000. Run it with -benchtime 40x.
func BenchmarkLongRoom(b *testing.B) {
	short, long := newLongRoom(b, 1000), newLongRoom(b, testsize.Bench(100_000, 1000))
	for _, c := range []struct{ name, line string }{{"list", "ann room list"}, {"read", "ann room read team"}, {"send", "ann send team hello"}} {
		b.Run(c.name, func(b *testing.B) {
			short.b, long.b = b, b
			short.run(c.line)
			first := long.cost(c.line) // the first reading marks 50,000 posts as seen
			var x, y []time.Duration
			for b.Loop() {
				x, y = append(x, short.cost(c.line)), append(y, long.cost(c.line))
			}
			slices.Sort(x)
			slices.Sort(y)
			b.ReportMetric(first.Seconds()*1000, "cpu-ms/first")
			b.ReportMetric(y[len(y)/2].Seconds()*1000, "cpu-ms/op")
			b.ReportMetric(float64(y[len(y)/2])/float64(x[len(x)/2]), "long/short")
		})
	}
}
