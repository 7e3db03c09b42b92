package crash

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// die runs a command and reports whether it was killed.
type die func(h *home, args ...string) (killed bool)

// killAtEachFailpoint runs scenario repeatedly. It kills each command that scenario passes to d
// at the ioFailpoints, with the passStride, and returns the number of kills.
func killAtEachFailpoint(t *testing.T, scenario func(n int, d die)) (kills int) {
	t.Helper()
	n := 0
	for at := 0; ; at++ {
		// A quick round alternates between the failpoints from command to command.
		for _, name := range testsize.Pick([]string{ioFailpoints[at%len(ioFailpoints)]}, ioFailpoints) {
			for pass := 1 + at%passStride(); pass <= lastPass(); pass += passStride() {
				n++
				calls, killed, what := 0, false, ""
				scenario(n, func(h *home, args ...string) bool {
					calls++
					if calls-1 != at {
						h.must(args...)
						return false
					}
					what = fmt.Sprint(args)
					_, killed = h.run(fmt.Sprintf("ACE_FAILPOINT=%s:%d", name, pass), args...)
					return killed
				})
				if t.Failed() {
					t.Fatalf("command %d %s, killed at %s, pass %d", at, what, name, pass)
				}
				if calls <= at {
					return kills
				}
				if !killed {
					break
				}
				kills++
			}
		}
	}
}

// pull runs "ace pull" through d, and again if it was killed.
func (h *home) pull(d die) {
	if d(h, "pull") {
		h.must("pull")
	}
}

// texts counts the inbox messages by text.
func (h *home) texts() map[string]int {
	h.t.Helper()
	got := map[string]int{}
	for _, text := range lines(h.t, h.must("inbox", "list", "--jq", "[.[].untrusted.body.message]")) {
		got[text]++
	}
	return got
}

// expectOnce fails unless each text is in the inbox exactly once.
func (h *home) expectOnce(texts ...string) {
	h.t.Helper()
	got := h.texts()
	for _, text := range texts {
		if got[text] != 1 {
			h.t.Errorf("%q is %d times in the inbox", text, got[text])
		}
	}
}

// expectSettled fails unless every Outbox entry is delivered and the quarantine
// is empty.
func (h *home) expectSettled() {
	h.t.Helper()
	if got := h.must("outbox", "list", "--jq", `map(select(.state != "delivered") | .message_id + " " + .state)`); got != "[]" {
		h.t.Errorf("not delivered: %s", got)
	}
	if got := h.must("quarantine", "list", "--jq", "length"); got != "0" {
		h.t.Errorf("%s packets are in quarantine", got)
	}
}

// expectAdmitted fails unless there is one contact, with permits both ways.
func (h *home) expectAdmitted() {
	h.t.Helper()
	const both = `.[] | select(.held_permit_expires_at != null and .issued_permit_expires_at != null) | .state`
	if got := h.must("contact", "list", "--jq", both); got != "admitted" {
		h.t.Errorf("the contact is %q", got)
	}
}

// TestListenKilled kills a listener at each failpoint from its start to the
// acknowledgement of a stream entry (06#receive-pipeline, steps 1 to 11). After
// the next pull, the message is in the inbox once and its receipt is sent.
func TestListenKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	alice, bob := acquainted(t, p)
	id := bob.aceID()
	kills, streams, n := 0, 0, 0
	for _, name := range []string{failpoint.Saved, failpoint.Requested} {
		for pass := 1; ; pass++ {
			n++
			armed := *bob
			armed.env = append(bob.env[:len(bob.env):len(bob.env)], fmt.Sprintf("ACE_FAILPOINT=%s:%d", name, pass))
			l := armed.listen(nil, "--once", "--no-maintain")
			l.waitUp()
			text := fmt.Sprint("text ", n)
			alice.must("send", id, text)
			select {
			case <-l.dead:
			case <-time.After(3 * waitLimit):
				t.Fatalf("%s:%d: the listener goes on: %+v", name, pass, l.seen(""))
			}
			status := l.state.Sys().(syscall.WaitStatus)
			killed := status.Signaled()
			if killed {
				kills++
				if len(l.seen("ready")) > 0 {
					streams++
				}
				bob.must("pull")
			} else if l.state.ExitCode() != 0 {
				t.Fatalf("%s:%d: %s", name, pass, l.stderr)
			}
			alice.must("pull")
			bob.expectOnce(text)
			alice.expectSettled()
			if t.Failed() {
				t.Fatalf("killed at %s, pass %d", name, pass)
			}
			if !killed {
				break
			}
		}
	}
	t.Logf("%d of them at the stream", streams)
	if streams < 3 { // after the commit, the receipt and the acknowledgement
		t.Errorf("%d kills came while there was a stream", streams)
	}
	enough(t, kills, 4) // those three, and the request for the stream
}

