package listencmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestServicesOfRenamedAndDestroyedIdentityUnderSystemd(t *testing.T) {
	needSystemd(t)
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	try := startSystemd(t, p, "ACE_ALLOW_LOOPBACK=1")
	ace := mustRun(t, try)
	says := func(args []string, succeeds bool, texts ...string) {
		t.Helper()
		out, err := try("ace", args...)
		for _, text := range texts {
			if !strings.Contains(out, text) || (err == nil) != succeeds {
				t.Fatalf("%q: want %q, got %v: %s", args, text, err, out)
			}
		}
	}
	units := func() []string {
		paths, _ := filepath.Glob(p.Path(".config/systemd/user/ace-*.service"))
		return paths
	}
	relay := clitest.NewPair(t).Must("--as", "bob", "card", "show", "--jq", ".home")
	ace("init", "--yes", "--name", "ann", "--relay", relay)
	ace("service", "install")

	unit := filepath.Base(units()[0])
	rename := []string{"identity", "rename", "ann", "eve"}
	says(rename, false, "that process is the background service", "systemctl --user stop "+unit)
	_, err := try("systemctl", "--user", "stop", unit)
	clitest.Must(t, err)
	says(rename, true, "still uses the name ann", "--as ann service uninstall")
	ace("--as", "ann", "service", "uninstall")

	ace("service", "install")
	ace("service", "install", "api", "--http", clitest.FreeAddress(t))
	destroy := []string{"identity", "destroy", "eve", "--yes", "--confirm", "eve"}
	says(append(destroy, "--unregister", "--relay", "http://"+clitest.FreeAddress(t), "--timeout", "5s"), false, "nothing was destroyed")
	if ace("service", "status", "--jq", ".running") != "true" || ace("service", "status", "api", "--jq", ".running") != "true" {
		t.Fatal("a failed destruction has left a service stopped")
	}
	says(destroy, true, "destroyed eve", "removed the background service", "removed the API service")
	if left := units(); len(left) > 0 {
		t.Errorf("these services are left: %q", left)
	}
}
