package calendar_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestQueuedTextArrivesOnAlternateDays(t *testing.T) {
	a, b := contacts(t)
	a.must("card", "set", "--reconnect")
	a.on(70)
	a.send(b, "back")
	a.on(72, b)
	a.on(74, a)
	a.on(76, b)
	a.on(78, a)
	a.on(80, b)
	b.has("back")
}

func TestExtraRunDoesNotWithdrawASealedPermit(t *testing.T) {
	a, b := contacts(t)
	a.on(100, a)
	a.on(105, b)
	a.on(108, b) // the descriptor of ann has expired
	a.on(110, a)
	a.on(115, b)
	a.send(b, "back")
	b.send(a, "welcome")
}

// TestTwoRunsEachResumeAContact checks sealedpermit.Rule after absences of up to 400 days.
func TestTwoRunsEachResumeAContact(t *testing.T) {
	testsize.Long(t)
	for seed := range uint64(*seeds * 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a, b := contacts(t)
			c := &calendar{world: a.world, Rand: rand.New(rand.NewPCG(seed, 51))}
			pull := func(p *person) {
				if p.keyEnds < c.now()+30*day {
					p.delegate()
					p.keyEnds = c.now() + 180*day
				}
				p.must("pull")
			}
			c.Ahead.Add(c.between(31*day, []int64{150, 400}[seed%2]*day))
			for turn, p := range []*person{a, b, a, b} {
				gap := []int64{c.between(2*hour, 6*day), 6*day - hour}[c.IntN(2)]
				extra := c.between(0, gap-hour) * c.Int64N(2)
				pull(p)
				if turn == 3 {
					break
				}
				if c.Ahead.Add(extra); extra > 0 {
					pull(p)
				}
				c.Ahead.Add(gap - extra)
			}
			a.checkClosed()
			b.checkClosed()
			a.send(b, "back")
			b.send(a, "welcome")
			a.must("pull")
			b.must("pull")
			a.has("welcome")
			b.has("back")
		})
	}
}

func TestLapsedContactResumesAsSoonAsTheNoticeSays(t *testing.T) {
	t.Parallel()
	for command, pause := range map[string]int64{"pull": hour, "maintain": 0} {
		t.Run(command, func(t *testing.T) {
			a, b := contacts(t)
			a.on(35)
			for _, p := range []*person{a, b, a, b} {
				p.must(command)
				a.Ahead.Add(pause)
			}
			a.wasTold("it resumes by itself as you both keep using ace", 1)
			a.send(b, "back")
			b.send(a, "welcome")
		})
	}
}
