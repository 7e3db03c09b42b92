package identitycmd_test

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// desktop is a home with a private D-Bus session. Its commands are processes, because
// the D-Bus library reads the process's own environment.
type desktop struct {
	t   *testing.T
	dir string
	bus string
}

// busConfig describes a session bus that starts no services by itself.
const busConfig = `<busconfig><type>session</type><listen>unix:path=SOCKET</listen>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>`

func newDesktop(t *testing.T) *desktop {
	t.Parallel()
	for _, program := range []string{"dbus-daemon", "dbus-send", "gnome-keyring-daemon"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("ACE_TEST_KEYRING") == "" {
			t.Skipf("%s is not installed; .ci/run keyring installs it", program)
		}
	}
	dir, err := os.MkdirTemp("", "ace") // t.TempDir can be too long for a socket path
	clitest.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &desktop{t: t, dir: dir, bus: "unix:path=" + filepath.Join(dir, "bus")}
	clitest.MustWrite(t, d.path("bus.conf"), strings.Replace(busConfig, "SOCKET", d.path("bus"), 1))
	daemon := d.command("dbus-daemon", "--config-file", d.path("bus.conf"), "--nofork", "--print-address")
	ready, err := daemon.StdoutPipe()
	clitest.Must(t, err)
	d.start(daemon)
	_, err = bufio.NewReader(ready).ReadString('\n')
	clitest.Must(t, err)
	return d
}

func (d *desktop) path(name string) string { return filepath.Join(d.dir, name) }

func (d *desktop) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = d.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.dir, "XDG_RUNTIME_DIR=" + d.dir, "DBUS_SESSION_BUS_ADDRESS=" + d.bus}
	return cmd
}

func (d *desktop) start(cmd *exec.Cmd) {
	clitest.Must(d.t, cmd.Start())
	d.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

// startKeyring starts gnome-keyring with an unlocked login keyring.
func (d *desktop) startKeyring() *os.Process {
	daemon := d.command("gnome-keyring-daemon", "--foreground", "--unlock", "--components=secrets")
	daemon.Stdin = strings.NewReader("login password")
	d.start(daemon)
	clitest.Eventually(d.t, "the keyring starts", func() bool {
		return strings.Contains(d.secrets("/org/freedesktop/secrets", "org.freedesktop.DBus.Properties.Get",
			"string:org.freedesktop.Secret.Service", "string:Collections"), "collection/login")
	})
	return daemon.Process
}

func (d *desktop) secrets(call ...string) string {
	out, _ := d.command("dbus-send", append([]string{"--session", "--print-reply", "--dest=org.freedesktop.secrets"}, call...)...).CombinedOutput()
	return string(out)
}

func (d *desktop) lock() {
	d.secrets("/org/freedesktop/secrets", "org.freedesktop.Secret.Service.Lock", "array:objpath:/org/freedesktop/secrets/collection/login")
}

func (d *desktop) entries() int {
	return strings.Count(d.secrets("/org/freedesktop/secrets", "org.freedesktop.Secret.Service.SearchItems", "dict:string:string:service,ace"), "object path")
}

// says runs ace and checks its exit status and that its output contains text.
func (d *desktop) says(status int, text string, args ...string) {
	d.t.Helper()
	cmd := d.command("ace", args...)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), text) || bytes.Contains(out, []byte("ace-generated-")) {
		d.t.Fatalf("ace %s: status %d, want %d and %q and no passphrase:\n%s", strings.Join(args, " "), cmd.ProcessState.ExitCode(), status, text, out)
	}
}

func (d *desktop) encrypted(file string) bool {
	text, err := os.ReadFile(d.path(file))
	clitest.Must(d.t, err)
	return bytes.Contains(text, []byte(`"sealed"`))
}

// extendTimeout gives a keyring on a busy machine time to answer.
func (d *desktop) extendTimeout() {
	d.says(apperr.ExitOK, "", "config", "set", "passphrase.source", "keyring")
	d.says(apperr.ExitOK, "", "config", "set", "passphrase.timeout", "1m")
}

const (
	defaultKeys       = ".local/share/ace/identities/default/agent.key"
	exitNoIdentityKey = 32
)

