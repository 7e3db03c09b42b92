package relaycmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// The relay runs as a service user. As under systemd's DynamicUser, only root can reach
// its data from outside, and the operator's folder is closed to the relay.
func TestRootBacksUpAndRestoresAServiceUsersRelay(t *testing.T) {
	testsize.Long(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	const uid = 61234
	top, err := os.MkdirTemp("", "ace-owner-")
	clitest.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(top) })
	private, mine := filepath.Join(top, "private"), t.TempDir()
	data := filepath.Join(private, "ace-relay")
	clitest.Must(t, os.MkdirAll(data, 0o700))
	clitest.Must(t, os.Chmod(top, 0o711))
	if err := os.Chown(data, uid, uid); err != nil {
		t.Skipf("there is no other user: %v", err)
	}
	admin := func(args ...string) string {
		t.Helper()
		cmd := exec.Command("ace", append([]string{"relay"}, args...)...)
		cmd.Dir, cmd.Env = mine, []string{"HOME=" + mine, "ACE_RELAY_DATA=" + data}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return string(out)
	}
	asService := func(use func()) {
		clitest.Must(t, os.Chmod(private, 0o711))
		p := startRelay(t, []string{"HOME=" + data}, nil, "setpriv", "--reuid=61234", "--regid=61234", "--clear-groups",
			"ace", "relay", "serve", "--public-url", "https://relay.example", "--listen", "127.0.0.1:0", "--data", data)
		use()
		p.drain()
		clitest.Must(t, os.Chmod(private, 0o700))
	}
	asService(func() {
		admin("handle", "reserve", "admin")
		admin("backup", "-o", "running")
	})
	admin("verify")
	admin("backup", "-o", "stopped")
	admin("reset", "--yes", "--confirm", "ace-relay")
	for _, name := range []string{"running", "stopped"} {
		info, err := os.Stat(filepath.Join(mine, name))
		if err != nil || info.Sys().(*syscall.Stat_t).Uid != 0 || info.Mode().Perm() != 0o600 {
			t.Fatalf("%s is not root's private file: %v", name, err)
		}
		admin("verify", name)
	}
	clitest.Must(t, os.Remove(filepath.Join(data, "relay.db")))
	admin("restore", "running")
	asService(func() {
		if out := admin("handle", "list"); !strings.Contains(out, "admin") {
			t.Errorf("after the restore: %s", out)
		}
	})
}

func TestBackupOfARelayWithAPrivateTemporaryFolder(t *testing.T) {
	if exec.Command("unshare", "--mount", "mount", "-t", "tmpfs", "private", t.TempDir()).Run() != nil {
		t.Skip("cannot create a mount namespace")
	}
	t.Parallel()
	s, shared := clitest.NewStage(t), t.TempDir()
	p := startRelay(t, nil, nil, "unshare", "--mount", "sh", "-c", `mount -t tmpfs private "$0" && exec ace relay serve --dev`, shared)
	s.Must("relay", "backup", "--data", p.ready.Data, "-o", filepath.Join(shared, "copy"))
	p.drain()
	s.Must("relay", "verify", filepath.Join(shared, "copy"))
}
