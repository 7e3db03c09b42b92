package cli

import (
	"strings"
	"sync"
)

// errorBuffer collects the standard error of a command that the demo runs. A relay
// or listener writes to it from several goroutines.
type errorBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *errorBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *errorBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
