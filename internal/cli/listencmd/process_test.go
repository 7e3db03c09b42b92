package listencmd

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A second receiver fails and names the first. Other commands work concurrently.
func TestListenersExcludeEachOther(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	l := p.Listen(nil, append([]string{"--exec"}, p.Script("cat >>log; echo >>log")...)...)
	for _, args := range [][]string{{"listen"}, {"listen", "--exec", "--", "true"}, {"listen", "--poll", "1"}, {"pull"}} {
		r := p.Try(append(append([]string{"--as", "bob", "--json"}, args[0]), args[1:]...)...)
		holder := regexp.MustCompile(fmt.Sprintf(`"holder":{"pid":%d,"cmd":"ace listen","since":\d+}`, l.Cmd.Process.Pid))
		if r.Status != apperr.ExitHeld || !holder.MatchString(r.Err) {
			t.Errorf("%v: status %d: %s", args, r.Status, r.Err)
		}
	}
	if r := p.Try("--as", "bob", "listen"); !regexp.MustCompile(fmt.Sprintf(`pid %d \("ace listen"\) since \d{4}-`, l.Cmd.Process.Pid)).MatchString(r.Err) {
		t.Errorf("no name is given: %s", r.Err)
	}
	id := p.Send("hello")
	p.Eventually("it is handled", func() bool { return p.File("log") == "hello\n" })
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "bob", "send", alice, "answer")
	p.Must("--as", "bob", "inbox", "list")
	p.Must("--as", "bob", "read", id)
	p.Must("--as", "bob", "why", alice)
	p.Must("--as", "bob", "status")
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
	l.Prints(`"event":"end","reason":"signal"`)
}

// The first signal lets a running handler finish. The second does not, and the
// message is handled again later.
func TestListenersEnd(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	handle := append([]string{"--exec"}, p.Script(`echo $ACE_ATTEMPT $$ >>log; trap "" TERM; until test -e "go"; do sleep 0.02; done`)...)
	attempt := func(n string) func() bool {
		return func() bool { return regexp.MustCompile(`(?m)^` + n + ` \d+$`).MatchString(p.File("log")) }
	}
	manager, told := serviceManager(t)
	l := p.Listen([]string{"NOTIFY_SOCKET=" + manager.LocalAddr().String()}, handle...)
	p.Send("x")
	p.Eventually("the command runs", attempt("1"))
	l.Signal(syscall.SIGINT)
	told("STOPPING=1")
	time.Sleep(command.SignalDebounce)
	l.Signal(syscall.SIGINT)
	l.Ends(apperr.ExitInterrupted)
	p.Eventually("the command has ended with it", func() bool { return gone(t, p.File("log")) })
	if got := p.Unhandled(); got != "x" {
		t.Errorf("%q is left", got)
	}

	l = p.Listen(nil, handle...)
	p.Eventually("it runs again", attempt("2"))
	l.Signal(syscall.SIGTERM)
	clitest.MustWrite(t, p.Path("go"), "")
	l.Ends(apperr.ExitOK)
	l.Prints(`"event":"handled".*"attempt":2`)
	if got := p.Unhandled(); got != "" {
		t.Errorf("%q is left", got)
	}
}

// Killing the listener loses no message. On Linux its handler dies too.
func TestListenersKilled(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	handle := append([]string{"--exec"}, p.Script(`echo $ACE_ATTEMPT $$ >>log; test $ACE_ATTEMPT -ge 3 || exec sleep 60`)...)
	listed := func(want string) {
		t.Helper()
		if got := p.Must("--as", "bob", "inbox", "list", "--unhandled"); !strings.Contains(got, want) {
			t.Errorf("not %s: %s", want, got)
		}
	}
	for attempt := range 2 {
		l := p.Listen(nil, handle...)
		if attempt == 0 {
			p.Send("x", "y")
		}
		p.Eventually("the command runs", func() bool { return strings.Count(p.File("log"), "\n") == attempt+1 })
		listed("under way")
		l.Signal(syscall.SIGKILL)
		l.Ends(-1)
		listed("cut off")
		if runtime.GOOS == "linux" {
			p.Eventually("the command has ended with it", func() bool { return gone(t, p.File("log")) })
		}
	}
	if got := p.Must("--as", "bob", "inbox", "list", "--unhandled", "--jq", ".[0].handling.running"); got != "true" {
		t.Errorf("an attempt that was cut off is not seen: %s", got)
	}
	l := p.Listen(nil, append([]string{"--exec-attempts", "1"}, handle...)...)
	l.Prints(`"event":"handled".*"attempt":3`)
	l.Signal(syscall.SIGKILL)
	l.Ends(-1)
}

