package clitest

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// Stage is an isolated home folder in which commands run in the test process.
type Stage struct {
	T   *testing.T
	Dir string
	Env map[string]string
	// Ahead is by how many seconds the clock of all that runs here is ahead of the
	// system's.
	Ahead atomic.Int64
	// Skew is by how many seconds the clock of the commands is ahead of that of [Stage.Relay].
	Skew atomic.Int64
	// Timeout is the clock of --timeout, nil for that of the system.
	Timeout app.TimeoutFunc
}

// NewStage returns an empty stage in a temporary folder.
func NewStage(t *testing.T) *Stage {
	t.Helper()
	dir := t.TempDir()
	return &Stage{T: t, Dir: dir, Env: map[string]string{
		"HOME":              dir,
		"XDG_RUNTIME_DIR":   filepath.Join(dir, "runtime"),
		"SYSTEMD_UNIT_PATH": dir, // hides a relay that is installed on this machine
	}}
}

// IO returns what a command sees, with the given standard input.
func (s *Stage) IO(in string) command.IO {
	return command.IO{
		In: strings.NewReader(in), Out: io.Discard, Err: io.Discard,
		Getenv:   func(name string) (string, bool) { v, ok := s.Env[name]; return v, ok },
		Unsetenv: func(name string) { delete(s.Env, name) },
		Now:      func() int64 { return s.now() + s.Skew.Load() },

		WithTimeout: s.Timeout,
	}
}

func (s *Stage) now() int64 { return time.Now().Unix() + s.Ahead.Load() }

// Result is the exit status and output of a command.
type Result struct {
	Status   int
	Out, Err string
}

// Try runs a command.
func (s *Stage) Try(args ...string) Result {
	var out, stderr bytes.Buffer
	o := s.IO("")
	o.Out, o.Err = &out, &stderr
	status := Run(context.Background(), args, o)
	return Result{status, out.String(), stderr.String()}
}

// Must runs a command that has to succeed and returns what it prints.
func (s *Stage) Must(args ...string) string {
	s.T.Helper()
	r := s.Try(args...)
	if r.Status != apperr.ExitOK {
		s.T.Fatalf("ace %s: status %d: %s", strings.Join(args, " "), r.Status, r.Err)
	}
	return strings.TrimSpace(r.Out)
}

// Relay runs a development relay until the test ends and returns its ready
// line.
func (s *Stage) Relay(options ...string) string {
	s.T.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	first := make(firstWrite, 1)
	stderr := &LockedBuffer{} // the activity line and what is said are two goroutines'
	ended := make(chan int, 1)
	o := s.IO("")
	o.Out, o.Err, o.Now = first, stderr, s.now
	go func() {
		ended <- Run(ctx, append([]string{"relay", "serve", "--dev", "--data", filepath.Join(s.Dir, "relay")}, options...), o)
		close(ended)
	}()
	s.T.Cleanup(func() {
		cancel()
		<-ended
	})
	select {
	case line := <-first:
		return line
	case <-ended:
		s.T.Fatalf("the relay did not start: %s", stderr.String())
	case <-time.After(30 * time.Second):
		s.T.Fatal("the relay does not get ready")
	}
	return ""
}

// firstWrite is an output that passes on the first line and drops the others.
type firstWrite chan string

func (first firstWrite) Write(line []byte) (int, error) {
	select {
	case first <- strings.TrimSpace(string(line)):
	default:
	}
	return len(line), nil
}
