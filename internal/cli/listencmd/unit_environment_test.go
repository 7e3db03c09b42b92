package listencmd

import (
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestUnitKeepsNetworkVariables(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	relative, err := filepath.Abs("ca.pem")
	clitest.Must(t, err)
	s.Env["SSL_CERT_FILE"], s.Env["SSL_CERT_DIR"] = "ca.pem", `/a "100%":/b`
	s.Env["HTTPS_PROXY"], s.Env["no_proxy"] = "http://proxy.example:3128", ".example, localhost"
	unit := s.Must("listen", "unit", "--program", "/bin/sh") + "\n"
	for _, want := range []string{"SSL_CERT_FILE=" + relative, `SSL_CERT_DIR=/a \"100%%\":/b`, "HTTPS_PROXY=http://proxy.example:3128", "no_proxy=.example, localhost"} {
		if !strings.Contains(unit, "\nEnvironment=\""+want+"\"\n") {
			t.Errorf("the unit lacks %s:\n%s", want, unit)
		}
	}
	verifyUnit(t, unit)

	s.Env["HTTPS_PROXY"] = "http://bob:hunter2@proxy.example:3128"
	if r := s.Try("listen", "unit"); r.Status != 0 || strings.Contains(r.Out+r.Err, "hunter2") || !strings.Contains(r.Err, "set network.proxy") {
		t.Errorf("%+v", r)
	}
}

// The unit does not restart after exit status 2, which is also Go's default for a
// crash. The watchdog's SIGABRT takes the same path in the runtime as a panic.
func TestCrashUnderTheUnitIsASignal(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	unit := p.Must("--as", "bob", "listen", "unit", "--system")
	traceback := regexp.MustCompile(`(?m)^Environment=(GOTRACEBACK=.*)$`).FindStringSubmatch(unit)
	if traceback == nil || !strings.Contains(unit, "\nLimitCORE=0\n") || strings.Contains(unit, "RemoveIPC") {
		t.Fatalf("unit:\n%s", unit)
	}
	l := p.Start(traceback[1:], "sh", "-c", "ulimit -c 0 && exec ace --as bob listen --json --forever")
	l.Signal(syscall.SIGABRT)
	l.Ends(-1)
	if status := l.Cmd.ProcessState.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != syscall.SIGABRT {
		t.Errorf("the listener ended with %v", l.Cmd.ProcessState)
	}
}
