package tuicmd

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// ptyProcess is a program on a pseudo-terminal that answers no queries.
type ptyProcess struct {
	testing.TB
	cmd     *exec.Cmd
	master  *os.File
	output  clitest.LockedBuffer
	written chan struct{} // capacity 1
	exited  chan struct{}
	mark    int // length of the output when keys were last typed
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// environment is that of a user's shell. CI is not set, because it would turn off
// the queries of the terminal libraries.
func environment(home string, more ...string) []string {
	return append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "XDG_RUNTIME_DIR=" + filepath.Join(home, "runtime"),
		"TERM=xterm-256color", "LANG=C.UTF-8",
	}, more...)
}

// descriptor is like File.Fd, but leaves the file non-blocking, so that closing it
// hangs the terminal up at once.
func descriptor(t testing.TB, f *os.File) (fd int) {
	raw, err := f.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(n uintptr) { fd = int(n) }))
	return fd
}

func startInPTY(t testing.TB, env []string, command ...string) *ptyProcess {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	must(t, unix.IoctlSetPointerInt(descriptor(t, master), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(descriptor(t, master), unix.TIOCGPTN)
	must(t, err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	defer slave.Close()

	p := &ptyProcess{TB: t, cmd: exec.Command(command[0], command[1:]...), master: master, written: make(chan struct{}, 1), exited: make(chan struct{})}
	p.resize(120, 30)
	p.cmd.Env, p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = env, slave, slave, slave
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, p.cmd.Start())
	go func() {
		defer close(p.exited)
		_, _ = io.Copy(p, master) // ends with EIO when the program exits
		_ = p.cmd.Wait()          // exits checks the status
	}()
	t.Cleanup(func() {
		p.kill()
		master.Close()
	})
	return p
}

// Write collects the program's output.
func (p *ptyProcess) Write(data []byte) (int, error) {
	n, err := p.output.Write(data)
	select {
	case p.written <- struct{}{}:
	default:
	}
	return n, err
}

func (p *ptyProcess) kill() {
	_ = p.cmd.Process.Kill() // fails if it has exited
	<-p.exited
}

func (p *ptyProcess) resize(columns, rows uint16) *ptyProcess {
	p.mark = len(p.output.String())
	must(p, unix.IoctlSetWinsize(descriptor(p, p.master), unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: rows}))
	return p
}

func (p *ptyProcess) press(keys string) *ptyProcess {
	p.Helper()
	p.mark = len(p.output.String())
	_, err := p.master.WriteString(keys)
	must(p, err)
	return p
}

var controlSequences = regexp.MustCompile(`\x1b\[[0-9;?]*[a-zA-Z]`)

// recent returns the text that was drawn since the last keys. The TUI redraws whole
// lines, so text within a line is never split.
func (p *ptyProcess) recent() string {
	return controlSequences.ReplaceAllString(p.output.String()[p.mark:], "")
}

// see waits until each text has been drawn since the last keys.
func (p *ptyProcess) see(texts ...string) *ptyProcess {
	p.Helper()
	timeout := time.After(2 * clitest.Timeout)
	for _, text := range texts {
		for !strings.Contains(p.recent(), text) {
			select {
			case <-p.written:
			case <-timeout:
				p.Fatalf("the terminal does not show %q:\n%s", text, p.recent())
			}
		}
	}
	return p
}

// seeRaw waits until the output since the last keys matches a pattern.
func (p *ptyProcess) seeRaw(pattern string) *ptyProcess {
	p.Helper()
	for timeout := time.After(2 * clitest.Timeout); !regexp.MustCompile(pattern).MatchString(p.output.String()[p.mark:]); {
		select {
		case <-p.written:
		case <-timeout:
			p.Fatalf("the output does not match %q:\n%q", pattern, p.output.String()[p.mark:])
		}
	}
	return p
}

// confirm answers a question that has been drawn with "y". A question ignores keys for its first
// 150 ms, so confirm lets that time pass. A repeated key could remove the result before it is drawn.
func (p *ptyProcess) confirm(result string) *ptyProcess {
	p.Helper()
	time.Sleep(200 * time.Millisecond)
	_, err := p.master.WriteString("y")
	must(p, err)
	return p.see(result)
}

func (p *ptyProcess) echoes() bool {
	state, err := unix.IoctlGetTermios(descriptor(p, p.master), unix.TCGETS)
	must(p, err)
	return state.Lflag&unix.ECHO != 0
}

// exits waits for exit status 0 and checks that the terminal is usable again.
func (p *ptyProcess) exits() {
	p.Helper()
	select {
	case <-p.exited:
	case <-time.After(clitest.Timeout):
		p.Fatalf("the program does not exit:\n%s", p.recent())
	}
	all := p.output.String()
	if status := p.cmd.ProcessState.ExitCode(); status != 0 {
		p.Fatalf("exit status %d:\n%s", status, p.recent())
	}
	if !p.echoes() || strings.Count(all, "\x1b[?1049h") != strings.Count(all, "\x1b[?1049l") {
		p.Fatal("the terminal is left in raw mode or on the alternate screen")
	}
}
