package crash

import (
	"fmt"
	"testing"
)

// TestPairingKilled kills each command of a pairing between two empty homes at its writes and
// requests, with the passStride. A killed pair or join is repeated. A killed pull is not, because
// the later ones must finish the pairing and close the card.
func TestPairingKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	const steps = 4
	kills := 0
	for at := range steps {
		for _, place := range ioFailpoints {
			for pass := 1 + at%passStride(); pass <= lastPass(); pass += passStride() {
				if !pairKilledAt(t, p, at, fmt.Sprintf("ACE_FAILPOINT=%s:%d", place, pass)) {
					break
				}
				if kills++; t.Failed() {
					t.Fatalf("step %d, killed at %s, pass %d", at, place, pass)
				}
			}
			t.Logf("step %d, %s: %d kills so far", at, place, kills)
		}
	}
	enough(t, kills, 8)
}

func pairKilledAt(t *testing.T, p place, at int, env string) (killed bool) {
	ann, bob := newHome(t, p), newHome(t, p)
	run := func(step int, who *home, args ...string) (out string) {
		if step != at {
			return who.must(args...)
		}
		if out, killed = who.run(env, args...); killed && args[0] != "pull" {
			return who.must(args...)
		}
		return out
	}
	link := run(0, ann, "pair", "bob", "--relay", "dev", "--yes", "--no-wait")
	run(1, bob, "join", link, "--petname", "ann", "--yes", "--no-wait")
	run(2, ann, "pull")
	run(3, bob, "pull")
	if at >= 2 {
		ann.must("pull")
		bob.must("pull")
	}
	for name, c := range map[string][2]*home{"bob": {ann, bob}, "ann": {bob, ann}} {
		if got := c[0].must("send", name, "hello", "--jq", ".state"); got != "relayed" {
			t.Errorf("the message to %s is %s", name, got)
		}
		if got := c[0].must("pair", "--list", "--jq", `map(.state) | join(" ")`); got != "paired" {
			t.Errorf("the pairings with %s are %q", name, got)
		}
	}
	if got := bob.must("lookup", "ann", "--jq", ".card.contact"); got != "closed" {
		t.Errorf("the inviter's card is %s", got)
	}
	return killed
}
