package calendar_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// date returns the local date of a day of the world.
func (p *person) date(n int64) string {
	return time.Unix(p.IO("").Now()-p.now()+n*day, 0).Format(time.DateOnly)
}

func TestWeeklyRunsLeaveOneEntryThatAges(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	eve := newWorld(t).team("ann", "eve")[1]
	for _, d := range []int64{8, 16, 22, 30} { // one run is in time
		eve.on(d, eve)
	}
	days := "from " + eve.date(0) + " to " + eve.date(30)
	for _, c := range []struct {
		day           int64
		entry, remark string
	}{
		{30, "You were away. Posts " + days + " may still come", "may still come"},
		{100, "posts " + days + " may be missing. Those since " + eve.date(10) + " may still come", "Those since"},
		{121, "posts " + days + " may be missing. Their authors no longer retry them", ""},
	} {
		for d := eve.now()/day + 6; d < c.day; d += 6 {
			eve.on(d, eve)
		}
		eve.on(c.day)
		timeline := eve.must("room", "read", "team", "--all")
		wantCount(t, "the timeline", timeline, c.entry, 1)
		wantCount(t, "the timeline", timeline, "You were away", 1)
		if remark := eve.run("room", "read", "team").Err; strings.Contains(remark, days) != (c.remark != "") || !strings.Contains(remark, c.remark) {
			t.Errorf("on day %d, the list of posts has the remark %q", c.day, remark)
		}
	}
}

func TestEveryPageNamesAllDaysFromWhichPostsMayCome(t *testing.T) {
	t.Parallel()
	eve := newWorld(t).team("ann", "eve")[1]
	for _, d := range []int64{10, 16, 22, 36, 40} {
		eve.on(d, eve)
	}
	eve.post("one", "two")
	both := "Posts from " + eve.date(0) + " to " + eve.date(10) + " and from " + eve.date(22) + " to " + eve.date(36) + " may still come"
	wantCount(t, "the remark on the list of posts", eve.run("room", "read", "team").Err, both, 1)
	wantCount(t, "the remark on the last entry", eve.run("room", "read", "team", "--all", "--limit", "1").Err, both, 1)
	wantCount(t, "the remark on the whole timeline", eve.run("room", "read", "team", "--all").Err, "may still come", 0)
	result := eve.toolResults(`{"name":"ace_inbox","arguments":{"action":"conversation","from":"team","query":"since:1d"}}`)[0]
	if !strings.Contains(result, both) {
		t.Errorf("the tool result is %s", result)
	}
}

func TestIdleDaysCauseNoWarningUntilTheLastOne(t *testing.T) {
	t.Parallel()
	eve := newWorld(t).team("ann", "eve")[1]
	eve.on(4)
	if got := eve.must("status", "--jq", ".warnings[]"); got != "" {
		t.Errorf("after four days: %s", got)
	}
	eve.Ahead.Store(6*day + 3600)
	wantCount(t, "the last day", eve.must("status", "--jq", ".warnings[]"), "your entry at the relay expires", 1)
	eve.must("pull")
	wantCount(t, "the status after a pull", eve.must("status", "--jq", ".warnings[]"), "your entry", 0)
}

func TestToolSearchListsSharedPosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ann := w.team("ann", "bob")[0]
	ann.post("minutes one", "minutes two")
	w.Ahead.Add(10)
	cy := &person{world: w, name: "cy"}
	cy.must("init", "--yes", "--name", "cy", "--relay", w.relay)
	cy.must("join", ann.must("room", "invite", "team", "--no-wait", "--jq", ".link"), "--no-wait")
	w.on(1, ann, cy, ann, cy)
	ann.must("room", "share", "team", "cy", "--last", "5", "--yes")
	w.on(1, cy)
	const search = `{"name":"ace_inbox","arguments":{"action":"search","query":"minutes"`
	results := cy.toolResults(search+`}}`, search+`,"limit":1}}`)
	for _, want := range []string{"minutes one", "minutes two", `"messages":[]`, "events[].shared"} {
		if !strings.Contains(results[0], want) || strings.Contains(results[0], "warning") {
			t.Errorf("want %s without a warning in %s", want, results[0])
		}
	}
	if !strings.Contains(results[1], "do not fit: 1;") {
		t.Errorf("the short page is %s", results[1])
	}
}

func TestFailedJoinIsReportedAfterAnyAbsence(t *testing.T) {
	t.Parallel()
	for name, accepted := range map[string]bool{"unanswered": false, "accepted without a roster": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			dan, ann := w.add("dan", false), w.team("ann", "bob")[0]
			dan.must("join", ann.must("room", "invite", "team", "--people", "1", "--no-wait", "--jq", ".link"), "--no-wait")
			if accepted {
				clitest.Must(t, dan.db.Update(t.Context(), func(tx *store.Tx) error {
					_, err := tx.ForFeature().Exec("UPDATE pairing SET state = 'paired'")
					return err
				}))
			}
			w.Ahead.Store(60 * day)
			dan.must("maintain")
			dan.on(60, dan, dan)
			dan.wasTold("Ask its owner for a new link", 1)
			dan.on(62, dan)
			clitest.Must(t, dan.db.View(t.Context(), func(tx *store.Tx) error {
				kept, err := tx.Pairings()
				if len(kept) > 0 {
					t.Errorf("the reported join is kept as %s", kept[0].State)
				}
				return err
			}))
		})
	}
}

func TestNewLinkBringsThePostsOfANewcomerWhoLeftBeforeTheAnswer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, away := range []int64{14, 33} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			ann, dan := w.team("ann", "bob")[0], w.add("dan", false)
			join := func() {
				dan.must("join", ann.must("room", "invite", "team", "--people", "1", "--no-wait", "--jq", ".link"), "--no-wait")
				ann.must("pull")
			}
			join()
			ann.post("welcome")
			for d := int64(6); d < away; d += 6 {
				ann.on(d, ann)
			}
			ann.on(away, dan)
			dan.wasTold("Ask its owner for a new link", 1)
			join()
			ann.on(away, dan, ann, dan, ann, dan)
			dan.has("welcome")
		})
	}
}
