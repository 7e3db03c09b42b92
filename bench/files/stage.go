package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// usage is what a process that has exited used.
type usage struct {
	cpu  time.Duration
	peak int64 // bytes of memory
}

// stage is a relay, the sender alice, and her contact bob with a listener. After the
// first failure its methods do nothing, and close returns the error.
type stage struct {
	ctx           context.Context
	ace, dir, bob string
	stops         []func()
	used          map[string]usage // by role; the background processes appear after close
	err           error
}

// newStage sets the stage up. If front is not nil, all connections to the relay pass through it.
func newStage(ctx context.Context, ace string, front *proxy) *stage {
	s := &stage{ctx: ctx, used: map[string]usage{}}
	if s.ace, s.err = filepath.Abs(ace); s.err == nil {
		s.dir, s.err = os.MkdirTemp("", "ace-files-")
	}
	serve := []string{"relay", "serve", "--dev", "--data", s.path("relay")}
	if front != nil {
		serve = append(serve, s.startProxy(front)...)
	}
	s.start("relay", serve...)
	s.addIdentity("alice")
	s.bob = s.addContact("bob")
	return s
}

func (s *stage) addIdentity(name string) (aceID string) {
	s.run("", "init", "--yes", "--name", name, "--relay", "dev", "--contact", "open", "--accept", "text")
	return s.run("", "--as", name, "identity", "show", "--jq", ".ace_id")
}

// addContact gives alice a contact with a listener.
func (s *stage) addContact(name string) (aceID string) {
	aceID = s.addIdentity(name)
	s.start("listen", "--as", name, "listen", "--json")
	s.run("", "--as", "alice", "send", aceID, "hello", "--connect", "--wait", "--timeout", "5m")
	return aceID
}

func (s *stage) close() error {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
	removeErr := os.RemoveAll(s.dir)
	return cmp.Or(s.err, removeErr)
}

func (s *stage) path(name string) string { return filepath.Join(s.dir, name) }

// send returns the arguments that send to bob and wait for his receipt.
func (s *stage) send(args ...string) []string {
	return append([]string{"--as", "alice", "send", s.bob, "--wait", "--timeout", "5m"}, args...)
}

func (s *stage) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, s.ace, args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + s.dir, "XDG_RUNTIME_DIR=" + s.dir}, &bytes.Buffer{}
	return cmd
}

// record notes the error and the usage of a process that has exited.
func (s *stage) record(role string, cmd *exec.Cmd, err error) {
	if err != nil {
		s.err = cmp.Or(s.err, fmt.Errorf("%s: %w: %s", cmd, err, cmd.Stderr))
		return
	}
	state := cmd.ProcessState
	peak := int64(state.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS != "darwin" {
		peak *= 1024
	}
	s.used[role] = usage{state.UserTime() + state.SystemTime(), peak}
}

func (s *stage) run(role string, args ...string) string {
	if s.err != nil {
		return ""
	}
	cmd := s.command(args...)
	out, err := cmd.Output()
	s.record(role, cmd, err)
	return strings.TrimSpace(string(out))
}

// start runs ace in the background and waits for its first line of output.
func (s *stage) start(role string, args ...string) {
	if s.err != nil {
		return
	}
	cmd := s.command(args...)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if s.err = err; err != nil {
		return
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		waitErr := cmd.Wait()
		s.record(role, cmd, cmp.Or(waitErr, err))
		return
	}
	go io.Copy(io.Discard, out) // Wait closes the pipe
	s.stops = append(s.stops, func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait() // the signal sets the exit status
		s.record(role, cmd, nil)
	})
}

// write creates a file with what fill writes, and returns its path.
func (s *stage) write(name string, fill func(io.Writer) error) string {
	if s.err != nil {
		return ""
	}
	f, err := os.Create(s.path(name))
	if s.err = err; err == nil {
		if err = fill(f); err == nil {
			err = f.Sync()
		}
		closeErr := f.Close()
		s.err = cmp.Or(err, closeErr)
	}
	return s.path(name)
}

func random() io.Reader { return rand.NewChaCha8([32]byte{}) }

func (s *stage) randomFile(size int64) string {
	return s.write("source", func(w io.Writer) error {
		_, err := io.CopyN(w, random(), size)
		return err
	})
}

// transfer sends a file and saves it.
func (s *stage) transfer(mebibytes int64) time.Duration {
	source := s.randomFile(mebibytes << 20)
	start := time.Now()
	id := s.run("send", s.send("--file", source, "--jq", ".message_id")...)
	s.run("save", "--as", "bob", "file", "save", id, "-o", s.path("saved"))
	return time.Since(start)
}
