package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// stage is a relay and the contacts alice and bob, all run by one binary. After the
// first failure its methods do nothing, and close returns the error.
type stage struct {
	ctx      context.Context
	ace, dir string
	stops    []func()
	err      error
}

func newStage(ctx context.Context, ace string) *stage {
	return newStageWith(ctx, ace, func(s *stage) { s.start("relay", "serve", "--dev", "--data", filepath.Join(s.dir, "relay")) })
}

func newStageWith(ctx context.Context, ace string, startRelay func(*stage)) *stage {
	s := &stage{ctx: ctx}
	if s.ace, s.err = filepath.Abs(ace); s.err == nil {
		s.dir, s.err = os.MkdirTemp("", "ace-pipeline-")
	}
	startRelay(s)
	for _, name := range []string{"alice", "bob"} {
		s.run("init", "--yes", "--name", name, "--relay", "dev", "--contact", "open", "--accept", "text")
	}
	bob := s.run("--as", "bob", "identity", "show", "--jq", ".ace_id").out
	s.run("--as", "alice", "connect", bob)
	s.run("--as", "bob", "pull")
	s.run("--as", "alice", "pull")
	s.run("--as", "alice", "contact", "name", bob, "bob")
	return s
}

func (s *stage) close() error {
	for i := len(s.stops) - 1; i >= 0; i-- {
		s.stops[i]()
	}
	removeErr := os.RemoveAll(s.dir)
	return cmp.Or(s.err, removeErr)
}

// closeOther closes the other side of a comparison, and fails s if that side has failed.
func (s *stage) closeOther(other *stage) {
	err := other.close()
	s.err = cmp.Or(s.err, err)
}

func (s *stage) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, program, args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "XDG_RUNTIME_DIR=" + s.dir,
		// The batches are never received, so the relay must hold all of them.
		"ACE_RELAY_LIMITS_QUEUE_ENTRIES=100000", "ACE_RELAY_LIMITS_SENDER_ENTRIES=100000",
		"ACE_RELAY_LIMITS_QUEUE_BYTES=1GiB", "ACE_RELAY_LIMITS_SENDER_BYTES=1GiB",
	}
	return cmd
}

// start runs ace in the background and waits for its first line of output.
func (s *stage) start(args ...string) (stop func()) {
	if s.err != nil {
		return func() {}
	}
	var stderr bytes.Buffer
	cmd := s.command(s.ace, args...)
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	s.err = err
	if err != nil {
		return func() {}
	}
	_, err = bufio.NewReader(out).ReadString('\n')
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		io.Copy(io.Discard, out)
	}()
	stop = sync.OnceFunc(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		<-drained
		cmd.Wait()
	})
	s.stops = append(s.stops, stop)
	if err != nil {
		stop()
		s.err = fmt.Errorf("ace %s: %s", strings.Join(args, " "), &stderr)
	}
	return stop
}

// finished describes a process that has exited.
type finished struct {
	out        string
	took, cpu  time.Duration
	peakMemory int64 // bytes
}

func (s *stage) run(args ...string) finished { return s.execute(s.command(s.ace, args...)) }

func (s *stage) execute(cmd *exec.Cmd) finished {
	if s.err != nil {
		return finished{}
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	start := time.Now()
	out, err := cmd.Output()
	took := time.Since(start)
	if err != nil {
		s.err = fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
		return finished{}
	}
	state := cmd.ProcessState
	peak := int64(state.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS != "darwin" {
		peak *= 1024
	}
	return finished{strings.TrimSpace(string(out)), took, state.UserTime() + state.SystemTime(), peak}
}

// expect fails the stage unless out contains word n times, so that work left undone
// cannot count as speed.
func (s *stage) expect(out, word string, n int) {
	if got := strings.Count(out, word); got != n && s.err == nil {
		s.err = fmt.Errorf("%s: %d messages are %s, want %d", s.ace, got, word, n)
	}
}

// loop sends n messages from a shell loop.
func (s *stage) loop(n int, flags string) finished {
	script := fmt.Sprintf(`i=0; while [ $i -lt %d ]; do "$0" --as alice send bob "message $i" %s; i=$((i+1)); done`, n, flags)
	return s.execute(s.command("sh", "-ec", script, s.ace))
}

// batch sends n messages with ace send --batch.
func (s *stage) batch(n int, flags ...string) finished {
	var lines bytes.Buffer
	for i := range n {
		fmt.Fprintf(&lines, `{"to":"bob","text":"message %d"}`+"\n", i)
	}
	cmd := s.command(s.ace, append([]string{"--as", "alice", "send", "--batch", "-"}, flags...)...)
	cmd.Stdin = &lines
	return s.execute(cmd)
}