// gone reports whether all processes whose IDs end the lines have exited.
func gone(t *testing.T, log string) bool {
	t.Helper()
	for line := range strings.Lines(log) {
		fields := strings.Fields(line)
		pid, err := strconv.Atoi(fields[len(fields)-1])
		clitest.Must(t, err)
		state, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if syscall.Kill(pid, 0) == nil && !strings.Contains(string(state), ") Z ") {
			return false
		}
	}
	return true
}

// A misbehaving handler blocks neither the listener nor other senders.
func TestBadCommands(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	handle := p.Script(`case $(cat) in
		flood) yes | head -c 3000000; yes | head -c 3000000 >&2 ;;
		noinput) exec <&-; exit 0 ;;
		stray) sleep 60 & exit 0 ;;
		signal) kill -KILL $$ ;;
		late) trap "" TERM; while :; do sleep 0.1; done ;;
		*escape*) printf '\033]52;c;aGk=\007' ;;
	esac`)
	l := p.Listen(nil, append([]string{"--exec", "--exec-attempts", "1", "-v"}, handle...)...)
	p.Send("flood", "noinput", "stray", "signal", "\x1b]0;escape\a")
	for _, want := range []string{
		`"event":"handled".*"output_bytes":6000000`,
		`"event":"handler_failed".*"exit":137,"reason":"signal 9 \(killed\)"`,
		`"event":"handled".*"output_bytes":12`,
	} {
		l.Prints(want)
	}
	l.EventuallyLogs("standard error has come as far", func() bool { return strings.Contains(l.Log.String(), "aGk=") })
	if log := l.Log.String(); len(log) > 64<<10*64 || strings.ContainsAny(log, "\x1b\a") || !strings.Contains(log, `\u001b]52;c;aGk=\u0007`) {
		t.Errorf("%d bytes on standard error, %.300q", len(log), log[max(0, len(log)-300):])
	}
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)

	// No handler has to succeed within this short timeout.
	l = p.Listen(nil, append([]string{"--exec", "--exec-attempts", "1", "--exec-timeout", "2s"}, handle...)...)
	p.Send("late", "signal")
	l.Prints(`"event":"handler_failed".*"exit":137,"reason":"timed out after 2s"(?s:.*)"event":"handler_failed"`)
	if got := p.Unhandled(); got != "signal\nlate\nsignal" {
		t.Errorf("%q are left", got)
	}
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
}

// On a full disk the listener exits with storage_failed or waits to fetch again.
// Everything it printed is stored, and the next listener misses nothing.
func TestListenOnAFullDisk(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	handle := p.Script(`cat >>log; echo >>log`)
	info, err := os.Stat(p.Path(".local/share/ace/identities/bob/store.db"))
	clitest.Must(t, err)
	// Limit files to slightly more than the database's size, which its log soon
	// reaches.
	blocks := fmt.Sprint(info.Size()/512 + 64)
	command := append([]string{"sh", "-c", "ulimit -f " + blocks + "; exec \"$@\"", "sh", "ace", "--as", "bob", "listen", "--json", "--exec"}, handle...)
	l := p.Start(nil, command...)
	var want strings.Builder
	for i := range 50 {
		text := fmt.Sprintf("%04d %s", i, strings.Repeat("x", 8000))
		p.Send(text)
		want.WriteString(text + "\n")
	}
	select {
	case status := <-l.Status:
		if status != apperr.ExitStorage || !strings.Contains(l.Out.String(), `"code":"storage_failed"`) {
			t.Fatalf("exit status %d\n%s\n%.2000s", status, l.Log, l.Out)
		}
	case <-time.After(time.Second):
		l.Signal(syscall.SIGTERM)
		l.Ends(apperr.ExitOK)
	}
	if p.File("log") == want.String() {
		t.Fatal("the disk does not get full: the test does not look")
	}
	p.Listen(nil, append([]string{"--exec"}, handle...)...)
	p.Eventually("all are handled, in order", func() bool {
		seen := map[string]bool{}
		var got strings.Builder
		for line := range strings.Lines(p.File("log")) {
			if !seen[line] { // one may have been handed on without its mark
				got.WriteString(line)
			}
			seen[line] = true
		}
		return got.String() == want.String()
	})
	p.Eventually("all are marked", func() bool { return p.Unhandled() == "" })
}

