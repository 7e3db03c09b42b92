package delivery

import (
	"testing"

	"github.com/ace-toolkit/ace/core/internal/filepart"
)

// On a slow line a receipt is sent in the background. The answer file_incomplete must
// remain a step of the transfer, or the owner would see a rejected packet.
func TestSlowReceiptKeepsATransferStepHidden(t *testing.T) {
	t.Parallel()
	step := Result{Outcome: Rejected, Code: filepart.Incomplete, Transfer: true}
	if got := step.withReceipt(&job{}, errPending).afterReceipt(); got != step {
		t.Errorf("got %+v, want %+v", got, step)
	}
}
