package command

import (
	"os"
	"syscall"
	"testing"
	"time"
)

// TestSignalsAtOnce covers timeout(1), which signals its child and then its group:
// these are not two wishes.
func TestSignalsAtOnce(t *testing.T) {
	signals := make(chan os.Signal, 3)
	signals <- syscall.SIGTERM
	signals <- syscall.SIGTERM
	signals <- syscall.SIGINT
	passed := time.Duration(0)
	got := secondSignal(signals, func() time.Duration {
		passed += SignalDebounce * 2 / 5
		return passed
	})
	if got != syscall.SIGINT || len(signals) != 0 {
		t.Errorf("the second signal is %v, %d are left", got, len(signals))
	}
}
