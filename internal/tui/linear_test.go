package tui

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode"
)

// dialogue is linear mode on pipes.
type dialogue struct {
	*testing.T
	input   io.Writer
	written chan struct{}

	mu     sync.Mutex
	output []byte
	mark   int // length of the output when the last lines were typed
}

func (w *world) openLinear(t *testing.T, identity string) *dialogue {
	in, input := io.Pipe()
	d := &dialogue{T: t, input: input, written: make(chan struct{}, 1)}
	done := make(chan error, 1)
	go func() {
		done <- Run(w.ctx, w.newApp, Options{Identity: identity, Linear: true, In: in, Out: d, Getenv: func(name string) string { return w.env[name] }})
	}()
	t.Cleanup(func() {
		input.Close()
		check(<-done)
		if text := string(d.output); strings.ContainsFunc(text, func(r rune) bool {
			return r != '\n' && unicode.IsControl(r) || strings.ContainsRune("│─●✓✗→", r)
		}) {
			t.Errorf("the output has control characters or decoration:\n%q", text)
		}
	})
	return d
}

func (d *dialogue) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.output = append(d.output, p...)
	select {
	case d.written <- struct{}{}:
	default:
	}
	return len(p), nil
}

func (d *dialogue) recent() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return string(d.output[d.mark:])
}

func (d *dialogue) enter(lines ...string) *dialogue {
	d.mu.Lock()
	d.mark = len(d.output)
	d.mu.Unlock()
	must(io.WriteString(d.input, strings.Join(lines, "\r\n")+"\n"))
	return d
}

func (d *dialogue) hear(texts ...string) *dialogue {
	d.Helper()
	timeout := time.After(time.Minute)
	for _, text := range texts {
		for !strings.Contains(d.recent(), text) {
			select {
			case <-d.written:
			case <-timeout:
				d.Fatalf("the output lacks %q:\n%s", text, d.recent())
			}
		}
	}
	return d
}

func TestLinearAcceptReadReply(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	d := w.openLinear(t, "").hear("1. alice").enter("1").hear("Connection: live")
	bob.ask(alice, "It is Bob")
	d.hear("Waiting for you: Requests 1").enter("requests", "accept").hear("It is Bob", "Open a row first")
	d.enter("1", "accept", "").hear("safety words", "The agent of bob", "Type yes to accept").enter("accept", "yes").hear("Accepted", "No contact requests")
	bob.pull()
	bob.say(alice, "", "ping\x1b[2J\nCommand: quit")
	d.hear("Inbox 1").enter("inbox", "1").hear(`> ping\x1b[2J`, "\n> Command: quit")
	d.enter("r", "quit", "second line", ":send").hear("relayed")
	wantReceived(t, bob, `"quit\nsecond line"`)
	d.hear("delivered")
	bob.say(alice, "", "one more")
	if d.hear("> one more"); strings.Contains(d.recent(), "> ping") {
		t.Errorf("an old message was printed again:\n%s", d.recent())
	}
	d.enter("Q", "A poem", "", "", "").hear("Max price", "rfq")
	d.enter("back", "search second", "1", "archive", "undo").hear("Moved 1 message to the archive", "Moved 1 message back")
	d.enter("help", "nonsense").hear("compose:", `"nonsense" is not a command`)
}

func TestLinearNumbersSurviveArrivals(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice := w.join("alice")
	alice.add(notes(0, 12, "")...)
	d := w.openLinear(t, "alice").hear("10. ", "more for the next rows")
	_, first, _ := strings.Cut(d.recent(), "\n1. ")
	first, _, _ = strings.Cut(first, "\n")
	text := first[strings.LastIndex(first, ", ")+2:]
	alice.add(notes(12, 13, "")...)
	d.hear("Inbox 13").enter("more").hear("11. ", "note-000")
	d.enter("1").hear("> " + text + "\n").enter("99").hear("No row has that number")
}

func TestLinearFirstRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	d := w.openLinear(t, "").hear("Welcome to ace", "ace init")
	w.join("alice")
	d.enter("").hear("Identity: alice")
}