// serviceManager is a socket that receives systemd notifications.
func serviceManager(t *testing.T) (*net.UnixConn, func(prefix string)) {
	t.Helper()
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(testnet.SocketDir(t), "notify"), Net: "unixgram"})
	clitest.Must(t, err)
	t.Cleanup(func() { manager.Close() })
	return manager, func(prefix string) {
		t.Helper()
		clitest.Must(t, manager.SetReadDeadline(time.Now().Add(clitest.Timeout)))
		for buffer := make([]byte, 4096); ; {
			n, err := manager.Read(buffer)
			if err != nil {
				t.Fatalf("no %s: %v", prefix, err)
			}
			if strings.HasPrefix(string(buffer[:n]), prefix) {
				return
			}
		}
	}
}

// The listener reports readiness, liveness, handler results and shutdown. The
// handler does not inherit the service manager's variables.
func TestListenNotifiesTheServiceManager(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	manager, told := serviceManager(t)
	l := p.Launch([]string{"NOTIFY_SOCKET=" + manager.LocalAddr().String(), "WATCHDOG_USEC=200000"},
		append([]string{"ace", "--as", "bob", "listen", "--json", "--exec"}, p.Script("env >env; exit 1")...)...)
	told("READY=1\nSTATUS=listening at http://127.0.0.1:")
	told("WATCHDOG=1")
	p.Send("x")
	told("STATUS=1 handler run, 1 failed")
	told("WATCHDOG=1")
	if env := p.File("env"); !strings.Contains(env, "ACE_MESSAGE_ID=") || strings.Contains(env, "NOTIFY_SOCKET") || strings.Contains(env, "WATCHDOG") {
		t.Errorf("environment %s", env)
	}
	l.Signal(syscall.SIGTERM)
	told("STOPPING=1")
	l.Ends(apperr.ExitOK)
}

// A listener whose output is blocked stops feeding the watchdog.
func TestListenThatHangs(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	manager, told := serviceManager(t)
	out, stuck, err := os.Pipe()
	clitest.Must(t, err)
	defer out.Close()
	defer stuck.Close()
	cmd := exec.Command("ace", "--as", "bob", "listen", "--json")
	cmd.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"], "NOTIFY_SOCKET="+manager.LocalAddr().String(), "WATCHDOG_USEC=100000")
	cmd.Stdout = stuck
	clitest.Must(t, cmd.Start())
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	told("READY=1")
	told("WATCHDOG=1")
	for range 10 { // more than a pipe holds
		p.Send(strings.Repeat("x", 8000))
	}
	p.Eventually("it tells nothing any more", func() bool {
		clitest.Must(t, manager.SetReadDeadline(time.Now().Add(500*time.Millisecond)))
		_, err := manager.Read(make([]byte, 4096))
		return err != nil
	})
	go func() { _, _ = io.Copy(io.Discard, out) }()
	told("WATCHDOG=1") // and it is well again
}