func TestKeyringIdentityRestoresWithoutKeyring(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	d.startKeyring()
	d.extendTimeout()
	d.says(apperr.ExitOK, "the recovery key has no passphrase", "init", "--yes", "--keyring", "--next-root-out", "next")
	if !d.encrypted(defaultKeys) || d.encrypted("next") {
		t.Fatal("the keys must be encrypted, and the recovery key must not need the keyring")
	}
	d.says(apperr.ExitOK, "", "identity", "rotate", "--yes", "--next-root", "next", "--new-next-root-out", "next2")
	d.says(apperr.ExitOK, "", "identity", "rename", "default", "work")
	clitest.MustWrite(t, d.path("backup.pass"), "for the backup\n")
	d.says(apperr.ExitOK, "opened", "--as", "work", "identity", "backup", "create", "-o", "backup", "--include", "store", "--backup-passphrase-file", "backup.pass")
	d.says(apperr.ExitOK, "", "identity", "destroy", "work", "--yes", "--confirm", "work")
	if n := d.entries(); n != 0 {
		t.Errorf("the destroyed identity left %d entries", n)
	}

	d.bus = "unix:path=" + d.path("none")
	d.says(apperr.ExitOK, "opened", "--home", "new", "identity", "backup", "verify", "backup", "--backup-passphrase-file", "backup.pass")
	d.says(apperr.ExitOK, "the keys have the backup's passphrase", "--home", "new", "identity", "backup", "restore", "backup", "--backup-passphrase-file", "backup.pass")
	d.says(exitNoIdentityKey, "needs its passphrase", "--home", "new", "contact", "list")
	d.says(apperr.ExitOK, "", "--home", "new", "--passphrase-file", "backup.pass", "contact", "list")
	d.says(apperr.ExitOK, "valid recovery key", "--home", "new", "identity", "recover", "--rehearse", "--next-root", "next2")
}

func TestKeyringForExistingIdentity(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	d.startKeyring()
	clitest.MustWrite(t, d.path("pass"), "my own\n")
	d.says(apperr.ExitOK, "", "init", "--yes")
	d.extendTimeout()
	d.says(apperr.ExitOK, "now in the keyring", "identity", "passphrase", "--keyring")
	if !d.encrypted(defaultKeys) {
		t.Fatal("the keys are not encrypted")
	}
	d.says(apperr.ExitOK, "", "contact", "list")
	d.says(apperr.ExitOK, "until you log in", "listen", "unit")

	d.says(apperr.ExitOK, "changed", "identity", "passphrase", "--new-passphrase-file", "pass")
	d.says(exitNoIdentityKey, "needs its passphrase", "contact", "list")
	if n := d.entries(); n != 0 {
		t.Errorf("leaving the keyring left %d entries", n)
	}

	d.says(apperr.ExitOK, "now in the keyring", "identity", "passphrase", "--keyring", "--passphrase-file", "pass")
	d.says(apperr.ExitOK, "", "contact", "list")
	d.lock()
	d.says(apperr.ExitOK, "", "contact", "list", "--passphrase-file", "pass") // the chosen passphrase stays
}

func TestKeyringFailuresChangeNothing(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	d.says(apperr.ExitOK, "", "init", "--yes")
	d.extendTimeout()
	d.says(exitNoIdentityKey, "no keyring is available", "init", "--yes", "--keyring", "--name", "second")
	d.says(exitNoIdentityKey, "no keyring is available", "identity", "passphrase", "--keyring")
	d.says(apperr.ExitOK, "", "contact", "list")
	if _, err := os.Stat(d.path(".local/share/ace/identities/second")); err == nil {
		t.Fatal("init created an identity without its keyring")
	}

	daemon := d.startKeyring()
	d.says(apperr.ExitOK, "", "identity", "passphrase", "--keyring")
	d.lock()
	d.says(apperr.ExitOK, "", "config", "set", "passphrase.timeout", "1s")
	d.says(exitNoIdentityKey, "locked", "contact", "list")
	clitest.Must(t, daemon.Signal(syscall.SIGSTOP))
	d.says(exitNoIdentityKey, "did not answer within 1s", "contact", "list")
}

func TestKeyringResetIsRecoveredInPlace(t *testing.T) {
	testsize.Long(t)
	d := newDesktop(t)
	d.startKeyring()
	d.extendTimeout()
	d.says(apperr.ExitOK, "", "init", "--yes", "--keyring", "--next-root-out", "next")
	clitest.MustWrite(t, d.path(filepath.Dir(defaultKeys)+"/keyring-entry"), "an entry that the keyring has lost\n")
	d.says(exitNoIdentityKey, "ace identity recover", "contact", "list")
	d.says(apperr.ExitOK, "sets its messages aside", "identity", "recover", "--yes", "--next-root", "next", "--new-next-root-out", "next2")
	d.says(apperr.ExitOK, "", "contact", "list")
	if !d.encrypted(defaultKeys) || d.encrypted("next2") {
		t.Error("the keys must be encrypted, and the recovery key must not need the keyring")
	}
}
