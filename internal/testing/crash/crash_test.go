// Package crash kills the real program and checks the state that it leaves.
//
// TestCrash runs the relay on a real folder with concurrent senders, queue
// owners and listeners. It sends SIGKILL at a random instant or at a failpoint
// around a commit, restarts the relay on the same folder, and compares it with
// a model built from its responses:
//
//   - An accepted packet is served until it is acknowledged: byte for byte,
//     once, under one stream ID and in stream ID order. No entry ever appears
//     below one that was already served (07#send, 07#inbox).
//   - An entry does not come back after a successful acknowledgement.
//   - The nonce of an answered request stays spent (07#authentication).
//   - Confirmed registrations, unregistrations, blocks, documents, handles and
//     wake registrations persist (07#registration, 07#blocks,
//     07#descriptors-and-cards, 07#wake-hints).
//   - An unanswered request took effect completely or not at all.
//
// These checks use HTTP, as a client would. The test also inspects the files:
// the store of a killed relay passes verification, a deleted packet eventually
// disappears from every file, and the packet log is no larger than the queued
// packets require.
//
//	go test ./internal/testing/crash -run TestCrash -kills 10000 -timeout 0 -v
//
// A seed determines a round's plan: who does what, and where the relay dies. It
// does not determine how the processes interleave.
//
// Other tests kill the commands that change keys (identity_test.go) or send and
// receive messages, at each of their failpoints ("places" in the code).
// TestListenCut cuts a listener's stream at every byte offset. TestSoak
// combines the faults for two listeners and their relay. TestNodeSoak adds
// crashing handlers and a relay that injects faults.
package crash

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var (
	kills = flag.Int("kills", 0, "how often the relay is killed; 0 means 4, 24 in a full round and 60 nightly")
	seed  = flag.Uint64("seed", 0, "seed of the round; 0 takes one from the clock")
)

// killCount returns how often TestCrash kills the relay.
func killCount() int { return cmp.Or(*kills, testsize.Rounds(4, 12, 60)) }

func TestMain(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	testsize.MinParallel(4)
	failpoint.CheapKeys() // for the commands that run in this process
	flag.Parse()
	var err error
	if scratch, err = os.MkdirTemp("", "ace-crash-"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		os.RemoveAll(scratch)
		os.Exit(code)
	}))
}

// TestCrash kills the relay repeatedly and compares it with the model.
func TestCrash(t *testing.T) {
	s := *seed
	if s == 0 {
		s = uint64(time.Now().UnixNano()) | 1
	}
	r := newRound(t, s)
	t.Logf("seed %d", s)
	random := rand.New(rand.NewPCG(s, 0))
	began := time.Now()
	for n := 1; n <= killCount(); n++ {
		r.live(n, r.plan(random))
		if n%100 == 0 {
			t.Logf("%d kills, %d acknowledged sends, %s", n, r.count.sends.Load(), time.Since(began).Round(time.Second))
		}
		if r.failed(n) {
			return
		}
	}
	for i, end := range []plan{quiet(last()), last()} {
		r.live(killCount()+1+i, end)
		if r.failed(killCount() + 1 + i) {
			return
		}
	}
	r.checkPlaces()
	t.Log(r.summary(killCount(), time.Since(began)))
}
