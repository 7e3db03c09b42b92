package journey

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// swarm chooses the actions of one journey and their weights. It turns off about half of the
// features, because common actions would otherwise keep rare states away.
func swarm(random *rand.Rand) (actions []*action) {
	for i, feature := range features() {
		if i > 0 && random.IntN(2) == 0 {
			continue
		}
		factor := 1 << random.IntN(3)
		if i == 0 {
			factor = 2
		}
		for _, a := range feature {
			actions = append(actions, slices.Repeat([]*action{a}, factor*a.weight)...)
		}
	}
	return actions
}

// outcome is what a journey has done and found.
type outcome struct {
	steps      []step
	violations []violation
	excused    []excused
}

// generate runs the journey of a seed. A step depends on the outputs of the steps before it.
func (s *site) generate(t *testing.T, seed uint64, length int) outcome {
	w, random := s.open(t), rand.New(rand.NewPCG(seed, 0))
	defer w.close()

	var steps []step
	actions := swarm(random)
	for len(steps) < length {
		a := actions[random.IntN(len(actions))]
		for range 12 { // few arguments are possible for some actions
			if next := w.randomStep(random, a); w.do(next) {
				steps = append(steps, next)
				break
			}
		}
	}
	w.finish()
	return outcome{steps, w.violations, w.excused}
}

func (w *world) randomStep(random *rand.Rand, a *action) step {
	s := step{a, map[string]string{}}
	for _, name := range placeholder.FindAllString(a.line, -1) {
		switch values := fixedValues[name]; name {
		case "{new}":
			s.args[name] = fmt.Sprint("word", 101+len(w.messages))
		case "{word}":
			s.args[name] = fmt.Sprint("word", 101+random.IntN(max(1, len(w.messages))))
		default:
			s.args[name] = values[random.IntN(len(values))]
		}
	}
	return s
}

// replay runs those of the steps that are possible.
func (s *site) replay(t *testing.T, steps []step) outcome {
	w := s.open(t)
	defer w.close()

	var done []step
	for _, next := range steps {
		if w.do(next) {
			done = append(done, next)
		}
	}
	w.finish()
	return outcome{done, w.violations, w.excused}
}

// shrink removes steps as long as a violation of the same kind remains, in at most budget replays.
// The order of goroutines differs between replays, so it repeats the last pass until that removes nothing.
func shrink(replay func([]step) outcome, steps []step, v violation, budget int) ([]step, violation) {
	for size, removed := (len(steps)+1)/2, true; budget > 0 && (removed || size > 0); size /= 2 {
		size, removed = max(size, 1), false
		for end := len(steps); end > 0 && budget > 0; end -= size {
			budget--
			start := max(0, end-size)
			got := replay(slices.Concat(steps[:start], steps[end:]))
			if i := slices.IndexFunc(got.violations, func(found violation) bool { return found.kind() == v.kind() }); i >= 0 {
				steps, v, removed = got.steps, got.violations[i], true
				end = min(end, len(steps)+size)
			}
		}
	}
	return steps, v
}

func TestShrinkingKeepsOnlyTheStepsOfAViolation(t *testing.T) {
	all := allActions()[:36]
	needed, fault := []*action{all[3], all[4], all[29]}, violation{promise: "arrival", rule: "needs three steps"}
	var steps []step
	for _, a := range all {
		steps = append(steps, step{action: a})
	}
	replays := 0
	replay := func(steps []step) outcome {
		replays++
		for _, a := range needed {
			if !slices.ContainsFunc(steps, func(s step) bool { return s.action == a }) {
				return outcome{steps: steps, violations: []violation{{promise: "arrival", rule: "is of another kind"}}}
			}
		}
		return outcome{steps: steps, violations: []violation{fault}}
	}
	if short, v := shrink(replay, steps, fault, 150); len(short) != len(needed) || v != fault {
		t.Errorf("%v after %d replays of:\n%s", v, replays, formatSteps(short))
	}
	replays = 0
	if shrink(replay, steps, fault, 5); replays != 5 {
		t.Errorf("%d replays with a budget of 5", replays)
	}
}
