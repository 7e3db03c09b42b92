package listencmd_test

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// startDesktop starts a private session bus with a notification service. It returns the
// bus's address and the notifications, one on each line.
func startDesktop(t *testing.T) (string, *clitest.LockedBuffer) {
	if _, err := exec.LookPath("dbus-daemon"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs dbus-daemon on Linux; .ci/run keyring installs it")
	}
	dir := testnet.SocketDir(t)
	address := "unix:path=" + filepath.Join(dir, "bus")
	clitest.MustWrite(t, filepath.Join(dir, "bus.conf"), `<busconfig><type>session</type><listen>`+address+`</listen>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>`)
	daemon := exec.Command("dbus-daemon", "--config-file", filepath.Join(dir, "bus.conf"), "--nofork", "--print-address")
	ready, err := daemon.StdoutPipe()
	clitest.Must(t, err)
	clitest.Must(t, daemon.Start())
	t.Cleanup(func() {
		daemon.Process.Kill()
		daemon.Wait()
	})
	_, err = bufio.NewReader(ready).ReadString('\n')
	clitest.Must(t, err)
	bus, err := dbus.Connect(address)
	clitest.Must(t, err)
	t.Cleanup(func() { bus.Close() })
	shown := &clitest.LockedBuffer{}
	notify := func(app string, _ uint32, _, summary, body string, _ []string, _ map[string]dbus.Variant, _ int32) (uint32, *dbus.Error) {
		fmt.Fprintf(shown, "%s|%s|%s\n", app, summary, body)
		return 1, nil
	}
	clitest.Must(t, bus.ExportMethodTable(map[string]any{"Notify": notify}, "/org/freedesktop/Notifications", "org.freedesktop.Notifications"))
	_, err = bus.RequestName("org.freedesktop.Notifications", 0)
	clitest.Must(t, err)
	return address, shown
}

func nameAlice(p *clitest.Pair) {
	p.Must("--as", "bob", "contact", "name", p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id"), "ally")
}

func TestNotifyNamesTheSenderAndNoContent(t *testing.T) {
	t.Parallel()
	address, shown := startDesktop(t)
	p := clitest.NewPair(t)
	nameAlice(p)
	p.Listen([]string{"DBUS_SESSION_BUS_ADDRESS=" + address}, "--notify")
	p.Send("secret")
	p.Eventually("a notification is shown", func() bool { return shown.String() != "" })
	if got := shown.String(); got != "ace|1 message from ally|\n" {
		t.Errorf("shown: %q", got)
	}
}

func TestNotifyWaitsForTheDesktopAndKeepsReceiving(t *testing.T) {
	t.Parallel()
	address, shown := startDesktop(t)
	late := filepath.Join(testnet.SocketDir(t), "late")
	p := clitest.NewPair(t)
	nameAlice(p)
	l := p.Listen([]string{"DBUS_SESSION_BUS_ADDRESS=unix:path=" + late}, "--notify")
	p.Send("one")
	l.EventuallyLogs("it warns", func() bool { return strings.Contains(l.Log.String(), "cannot show desktop notifications") })
	p.Send("two")
	l.Prints(`"two"`)

	clitest.Must(t, os.Symlink(strings.TrimPrefix(address, "unix:path="), late))
	announced := func() int { // in one notification or in two
		return strings.Count(shown.String(), "|1 message from ally|") + 2*strings.Count(shown.String(), "|2 messages from ally|")
	}
	p.Eventually("both messages are announced", func() bool { return announced() == 2 })
	p.Send("three")
	p.Eventually("only the new message is announced", func() bool { return announced() == 3 })
}

func TestServiceWithoutManagerOffersCron(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("launchd needs no environment, so the test would install an agent")
	}
	p := clitest.NewPair(t)
	line := p.Must("--as", "bob", "service", "install")
	if got := p.Must("--as", "bob", "service", "status", "--jq", `"\(.installed) \(.cron)"`); got != "false "+line {
		t.Errorf("status: %s", got)
	}
	p.Send("by cron")
	cron := exec.Command("sh", "-c", strings.TrimPrefix(line, "*/15 * * * * "))
	cron.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"])
	if out, err := cron.CombinedOutput(); err != nil || len(out) > 0 || p.Unhandled() != "by cron" {
		t.Errorf("%s: %v: %s", line, err, out)
	}
	p.Must("--as", "bob", "service", "uninstall")

	p.Must("--as", "bob", "identity", "passphrase", "--new-passphrase-command", "echo the passphrase")
	p.Says(apperr.ExitUsage, "a service cannot ask for it", "--as", "bob", "service", "install")
	p.Says(apperr.ExitNoIdentity, "passphrase is wrong", "--as", "bob", "service", "install", "--passphrase-command", "echo another")
	p.Says(apperr.ExitUsage, "no service to renew", "--as", "bob", "service", "install", "--renew")
	p.Says(apperr.ExitUsage, "omit --renew", "--as", "bob", "service", "install", "--renew", "--notify")
}

