package web

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/sqlconn"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// largeMailbox returns a browser of an identity with about n messages, and the paths of its
// pages by name. Half of the messages are in one room, a quarter in one conversation and the
// rest in threads of two. One message waits for approval.
func largeMailbox(b *testing.B, n int) (*browser, map[string]string) {
	team := apptest.Team(b, "alice", "bob")
	alice, bob, ctx := team[0], team[1], b.Context()
	write(b, bob.Session, "team", "hello")
	alice.Receive()
	conn, err := sqlconn.Open(sqlconn.FileURI(filepath.Join(alice.Identity().Store.Dir(), "store.db")), func(err error) error { return err }, "journal_mode(WAL)")
	apptest.Must(b, err)
	apptest.Must(b, conn.Script(strings.ReplaceAll(mailboxtest.CopyPosts, "?1", fmt.Sprint(n/4))))
	conn.Close()
	apptest.Must(b, mailboxtest.Fill(ctx, alice.Endpoint().Store(), n/4, alice.Now()))
	apptest.Must(b, alice.Endpoint().Store().Update(ctx, func(tx *store.Tx) (err error) {
		for i := 0; err == nil && i < n/4; i++ {
			_, err = mailboxtest.Add(tx, mailboxtest.Text{Peer: bob.ACEID(), Text: "hello", At: alice.Now(), Outgoing: i%2 == 0})
		}
		return err
	}))
	for range pageSize { // the page of the room that is read
		write(b, bob.Session, "team", "hello")
	}
	alice.Receive()
	alice.Restart(holdAgents)
	write(b, agentOf(b, alice), "team", "held")
	in, err := rooms.Of(alice.Session).Find(ctx, "team")
	apptest.Must(b, err)
	return signedIn(b, alice, publicURL), map[string]string{
		"waiting": waitingPath, "conversations": conversationsPath, "activity": activityPath,
		"room": "/with/" + room.Address(in.ID), "contact": "/with/" + bob.ACEID(),
	}
}

// cost returns the CPU time of a page.
func (b *browser) cost(path string) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		apptest.Must(b.t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	start := used()
	if w := b.send(http.MethodGet, path, nil); w.Code != http.StatusOK {
		b.t.Fatalf("%s has status %d: %s", path, w.Code, w.Body)
	}
	return used() - start
}

// BenchmarkPages compares the median CPU time of each page with 100,000 messages with that with
// 1,000. Run it with -benchtime 40x.
func BenchmarkPages(b *testing.B) {
	small, smallPaths := largeMailbox(b, 1000)
	large, largePaths := largeMailbox(b, testsize.Bench(100_000, 1000))
	median := func(costs []time.Duration) float64 {
		slices.Sort(costs)
		return costs[len(costs)/2].Seconds() * 1000
	}
	// The room comes last, because reading it marks its posts as seen.
	for _, name := range []string{"waiting", "conversations", "activity", "contact", "room"} {
		b.Run(name, func(b *testing.B) {
			var few, many []time.Duration
			for b.Loop() {
				few, many = append(few, small.cost(smallPaths[name])), append(many, large.cost(largePaths[name]))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(many), "ms/page")
			b.ReportMetric(median(many)/median(few), "ratio")
		})
	}
}
