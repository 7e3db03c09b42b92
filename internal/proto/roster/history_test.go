package roster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestGeneratedHistories runs a room through joins, removals, leaves, transfers, restores and key
// changes, while messages are lost, repeated and reordered. It prints a failure as a short script for
// TestScripts. ACE_TEST_SEED chooses the first seed, and ACE_TEST_HISTORIES how many histories run.
func TestGeneratedHistories(t *testing.T) {
	t.Parallel()
	first, _ := strconv.ParseUint(os.Getenv("ACE_TEST_SEED"), 10, 64)
	count, _ := strconv.ParseUint(os.Getenv("ACE_TEST_HISTORIES"), 10, 64)
	count = cmp.Or(count, testsize.Rounds[uint64](500, 10_000, 100_000))
	excused, failures := map[string]int{}, 0
	for seed := first; seed < first+count && failures < 10; seed++ {
		w, steps := generate(seed)
		if cause := w.finish(); w.failure == "" {
			excused[cause]++
			continue
		}
		failures++
		steps = shrink(steps, func(steps []step) bool { return play(steps).failure != "" })
		t.Errorf("seed %d: %s\n%s", seed, play(steps).failure, script(steps))
	}
	t.Logf("of %d histories, %d end in agreement; the others end in a warning: %v", count, excused[""], excused)
}

const stepsPerHistory = 30

// weights has how often each verb is chosen.
var weights = [len(verbs)]int{
	admits: 12, removes: 6, transfersTo: 8, pullsFrom: 8, losesFrom: 4, pulls: 18, pullsBackwards: 4, pullsAgain: 3, losesAll: 5,
	posts: 6, leaves: 6, backsUp: 7, restores: 7, changesKey: 2, vanishes: 1, waits: 1, settles: 2,
}

// generate runs a history while it chooses its steps, so that most of them have an effect.
func generate(seed uint64) (*world, []step) {
	w, random, steps := newWorld(), rand.New(rand.NewPCG(seed, 0)), make([]step, stepsPerHistory)
	for i := range steps {
		s := step{subject: random.IntN(people), object: random.IntN(people)}
		for n := random.IntN(100); n >= weights[s.verb]; s.verb++ {
			n -= weights[s.verb]
		}
		for range people {
			if n := &w.nodes[s.subject]; s.verb <= transfersTo && !n.owns() || s.verb == restores && n.backup == nil {
				s.subject = (s.subject + 1) % people
			}
		}
		steps[i] = s
		w.run(s)
	}
	return w, steps
}

func play(steps []step) *world {
	w := newWorld()
	for _, s := range steps {
		w.run(s)
	}
	w.finish()
	return w
}

// shrink leaves out steps, singly and in pairs, as long as the history still fails.
func shrink(steps []step, fails func([]step) bool) []step {
	for i := range steps {
		for j := i; j < len(steps); j++ {
			shorter := slices.Delete(slices.Clone(steps), j, j+1)
			if j > i {
				shorter = slices.Delete(shorter, i, i+1)
			}
			if fails(shorter) {
				return shrink(shorter, fails)
			}
		}
	}
	return steps
}

func script(steps []step) string {
	texts := make([]string, len(steps))
	for i, s := range steps {
		texts[i] = s.String()
	}
	return strings.Join(texts, "; ")
}

// checkNobodyReturns checks that a former member returns only by joining again. The exception is the
// list from which a term starts, which undoes what a restored owner has changed in an earlier one.
// A newcomer starts from the list of the identity that has admitted it.
func (w *world) checkNobodyReturns(n *node) {
	if n.outcome.Entered {
		n.seenGone = [people]seenGone{}
	}
	for _, m := range n.Members {
		switch seen := &n.seenGone[indexOf(m.ACEID)]; {
		case m.Gone && m.Joined > seen.joined:
			*seen = seenGone{m.Joined, n.Owner, n.RosterTerm}
		case m.Gone || m.Joined > seen.joined:
		case (seen.term < n.Term || seen.owner != n.Owner) && w.restorer() != "":
			*seen = seenGone{}
		default:
			w.fail("%s has returned for %s without joining again", m.ACEID, n.Self)
		}
	}
}

// restorer returns an identity that has restored a backup, or "".
func (w *world) restorer() string {
	for i := range w.nodes {
		if w.nodes[i].restored {
			return w.nodes[i].Self
		}
	}
	return ""
}

// finish lets the members exchange posts until they agree, at most four times. It returns the cause of
// a disagreement that is excused, or "".
func (w *world) finish() (cause string) {
	var failure string
	for range 4 {
		w.now += 60
		w.settle()
		for i := range w.nodes {
			if !w.nodes[i].absent {
				w.post(&w.nodes[i])
			}
		}
		w.settle()
		if cause, failure = w.checkAgreement(); cause == "" && failure == "" {
			break
		}
	}
	if failure != "" {
		w.fail("%s", failure)
	}
	return cause
}

// checkAgreement checks that a member agrees with each one that it lists, and warns of none with whom it
// agrees. A disagreement needs both a cause and a warning.
func (w *world) checkAgreement() (cause, failure string) {
	for i := range w.nodes {
		n := &w.nodes[i]
		for j := range w.nodes {
			other := &w.nodes[j]
			if n == other || n.absent || other.absent || n.Status != Joined || !n.Members.Has(other.Self) || other.Status == "" {
				continue
			}
			if other.Status == Joined && n.currentDigest() == other.currentDigest() {
				if n.warnsOf(other) {
					return "", fmt.Sprintf("%s warns of %s, although they agree", n.Self, other.Self)
				}
				continue
			}
			member, excuse := w.excuse(n, other)
			switch {
			case excuse == "":
				return "", fmt.Sprintf("%s has %q, but %s has %q", n.Self, n.view(), other.Self, other.view())
			case !n.warnsOf(other) && !other.warnsOf(n):
				return "", fmt.Sprintf("%s has %q and %s has %q, because %s %s, but neither is warned", n.Self, n.view(), other.Self, other.view(), member, excuse)
			}
			cause = excuse
		}
	}
	return cause, ""
}

func (n *node) warnsOf(other *node) bool {
	d := n.Doubt()
	return slices.Contains(d.Members, other.Self) || slices.Contains(d.Rejecters, other.Self)
}

// excuse returns why two identities may disagree, and the member that has caused it.
func (w *world) excuse(n, other *node) (member, cause string) {
	listed, _ := n.Members.Find(other.Self)
	own, _ := other.Members.Find(other.Self)
	mine, _ := n.Members.Find(n.Self)
	absent := slices.IndexFunc(w.nodes[:], func(n node) bool { return n.absent })
	awaitsAnswer := other.Status != Joined && listed.Joined > own.Joined
	inviter := slices.IndexFunc(w.nodes[:], func(n node) bool { return other.joins[n.id] != 0 && (n.absent || n.restored || n.Status != Joined) })
	switch {
	case n.voidBy != "" || other.voidBy != "":
		return cmp.Or(n.voidBy, other.voidBy), "has voided a proof that one of the two needed"
	case awaitsAnswer && inviter >= 0:
		return names[inviter], "has admitted a former member, and is gone or restored before its answer arrives"
	case awaitsAnswer && other.restored:
		return other.Self, "has joined again, and a restore has lost that join"
	case absent >= 0 && w.nodes[absent].endedBy(mine) != nil && !other.Members.Has(n.Self) && other.endedBy(mine) == nil:
		return names[absent], "never returns, and only it has the proof of a departure"
	case w.transferred && w.restorer() != "":
		return w.restorer(), "has restored a backup in a room that was transferred"
	}
	return "", ""
}
