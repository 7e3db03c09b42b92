package view_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
)

func TestOnlyAFailedCopyReadsAsAFailure(t *testing.T) {
	t.Parallel()
	var m view.MissingCopies
	for i, state := range []string{core.StateExpired, core.StateDelivered, core.StateRelayed, core.StateQueued, core.StatePendingApproval} {
		m.Add(string(rune('a'+i)), state)
	}
	const want = "waiting for c, d (still in your outbox); needs your approval for e; no receipt from a (expired)"
	if m.String() != want || m.Len() != 4 {
		t.Errorf("got %d members: %s", m.Len(), m)
	}
}
