package room_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
)

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func (w *world) teamOf(size int) []*user {
	names := make([]string, size)
	for i := range names {
		names[i] = fmt.Sprint("user", i)
	}
	return w.team(names...)
}

// joinCost returns the CPU time of the relay and all members for one more member to join.
func (w *world) joinCost() time.Duration {
	newcomer := w.add("newcomer")
	w.now.Add(60) // refills the relay's rate limits
	start := cpuTime()
	newcomer.join(w.users[0].link(1))
	settle(w.users...)
	cost := cpuTime() - start
	statuses, err := newcomer.rooms().Statuses(w.t.Context(), newcomer.room())
	w.must(err)
	for _, u := range w.users[:len(w.users)-1] {
		if statuses[u.ACEID()].Connection != "connected" {
			w.t.Fatalf("the newcomer has not reached %s", u.name)
		}
	}
	return cost
}

// storeBytes returns the size of a compact copy of the user's store.
func (u *user) storeBytes() float64 {
	path := filepath.Join(u.t.TempDir(), "copy.db")
	u.must(u.Store().Snapshot(u.t.Context(), path, u.now.Load()))
	info, err := os.Stat(path)
	u.must(err)
	return float64(info.Size())
}

// idleRequests returns the number of requests in a pull that finds nothing.
func (u *user) idleRequests() int64 {
	before := u.requests.Load()
	u.pull()
	return u.requests.Load() - before
}

func TestARoomAddsNoRequestToAnIdlePull(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team, alone := w.team("ann", "bob", "cat"), w.add("alone")
	alone.pull()
	want := alone.idleRequests()
	for _, u := range team {
		if got := u.idleRequests(); got != want {
			t.Errorf("%s needs %d requests, and an identity without rooms %d", u.name, got, want)
		}
	}
}

// BenchmarkRoom compares a post to 50 members at one relay with the same text sent to 50 peers,
// and a join and the owner's store at 50 members with those at 5. Run it with -benchtime 20x.
// bench/rooms.sh also compiles this file with the tests of a release.
func BenchmarkRoom(b *testing.B) {
	small, large := newWorld(b, 1), newWorld(b, 1)
	small.teamOf(5)
	members := 50
	if testing.Short() {
		members = 6
	}
	author := large.teamOf(members)[0]
	joinCost := large.joinCost()
	joinRatio := float64(joinCost) / float64(small.joinCost())
	storeRatio := author.storeBytes() / small.users[0].storeBytes()
	idle := author.idleRequests()
	var posting, postingCPU, sending time.Duration
	var requests int64
	post := func() {
		before, start, cpu := author.requests.Load(), time.Now(), cpuTime()
		author.post("to the room")
		posting += time.Since(start)
		postingCPU += cpuTime() - cpu
		requests += author.requests.Load() - before
	}
	send := func() {
		start := time.Now()
		var messages []core.OutMessage
		for _, u := range large.users[1:] {
			messages = append(messages, core.OutMessage{To: u.ACEID(), Body: profile.TextBody("to each peer")})
		}
		large.must(author.send(b.Context(), messages))
		sending += time.Since(start)
	}
	for first, second := post, send; b.Loop(); first, second = second, first {
		large.now.Add(60)
		first()
		second()
	}
	b.ReportMetric(float64(requests)/float64(b.N), "requests/post")
	b.ReportMetric(float64(idle), "requests/idle-pull")
	b.ReportMetric(float64(posting)/float64(sending), "post/fan-out")
	b.ReportMetric(postingCPU.Seconds()*1000/float64(b.N), "cpu-ms/post")
	b.ReportMetric(joinCost.Seconds()*1000, "cpu-ms/join-at-50")
	b.ReportMetric(joinRatio, "join-at-50/join-at-5")
	b.ReportMetric(storeRatio, "store-at-50/store-at-5")
}
