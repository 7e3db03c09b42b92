package messagecmd

import (
	"strings"
	"testing"
)

// The help of ace outbox list explains every state that --state accepts.
func TestStates(t *testing.T) {
	t.Parallel()
	for _, state := range outgoingStates() {
		if !strings.Contains(outboxLong, "\n  "+state+" ") {
			t.Errorf("the help of ace outbox list lacks %s", state)
		}
	}
	if len(outgoingStates()) != 7 {
		t.Errorf("states %v", outgoingStates())
	}
}