func TestInstalledServiceThatDoesNotRunIsReported(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("launchd needs no environment, so the test would ask the machine's")
	}
	p := clitest.NewPair(t)
	home, err := filepath.EvalSymlinks(p.Path(".local/share/ace"))
	clitest.Must(t, err)
	digest := sha256.Sum256([]byte(home))
	clitest.Must(t, os.MkdirAll(p.Path(".config/systemd/user"), 0o700))
	p.Write(fmt.Sprintf(".config/systemd/user/ace-bob-%x.service", digest[:3]), p.Must("--as", "bob", "listen", "unit"))
	const problem = "background service is not running"
	p.Says(apperr.ExitLocal, problem, "--as", "bob", "doctor")
	p.Says(apperr.ExitOK, problem, "--as", "bob", "status")
	p.Says(apperr.ExitOK, problem, "--as", "bob", "service", "status")

	// A released unit has a sandbox around its handler.
	path := p.Must("--as", "bob", "service", "status", "--jq", ".path")
	clitest.MustWrite(t, path, "[Service]\nExecStart=/bin/ace listen --exec -- /bin/cat\nWorkingDirectory="+p.Path("renamed")+"\nNoNewPrivileges=yes\n")
	for command, status := range map[string]int{"doctor": apperr.ExitLocal, "status": apperr.ExitOK, "service status": apperr.ExitOK} {
		for _, want := range []string{"confines your handler", "service renew", p.Path("renamed")} {
			p.Says(status, want, strings.Fields("--as bob "+command)...)
		}
	}
	p.Must("--as", "bob", "service", "uninstall")
	if out := p.Must("--as", "bob", "status"); strings.Contains(out, problem) {
		t.Errorf("a removed service is reported: %s", out)
	}
}

// privateSystemd runs a user manager in its own control group and in namespaces that hide
// the machine's managers. Its argument is the group's name. It stops at the end of its input.
const privateSystemd = `set -e
mount -t tmpfs tmpfs /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/$1
mkdir "$group"
trap 'echo 1 >"$group/cgroup.kill"; wait; until find "$group" -depth -type d -exec rmdir {} +; do sleep 0.1; done' EXIT
sh -ec 'echo $$ >"$1/cgroup.procs"; exec unshare --cgroup --mount sh -ec "
  mount -t tmpfs tmpfs /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup
  mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system
  mount --make-rshared / # for credentials; the outer namespace has cut the propagation to the machine
  exec /usr/lib/systemd/systemd --user --log-target=console"' sh "$group" &
read -r _ || true`

