package messagecmd

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// atTerminal runs a shell script with a controlling terminal of its own.
func atTerminal(t *testing.T, home, script string) (keyboard io.Writer, screen *clitest.LockedBuffer) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	clitest.Must(t, err)
	clitest.Must(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	clitest.Must(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	clitest.Must(t, err)
	defer terminal.Close()
	shell := exec.Command("sh", "-c", script)
	shell.Env = append(os.Environ(), "HOME="+home, "XDG_RUNTIME_DIR="+home)
	shell.Stdin, shell.Stdout, shell.Stderr = terminal, terminal, terminal
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	clitest.Must(t, shell.Start())
	screen, copied := &clitest.LockedBuffer{}, make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(screen, master) // ends when the processes have exited
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
		_ = shell.Wait()
		<-copied
		master.Close()
	})
	return master, screen
}

func TestPipedCommandAsksOnlyItsOwnerForThePassphrase(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	const phrase, send = "correct horse battery", "ace send +nobody -"
	s.Must("init", "--yes", "--no-publish", "--relay", "https://relay.example", "--passphrase-file", s.Write("pass", phrase))
	for script, asks := range map[string]bool{
		"echo q | " + send:                     true,
		send + " <$HOME/pass":                  true,
		"ace send +nobody q </dev/null":        false,
		"echo q | " + send + " --no-input":     false,
		"echo q | " + send + " --json":         false,
		"echo q | " + send + " 2>&1 | cat":     false,
		"echo q | ACE_SENDER=agent " + send:    false,
		"echo q | ACE_SENDER=handler " + send:  false,
		"stty raw; echo q | " + send:           false,
		"set -m; echo q | " + send + " & wait": false,
		"echo '{}' | ace mcp":                  false,
	} {
		t.Run(script, func(t *testing.T) {
			keyboard, screen := atTerminal(t, s.Dir, script+"; echo finished")
			shows := func(text string) bool { return strings.Contains(screen.String(), text) }
			clitest.Eventually(t, "a prompt or the end", func() bool { return shows("Passphrase of") || shows("finished") })
			if shows("Passphrase of") != asks || !asks && !strings.Contains(script, "mcp") && !shows("needs its passphrase") {
				t.Fatalf("the terminal shows %q", screen)
			}
			if asks {
				_, err := io.WriteString(keyboard, phrase+"\n")
				clitest.Must(t, err)
				clitest.Eventually(t, "the end", func() bool { return shows("finished") })
				if !shows("no agent with the name nobody") {
					t.Errorf("the keys were not opened: %q", screen)
				}
			}
		})
	}
}
