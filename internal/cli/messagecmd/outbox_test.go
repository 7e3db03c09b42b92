package messagecmd

import (
	"strings"
	"testing"
)

// TestStates: the states that lists take and help names are those of the endpoint,
// each in help.
func TestStates(t *testing.T) {
	for _, state := range outgoingStates() {
		if !strings.Contains(outboxLong, "\n  "+state+" ") {
			t.Errorf("the help of ace outbox list lacks %s", state)
		}
	}
	if len(outgoingStates()) != 7 {
		t.Errorf("states %v", outgoingStates())
	}
}
