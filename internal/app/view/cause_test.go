package view_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/view"
)

func TestAFailedStepHasTheNameOfItsCheck(t *testing.T) {
	for tty, want := range map[bool]string{false: "descriptor", true: "relay_entry"} {
		var page view.Page
		page.TTY = tty
		if topic, line := page.Topic("descriptor"), (view.UpkeepError{Step: "descriptor"}).Line(&page); topic != want || !strings.HasPrefix(line, "failed: "+want+":") {
			t.Errorf("with TTY %v, the topic is %q and the line %q", tty, topic, line)
		}
	}
}