// waitUp waits until the listener is ready or has exited.
func (l *listener) waitUp() {
	for {
		l.mu.Lock()
		more := l.more
		l.mu.Unlock()
		if len(l.seen("ready")) > 0 {
			return
		}
		select {
		case <-more:
		case <-l.dead:
			return
		}
	}
}

// peerPair is two homes and their relay, and a clock that the test sets.
type peerPair struct {
	t          *testing.T
	p          place
	alice, bob *home
	ahead      int
	end        func() // stops the relay
}

func newPeerPair(t *testing.T) *peerPair {
	t.Helper()
	w := &peerPair{t: t, p: newPlace(t, program(t))}
	w.end = w.p.serve(t)
	t.Cleanup(func() { w.end() })
	w.alice, w.bob = acquainted(t, w.p)
	return w
}

// later advances the clock until Outbox claims have expired and a pin may be
// refreshed again.
func (w *peerPair) later() {
	w.t.Helper()
	w.end()
	w.ahead += 130
	clock := fmt.Sprint("ACE_FAILPOINT_CLOCK=", w.ahead)
	w.alice.env, w.bob.env = append(w.alice.env, clock), append(w.bob.env, clock)
	w.end = w.p.serve(w.t, clock)
}

// retry retries alice's messages through d. If that is killed, it advances the
// clock and retries again.
func (w *peerPair) retry(d die) {
	if d(w.alice, "outbox", "retry", "--all") {
		w.later()
		w.alice.must("outbox", "retry", "--all")
	}
}

// TestRecoveryKilled covers restoring a contact after the receiver lost its
// state (05#admission-recovery), and retrying a message that was encrypted to a
// lost prekey (06#outbox-sender). It kills the attempt that carries the
// recovery data, the pull that restores the contact, the pull that rejects with
// unknown_prekey, and the pull that receives that receipt.
func TestRecoveryKilled(t *testing.T) {
	t.Parallel()
	w := newPeerPair(t)
	alice, bob := w.alice, w.bob
	id := bob.aceID()
	kills := killAtEachFailpoint(t, func(n int, d die) {
		first, second := fmt.Sprint("first ", n), fmt.Sprint("second ", n)
		alice.must("maintain") // otherwise a send could find upkeep due and fetch the receipts
		alice.must("send", id, first)
		bob.loseState()
		w.later()
		bob.must("maintain")
		bob.must("pull") // drops the packet that it cannot decrypt
		w.retry(d)
		bob.pull(d)
		bob.expectAdmitted()
		alice.must("send", id, second) // encrypted to a lost prekey
		bob.pull(d)
		if got := alice.must("outbox", "list", "--jq", `map(select(.state == "relayed")) | length`); got != "2" {
			t.Errorf("%s messages wait for their receipt", got)
		}
		if d(alice, "pull") { // it retries at once after unknown_prekey
			w.later() // the claim of the killed attempt expires
			alice.must("pull")
		}
		alice.must("outbox", "retry", "--all")
		bob.must("pull")
		alice.must("pull")
		bob.expectOnce(first, second)
		alice.expectSettled()
	})
	enough(t, kills, 12/passStride())
}

// TestNewKeyKilled kills the commands that follow a new signing key: the upkeep
// that sends a fresh permit, the pull that refreshes the pin and replies, and
// the pull that receives the reply (06#receive-pipeline step 3,
// 05#delivery-permits). Afterwards messages must arrive in both directions.
func TestNewKeyKilled(t *testing.T) {
	t.Parallel()
	w := newPeerPair(t)
	alice, bob := w.alice, w.bob
	to, from := bob.aceID(), alice.aceID()
	kills := killAtEachFailpoint(t, func(n int, d die) {
		there, back := fmt.Sprint("there ", n), fmt.Sprint("back ", n)
		alice.must("identity", "delegate", "--no-publish") // leaves the permit to upkeep
		alice.must("publish")
		w.later()
		if d(alice, "maintain") {
			alice.must("maintain")
		}
		if d(bob, "pull") {
			w.later() // the killed pull may have used up the pin refresh
			bob.must("pull")
		}
		alice.pull(d)
		alice.must("send", to, there)
		bob.must("send", from, back)
		bob.must("pull")
		alice.must("pull")
		bob.must("pull")
		for _, h := range []*home{alice, bob} {
			h.expectAdmitted()
			h.expectSettled()
		}
		bob.expectOnce(there)
		alice.expectOnce(back)
	})
	enough(t, kills, 14/passStride())
}

// loseState deletes the store, and leaves keys and settings.
func (h *home) loseState() {
	h.t.Helper()
	files, err := filepath.Glob(filepath.Join(h.dir, ".local/share/ace/identities/default/*.db*"))
	if err != nil || len(files) == 0 {
		h.t.Fatalf("no store: %v", err)
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			h.t.Fatal(err)
		}
	}
}
