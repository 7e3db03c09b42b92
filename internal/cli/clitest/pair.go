package clitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// Pair is alice, who sends to bob, and a relay.
type Pair struct {
	*Stage
	Bob string // ACE ID
}

// NewPair starts a relay with the given flags and makes alice and bob contacts.
func NewPair(t *testing.T, relay ...string) *Pair {
	t.Helper()
	p := &Pair{Stage: NewStage(t)}
	p.Stage.Relay(relay...)
	p.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	p.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--handle", "bob", "--contact", "open", "--accept", "text")
	p.Bob = p.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "alice", "connect", p.Bob)
	p.Must("--as", "bob", "pull")
	p.Must("--as", "alice", "pull")
	return p
}

// Send sends texts to bob and returns the ID of the last one.
func (p *Pair) Send(texts ...string) (id string) {
	p.T.Helper()
	for _, text := range texts {
		id = p.Must("--as", "alice", "send", p.Bob, text, "--jq", ".message_id")
	}
	return id
}

// Unhandled reports on bob's unhandled messages.
func (p *Pair) Unhandled() string {
	p.T.Helper()
	return p.Must("--as", "bob", "inbox", "list", "--unhandled", "--jq", ".[] | .untrusted.body.message")
}

// Path is a file in the folder of the stage.
func (p *Pair) Path(name string) string { return filepath.Join(p.Dir, name) }

// File returns the content of a file in the stage, or "".
func (p *Pair) File(name string) string {
	text, _ := os.ReadFile(p.Path(name))
	return string(text)
}

// Eventually polls until ok returns true, and fails the test on timeout.
func (p *Pair) Eventually(what string, ok func() bool) {
	p.T.Helper()
	Eventually(p.T, what, ok)
}

// Script is a handler, run by the shell in the folder of the stage.
func (p *Pair) Script(text string) []string {
	MustWrite(p.T, p.Path("handle.sh"), "cd "+p.Dir+"\n"+text)
	return []string{"--", "sh", p.Path("handle.sh")}
}

// listening is ace listen of bob as a process of its own.
type listening struct {
	*Pair
	Cmd      *exec.Cmd
	Out, Log *LockedBuffer
	Status   chan int
}

// Listen starts bob's listener, in an environment with more, and waits for its
// first line.
func (p *Pair) Listen(env []string, args ...string) *listening {
	p.T.Helper()
	return p.Start(env, append([]string{"ace", "--as", "bob", "listen", "--json"}, args...)...)
}

func (p *Pair) Start(env []string, command ...string) *listening {
	p.T.Helper()
	l := p.Launch(env, command...)
	l.Prints(`"event":"ready"`)
	return l
}

func (p *Pair) Launch(env []string, command ...string) *listening {
	p.T.Helper()
	l := &listening{Pair: p, Cmd: exec.Command(command[0], command[1:]...), Out: &LockedBuffer{}, Log: &LockedBuffer{}, Status: make(chan int, 1)}
	l.Cmd.Env = append(append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"]), env...)
	l.Cmd.Stdout, l.Cmd.Stderr = l.Out, l.Log
	l.Cmd.WaitDelay = Timeout / 3
	Must(p.T, l.Cmd.Start())
	go func() {
		_ = l.Cmd.Wait() // the status tells
		l.Status <- l.Cmd.ProcessState.ExitCode()
		close(l.Status)
	}()
	p.T.Cleanup(func() {
		_ = l.Cmd.Process.Kill()
		<-l.Status // before its folder is removed
	})
	return l
}

func (l *listening) Prints(pattern string) {
	l.T.Helper()
	re := regexp.MustCompile(pattern)
	l.EventuallyLogs("it prints "+pattern, func() bool { return re.MatchString(l.Out.String()) })
}

func (l *listening) EventuallyLogs(what string, ok func() bool) {
	l.T.Helper()
	if !Poll(Timeout, ok) {
		l.T.Fatalf("not so: %s\n%s\n%s", what, l.Out, l.Log)
	}
}

func (l *listening) Signal(s os.Signal) {
	l.T.Helper()
	Must(l.T, l.Cmd.Process.Signal(s))
}

func (l *listening) Ends(want int) {
	l.T.Helper()
	select {
	case got := <-l.Status:
		if got != want {
			l.T.Fatalf("exit status %d, want %d\n%s\n%s", got, want, l.Out, l.Log)
		}
	case <-time.After(Timeout):
		l.T.Fatalf("it goes on\n%s\n%s", l.Out, l.Log)
	}
}