// A listener that has been inactive for too long stops feeding the watchdog.
func TestWatchdog(t *testing.T) {
	t.Parallel()
	manager, told := serviceManager(t)
	d := &daemon{
		manager: systemd.Manager{Socket: manager.LocalAddr().String(), Watchdog: 20 * time.Millisecond},
		silence: listenOptions{}.silence(), started: time.Now(),
	}
	var asked atomic.Int64
	stop := d.watch(t.Context(), func(context.Context) bool { asked.Add(1); return true })
	defer stop()
	clitest.Must(t, manager.SetReadDeadline(time.Now().Add(200*time.Millisecond)))
	if n, err := manager.Read(make([]byte, 100)); err == nil || asked.Load() > 0 {
		t.Errorf("reported %d bytes, asked %d times", n, asked.Load())
	}
	d.noteActivity()
	told("WATCHDOG=1")
	d.noteEvent(core.Event{Connection: &core.ConnectionEvent{State: "reconnecting", InSeconds: 1 << 60}})
	if !d.active() {
		t.Error("a long wait that the relay asked for counts as none")
	}
}

// The silence between infrequent polls does not trip the watchdog.
func TestWatchdogOfAPoll(t *testing.T) {
	t.Parallel()
	const hour = 3600
	d := &daemon{silence: listenOptions{poll: hour}.silence(), started: time.Now().Add(-hour * time.Second)}
	d.until.Store(int64(listenOptions{poll: hour}.silence()))
	if !d.active() {
		t.Error("an hour without a word is too long for one that polls every hour")
	}
	d.noteActivity()
	d.started = d.started.Add(-hour * time.Second)
	if !d.active() {
		t.Error("an event shortened the deadline")
	}
}

// Behind a proxy that buffers streams indefinitely, only polling receives
// messages.
func TestPollThroughAProxy(t *testing.T) {
	t.Parallel()
	relay := clitest.FreeAddress(t)
	target, err := url.Parse("http://" + relay)
	clitest.Must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	clitest.Must(t, err)
	pass := httputil.NewSingleHostReverseProxy(target)
	transport := &http.Transport{}
	pass.Transport = transport
	var streams atomic.Int64
	proxy := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/listen" {
			pass.ServeHTTP(w, r)
			return
		}
		streams.Add(1)
		w.Header().Set("Content-Type", "text/event-stream")
		w.(http.Flusher).Flush()
		<-r.Context().Done() // what the relay says is not passed on
	})}
	go func() { _ = proxy.Serve(ln) }()
	t.Cleanup(func() { proxy.Close(); transport.CloseIdleConnections() })

	p := clitest.NewPair(t, "--public-url", "http://"+ln.Addr().String(), "--listen", relay)
	l := p.Listen(nil)
	p.Eventually("it opens a stream", func() bool { return streams.Load() > 0 })
	p.Send("first")
	p.Send("second")
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
	if out := l.Out.String(); strings.Contains(out, "first") {
		t.Fatalf("the proxy passes streams on: the test does not look\n%s", out)
	}
	l = p.Listen(nil, "--poll", "1")
	l.Prints(`"message":"first"`)
	l.Prints(`"message":"second"`)
	if !strings.Contains(l.Out.String(), `"backlog":2`) {
		t.Errorf("the first line does not report the waiting messages: %s", l.Out)
	}
	p.Send("third")
	l.Prints(`"message":"third"`)
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
	l.Prints(`"event":"end","reason":"signal","cursor":"\d+-\d+","processed":3}`)
	if streams.Load() != 1 {
		t.Errorf("%d streams, want the one of the first listener", streams.Load())
	}
}

