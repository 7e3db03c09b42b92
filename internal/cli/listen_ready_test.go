package cli

import (
	"strings"
	"testing"
	"time"
)

// heldReady is an output that calls a function before it takes the line "ready".
type heldReady func()

func (hold heldReady) Write(line []byte) (int, error) {
	if strings.Contains(string(line), `"event":"ready"`) {
		hold()
	}
	return len(line), nil
}

// A handler could run, and take the listener down, before the first line was out.
func TestNoHandlerRunsBeforeReady(t *testing.T) {
	p := newPair(t)
	p.send("waiting")
	p.must("--as", "bob", "pull")
	o, said := p.io(""), &lockedBuffer{}
	early := "there was no such line"
	o.Err, o.Out = said, heldReady(func() {
		time.Sleep(500 * time.Millisecond) // for a handler that does not wait
		early = p.file("ran")
	})
	args := append([]string{"--as", "bob", "listen", "--json", "--once", "--exec"}, p.script("echo the handler ran >ran")...)
	if status := Run(t.Context(), args, o); status != exitOK || p.file("ran") == "" {
		t.Fatalf("not handled, status %d: %s", status, said)
	}
	if early != "" {
		t.Errorf("before the line \"ready\": %s", early)
	}
}
