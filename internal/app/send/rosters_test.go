package send_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAPostFollowsTheRosterThatWaitsAtTheRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	where, _, err := ann.Rooms().Find(t.Context(), "team")
	apptest.Must(t, err)
	_, err = ann.Rooms().Remove(t.Context(), where.ID, eve.ACEID())
	apptest.Must(t, err)
	if post := sendTo(t, bob, text("team", "not for eve")); len(post.Copies) != 1 || post.Copies[0].To != ann.ACEID() {
		t.Errorf("the copies are %+v", post.Copies)
	}
}
