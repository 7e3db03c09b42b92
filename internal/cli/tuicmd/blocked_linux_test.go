package tuicmd

import (
	"database/sql"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// pauseOutput makes the program's writes block, as flow control does.
func (p *ptyProcess) pauseOutput() {
	number, err := unix.IoctlGetInt(descriptor(p, p.master), unix.TIOCGPTN)
	must(p, err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(p, err)
	defer slave.Close()
	must(p, unix.IoctlSetInt(descriptor(p, slave), unix.TCXONC, unix.TCOOFF))
}

func TestBlockedTerminalStopsNeitherReceivingNorSIGTERM(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for flag, ready := range map[string]string{"--linear=false": "● live", "--linear": "linear mode"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			s := clitest.NewPair(t)
			p := startInPTY(t, environment(s.Dir), "ace", "--as", "bob", "tui", flag).see(ready)
			p.pauseOutput()
			if flag == "--linear" {
				p.press("help\n")
			} else {
				s.Must("--as", "alice", "send", s.Bob, "hello", "--wait")
			}
			must(t, p.cmd.Process.Signal(syscall.SIGTERM))
			select {
			case <-p.exited:
			case <-time.After(clitest.Timeout):
				t.Fatal("the TUI does not exit")
			}
			if status := p.cmd.ProcessState.ExitCode(); status != 0 || !p.echoes() {
				t.Errorf("exit status %d, echo restored: %t", status, p.echoes())
			}
		})
	}
}

// Before it stops, the TUI waits for a write to the store. It must not take the terminal
// back meanwhile.
func TestSlowSuspendLeavesTheTerminalToTheShell(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	env := environment(s.Dir, "PS1=shell> ", "HISTFILE=/dev/null")
	p := startInPTY(t, env, "bash", "--norc", "--noprofile", "-i").see("shell>")
	p.press("ace --as bob tui\r").see("hello", "● live").press("r").see("ctrl+s send")

	db, err := sql.Open("sqlite", s.Path(".local/share/ace/identities/bob/store.db")+"?_txlock=immediate&_pragma=busy_timeout(30000)")
	must(t, err)
	defer db.Close()
	tx, err := db.Begin()
	must(t, err)
	p.press("\x1b[200~draft\x1b[201~").see("draft").press(ctrlZ).see("Stopped", "shell>")
	must(t, tx.Rollback())
	if all := p.output.String(); strings.Count(all, "\x1b[?1049h") != strings.Count(all, "\x1b[?1049l") {
		t.Error("the TUI stopped on the alternate screen")
	}
	p.press("fg\r").see("draft saved").press(ctrlC).see("shell>")
}

func TestSuspendReleasesTheReceiveRole(t *testing.T) {
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	env := environment(s.Dir, "PS1=shell> ", "HISTFILE=/dev/null")
	p := startInPTY(t, env, "bash", "--norc", "--noprofile", "-i").see("shell>")
	p.press("ace --as bob tui\r").see("hello", "● live").press(ctrlZ).see("Stopped", "shell>")
	s.Send("second")
	if out := s.Must("--as", "bob", "pull"); !strings.Contains(out, "1 message") {
		t.Errorf("pull beside the suspended TUI: %s", out)
	}
	p.press("fg\r").see("second").press(ctrlC).see("shell>")
}