// startSystemd starts a private user manager for the pair's home. It returns a function that
// runs a program in a session of that manager.
func startSystemd(t *testing.T, p *clitest.Pair, variables ...string) func(program string, args ...string) (string, error) {
	run := testnet.SocketDir(t)
	env := append([]string{"HOME=" + p.Dir, "XDG_RUNTIME_DIR=" + run, "PATH=" + os.Getenv("PATH")}, variables...)
	units := p.Path("units") // replaces the machine's user units
	clitest.Must(t, os.Mkdir(units, 0o700))
	for _, target := range []string{"default", "basic", "shutdown", "exit"} {
		clitest.MustWrite(t, filepath.Join(units, target+".target"), "[Unit]\nDefaultDependencies=no\nAllowIsolate=yes\n")
	}
	clitest.Must(t, os.Mkdir(filepath.Join(units, "service.d"), 0o700))
	clitest.MustWrite(t, filepath.Join(units, "service.d", "log.conf"), "[Service]\nStandardOutput=append:"+p.Path("log")+"\n") // there is no journal
	manager := exec.Command("unshare", "--mount", "sh", "-c", privateSystemd, "sh", filepath.Base(run))
	log := &clitest.LockedBuffer{}
	manager.Env, manager.Stdout, manager.Stderr = append(env, "SYSTEMD_UNIT_PATH="+p.Path(".config/systemd/user")+":"+units), log, log
	input, err := manager.StdinPipe()
	clitest.Must(t, err)
	clitest.Must(t, manager.Start())
	try := func(program string, args ...string) (string, error) {
		cmd := exec.Command(program, args...)
		cmd.Env, cmd.Dir = env, p.Dir
		out, err := cmd.CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
	t.Cleanup(func() {
		units, _ := try("systemctl", "--user", "status", "ace-*")
		input.Close()
		manager.Wait()
		t.Log(log, units, p.File("log"))
	})
	p.Eventually("systemd starts", func() bool {
		_, err := try("systemctl", "--user", "show", "--property=Version")
		return err == nil
	})
	return try
}

func needSystemd(t *testing.T) {
	if os.Getenv("ACE_TEST_SYSTEMD") == "" {
		t.Skip("needs root and systemd; set ACE_TEST_SYSTEMD=1")
	}
	t.Setenv("TMPDIR", "/tmp") // systemd hides /dev/shm while it prepares credentials
	t.Setenv("GOTMPDIR", "")
}

func TestServiceUnderSystemd(t *testing.T) {
	needSystemd(t)
	address, shown := startDesktop(t)
	p := clitest.NewPair(t)
	nameAlice(p)
	p.Must("--as", "bob", "publish", "--relay", p.Must("--as", "bob", "card", "show", "--jq", ".home"))
	try := startSystemd(t, p, "DBUS_SESSION_BUS_ADDRESS="+address)
	service := func(want string, args ...string) {
		t.Helper()
		out, err := try("ace", append([]string{"--as", "bob", "--jq", `"\(.manager) \(.installed) \(.running)"`, "service"}, args...)...)
		if err != nil || !strings.HasSuffix(out, want) { // a warning may precede it
			t.Fatalf("service %v: %v: %s", args, err, out)
		}
	}
	clitest.MustWrite(t, p.Path("pass"), "the passphrase")
	p.Must("--as", "bob", "identity", "passphrase", "--new-passphrase-file", p.Path("pass"))

	service("systemd false false", "status")
	service("systemd true true", "install", "--passphrase-file", "pass")
	service("systemd true true", "install", "--passphrase-file", "pass", "--notify", "--exec", "--", "sh", "-c", "true\n\tcat >'100% done'")
	p.Send("hello")
	p.Eventually("the handler runs", func() bool { return strings.TrimSpace(p.File("100% done")) == "hello" })
	p.Eventually("a notification is shown", func() bool { return strings.Contains(shown.String(), "1 message from ally") })
	if links, _ := filepath.Glob(p.Path(".config/systemd/user/default.target.wants/ace-bob-*")); len(links) != 1 {
		t.Errorf("the service does not start at login: %v", links)
	}

	// A handler does what it can do in a terminal, whatever the program's path contains.
	ace, err := exec.LookPath("ace")
	clitest.Must(t, err)
	odd := p.Path(`it's "$odd" 100%\`)
	clitest.Must(t, os.Mkdir(odd, 0o700))
	clitest.Must(t, os.Symlink(ace, filepath.Join(odd, "ace")))
	const probe = `umask; grep -E '^(NoNewPrivs|Seccomp_filters)' /proc/self/status; unshare --user true; echo $?; pwd`
	terminal, err := try("sh", "-c", `cd "$0"; `+probe, odd)
	clitest.Must(t, err)
	if out, err := try("sh", "-c", `cd "$0" && exec "$@"`, odd, "ace", "--as", "bob", "service", "install", "--passphrase-file", p.Path("pass"),
		"--program", "./ace", "--exec", "--", "sh", "-c", "("+probe+") >~/probe 2>&1"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.Send("again")
	p.Eventually("the handler reports "+terminal, func() bool { return strings.TrimSpace(p.File("probe")) == terminal })

	// A session without access to the manager sees the listener, and cannot stop it.
	if got := p.Must("--as", "bob", "service", "status", "--jq", `"\(.manager) \(.running)"`); got != "null true" {
		t.Errorf("status without the manager: %s", got)
	}
	p.Says(apperr.ExitLocal, "cannot be stopped", "--as", "bob", "service", "uninstall")
	p.Says(apperr.ExitLocal, "cannot be stopped", "--as", "bob", "service", "install", "--passphrase-file", p.Path("pass"))

	// A failed install leaves the service running. One that has stopped is reported.
	reports := func(command string) bool {
		out, _ := try("ace", "--as", "bob", "--passphrase-file", "pass", command)
		return strings.Contains(out, "background service has stopped after exit status 32")
	}
	if reports("doctor") || reports("status") {
		t.Error("a running service is reported")
	}
	clitest.MustWrite(t, p.Path("wrong"), "another passphrase")
	path := p.Must("--as", "bob", "service", "status", "--jq", ".path")
	unit := filepath.Base(path)
	for flags, want := range map[string]string{"wrong": "passphrase is wrong", "pass --program /bin/false": "previous one was restored"} {
		if out, err := try("ace", strings.Fields("--as bob service install --passphrase-file "+flags)...); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v: %s", flags, err, out)
		}
		service("systemd true true", "status")
	}

	// A disabled service is reported, and starts again although its folder was renamed.
	clitest.Must(t, os.Mkdir(p.Path("project"), 0o700))
	_, err = try("sh", "-c", "cd project && ace --as bob service install --passphrase-file ~/pass --exec -- cat && mv ~/project ~/renamed && systemctl --user disable "+unit)
	clitest.Must(t, err)
	for _, disabled := range []bool{true, false} {
		if out, _ := try("ace", "--as", "bob", "service", "status"); strings.Contains(out, "is disabled") != disabled {
			t.Errorf("disabled is %v: %s", disabled, out)
		}
		service("systemd true true", "install", "--renew")
	}

	clitest.MustWrite(t, p.Path("pass"), "another passphrase")
	if out, err := try("systemctl", "--user", "restart", unit); err == nil {
		t.Errorf("the service starts with a wrong passphrase: %s", out)
	}
	clitest.MustWrite(t, p.Path("pass"), "the passphrase")
	service("systemd true false", "status")
	if !reports("doctor") || !reports("status") {
		t.Error("a stopped service is not reported")
	}

	// A service whose file was deleted is still stopped.
	service("systemd true true", "install", "--passphrase-file", "pass")
	clitest.Must(t, os.Remove(p.Must("--as", "bob", "service", "status", "--jq", ".path")))
	service("systemd false true", "status")
	service("systemd false false", "uninstall")
	p.Must("--as", "bob", "--passphrase-file", p.Path("pass"), "pull") // a listener would refuse it
}

// mustRun returns a function that runs ace through try and fails the test if ace does.
func mustRun(t *testing.T, try func(string, ...string) (string, error)) func(args ...string) string {
	return func(args ...string) string {
		t.Helper()
		out, err := try("ace", args...)
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return out
	}
}

func TestServiceWaitsForUnlockUnderSystemd(t *testing.T) {
	needSystemd(t)
	if err := unlock.Check(); err != nil {
		t.Skipf("keyctl is unavailable: %v", err)
	}
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "publish", "--relay", p.Must("--as", "bob", "card", "show", "--jq", ".home"))
	p.Must("--as", "bob", "identity", "passphrase", "--new-passphrase-file", p.Write("pass", "the passphrase"))
	ace := mustRun(t, startSystemd(t, p, "ACE_AS=bob"))
	defer ace("lock")
	const waiting = "is waiting for ace unlock"
	for _, command := range []string{"service install", "service install --exec -- tee got", "--passphrase-file pass status"} {
		if out := ace(strings.Fields(command)...); !strings.Contains(out, waiting) {
			t.Errorf("%s: %s", command, out)
		}
	}
	p.Send("hello")
	ace("unlock", "--passphrase-file", "pass")
	p.Eventually("the handler runs", func() bool { return strings.TrimSpace(p.File("got")) == "hello" })
	if out := ace("status"); strings.Contains(out, waiting) {
		t.Errorf("after ace unlock: %s", out)
	}

	// A new signing key ends the unlock.
	ace("identity", "delegate", "--yes", "--passphrase-file", "pass")
	p.Eventually("the service waits again", func() bool { return strings.Contains(ace("service", "status"), waiting) })
	ace("service", "uninstall")
}

func TestRelayBecomesServiceUnderSystemd(t *testing.T) {
	needSystemd(t)
	p := clitest.NewPair(t)
	// The real loginctl would change the machine.
	clitest.Must(t, os.Mkdir(p.Path("bin"), 0o700))
	clitest.Must(t, os.WriteFile(p.Path("bin/loginctl"), []byte("#!/bin/sh\necho \"$@\" >>~/loginctl\n"), 0o700))
	try := startSystemd(t, p, "PATH="+p.Path("bin")+":"+os.Getenv("PATH"), "ACE_RELAY_DATA="+p.Path("my 100% relay"))
	ace := mustRun(t, try)
	byHand := exec.CommandContext(t.Context(), "ace", "relay", "serve", "--data", "my 100% relay", "--self-signed", clitest.FreeAddress(t), "--registration", "closed")
	byHand.Dir, byHand.Env = p.Dir, []string{"HOME=" + p.Dir}
	clitest.Must(t, byHand.Start())
	const identity = `"\(.public_url) \(.certificate.fingerprint) \(.registration)"`
	var before string
	p.Eventually("the relay has started", func() bool {
		var err error
		before, err = try("ace", "relay", "status", "--jq", identity)
		return err == nil && p.File("my 100% relay/last-start.json") != ""
	})
	same := func() {
		t.Helper()
		if got := ace("relay", "status", "--jq", identity); got != before {
			t.Errorf("the relay was %s, and is %s", before, got)
		}
	}
	result := ace("relay", "install", "--json")
	clitest.ValidateLines(t, p.Stage, "ace relay install", result)
	clitest.Must(t, byHand.Wait())
	same()
	links, _ := filepath.Glob(p.Path(".config/systemd/user/default.target.wants/ace-relay-*"))
	if len(links) != 1 || !strings.Contains(p.File("loginctl"), "enable-linger") {
		t.Fatalf("the relay does not start at boot: %v", links)
	}

	// Settings with which the relay cannot start leave the service as it was.
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	clitest.Must(t, err)
	defer busy.Close()
	if out, err := try("ace", "relay", "install", "--self-signed", busy.Addr().String()); err == nil || !strings.Contains(out, "another program") || !strings.Contains(out, "previous settings") {
		t.Errorf("%v: %s", err, out)
	}
	same()

	_, err = try("systemctl", "--user", "stop", filepath.Base(links[0]))
	clitest.Must(t, err)
	if out, _ := try("ace", "relay", "status"); !strings.Contains(out, "systemctl --user restart "+filepath.Base(links[0])) {
		t.Errorf("the advice: %s", out)
	}
	ace("relay", "install")
	same()
	clitest.ValidateLines(t, p.Stage, "ace relay uninstall", ace("relay", "uninstall", "--json"))
	if out, _ := try("ace", "relay", "status"); !strings.Contains(out, "start it as before") {
		t.Errorf("after the service was removed: %s", out)
	}
}