// The unit runs the requested command, and systemd accepts it.
func TestListenUnit(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "ops", "--no-publish", "--relay", "https://relay.example")
	odd := filepath.Join(s.Dir, `an "odd" $PATH %h`)
	clitest.Must(t, os.WriteFile(odd, []byte("#!/bin/sh\n"), 0o700))
	pass := s.Write("pass", "secret\n")
	home := filepath.Join(s.Dir, ".local/share/ace")
	s.Env["PATH"], s.Env["API_KEY"] = "/my/bin", "secret"
	for _, c := range []struct {
		args []string
		want []string
		not  []string
	}{
		{nil, []string{"ExecStart=/bin/sh --home " + home + " --as ops listen --json --no-content --forever", "Type=notify", "WatchdogSec=60", "KillMode=mixed", "Restart=always",
			"NoNewPrivileges=yes", "MemoryDenyWriteExecute=yes", "WantedBy=default.target"}, []string{"User="}},
		{[]string{"--poll", "5", "--types", "text", "--exec", "--exec-timeout", "2m", "--", odd, "a b"},
			[]string{"ExecStart=/bin/sh --home " + home + " --as ops listen --json --no-content --forever --poll 5 --types ace:text:1 --exec --exec-timeout 2m --exec-concurrency 4 --exec-attempts 0 -- " +
				`"` + filepath.Join(s.Dir, `an \"odd\" $$PATH %%h`) + `" "a b"`}, []string{"MemoryDenyWriteExecute=yes", "NoNewPrivileges", "Restrict", "SystemCall"}},
		{[]string{"--system", "--passphrase-file", pass}, []string{"ExecStart=/bin/sh --home " + home + " --as ops --passphrase-file ${CREDENTIALS_DIRECTORY}/passphrase listen --json --no-content --forever",
			"LoadCredential=passphrase:" + pass, "ProtectSystem=full", "WantedBy=multi-user.target"}, nil},
		{[]string{"--passphrase-command", "pass show ace"}, []string{"ExecStart=/bin/sh --home " + home + ` --as ops --passphrase-command "pass show ace" listen --json --no-content --forever`}, []string{"LoadCredential", "NoNewPrivileges"}},
		{[]string{"--config", s.Write("command.toml", "passphrase.command = ['pass']")}, nil, []string{"NoNewPrivileges"}},
		{[]string{"--system", "--exec", "--", "sh"}, []string{`Environment="PATH=/my/bin"`}, []string{"NoNewPrivileges", "Protect", "Private"}},
		{[]string{"--passphrase-file", pass}, []string{"ExecStart=/bin/sh --home " + home + " --as ops --passphrase-file " + pass + " listen --json --no-content --forever",
			"UMask=0077"}, []string{"LoadCredential", "PATH="}},
		// A service has the account's home folder, so the unit must name this
		// configuration.
		{nil, []string{`Environment="XDG_CONFIG_HOME=` + s.Dir + `/.config"`}, nil},
	} {
		unit := s.Must(append([]string{"listen", "unit", "--program", "/bin/sh"}, c.args...)...) + "\n"
		for _, want := range c.want {
			if !strings.Contains(unit, "\n"+want+"\n") {
				t.Errorf("%v: the unit has no %s\n%s", c.args, want, unit)
			}
		}
		for _, not := range append(c.not, "secret") {
			if strings.Contains(unit, not) {
				t.Errorf("%v: the unit has %s", c.args, not)
			}
		}
		verifyUnit(t, unit)
	}
	for _, args := range [][]string{{"--json"}, {"--exec"}, {"--passphrase-fd", "3"}, {"--exec", "--", "./nowhere"}, {"--poll", "-1"}, {"--poll", "604801"}, {"--types", "nothing"}, {"--exec", "--", "sh", "a\x1bb"}} {
		if r := s.Try(append([]string{"listen", "unit"}, args...)...); r.Status != apperr.ExitUsage {
			t.Errorf("%v: status %d: %s", args, r.Status, r.Out)
		}
	}
}

// verifyUnit checks a unit with systemd-analyze, if that is installed.
func verifyUnit(t *testing.T, unit string) {
	t.Helper()
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Log("systemd-analyze is not installed: the unit was not verified")
		return
	}
	file := filepath.Join(t.TempDir(), "ace-listen.service")
	// The manual page is not where systemd looks for it.
	clitest.MustWrite(t, file, strings.ReplaceAll(unit, "Documentation=man:ace-listen(1)\n", ""))
	out, err := exec.Command(analyze, "verify", file).CombinedOutput()

	// A system unit names the user who runs the test, and systemd warns if that is nobody.
	out = regexp.MustCompile(`.*Special user \S+ configured.*\n`).ReplaceAll(out, nil)
	if err != nil || len(out) > 0 {
		t.Errorf("verify: %v: %s\n%s", err, out, unit)
	}
}
