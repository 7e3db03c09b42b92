package messagecmd

import (
	"strings"
	"testing"
)

func TestStateAfterWaitIsTextWithAWarning(t *testing.T) {
	p := batchPair(t)
	p.Listen(nil)
	if r := sendInput(p, "", "bob", "--wait", "relayed"); !strings.HasPrefix(r.Out, "delivered ") || !strings.Contains(r.Err, "write --wait=relayed") {
		t.Errorf("%+v", r)
	}
}
