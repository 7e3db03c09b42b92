package clitest

import (
	"testing"
	"time"
)

// Eventually polls until ok returns true, and fails the test after [Timeout].
func Eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !Poll(Timeout, ok) {
		t.Fatalf("timed out waiting for: %s", what)
	}
}

// Poll reports whether ok returns true within the timeout. The pauses grow, because many
// conditions run a command, which would otherwise keep a core busy during a long wait.
func Poll(timeout time.Duration, ok func() bool) bool {
	for start := time.Now(); !ok(); {
		waited := time.Since(start)
		if waited > timeout {
			return false
		}
		time.Sleep(min(10*time.Millisecond+waited/4, 250*time.Millisecond))
	}
	return true
}
