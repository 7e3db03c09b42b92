package relaycmd

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
)

func (p *relayProcess) drain() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	p.ends(0)
}

func TestAdminCommandsReadTheConfiguration(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	data, backup := filepath.Join(s.Dir, "store"), filepath.Join(s.Dir, "backup")
	file := s.Write("relay.toml", "data = '"+data+"'\nadmin_socket = '"+data+"/other.sock'\nlimits.disk_floor = 4000000000000000")
	s.Says(33, "there is no store", "relay", "verify", "--config", file)
	s.Says(33, "there is no store", "relay", "backup", "-o", backup, "--config", file)
	if _, err := os.Stat(data); err == nil {
		t.Error("a command that only reads created the data folder")
	}
	p := startRelay(t, nil, nil, "ace", "relay", "serve", "--dev", "--config", file)
	for _, command := range []string{"id list", "handle list", "gc", "verify", "backup -o " + backup} {
		s.Must(append(strings.Fields("relay "+command), "--config", file)...)
	}
	s.Says(0, "limits.disk_floor", "relay", "status", "--config", file)
	s.Says(0, `"full":true`, "relay", "status", "--config", file, "--json")
	s.Says(2, "missing.toml", "relay", "status", "--config", filepath.Join(s.Dir, "missing.toml"))
	s.Says(31, "ace relay drain", "relay", "restore", "--adopt", "--config", file)
	s.Must("relay", "drain", "--config", file)
	p.ends(0)
	clitest.ValidateLines(t, s, "ace relay restore", s.Must("relay", "restore", "--adopt", "--config", file, "--json"))
}

func TestUnitHasNoStartLimit(t *testing.T) {
	t.Parallel()
	unit, _, _ := strings.Cut(clitest.NewStage(t).Must("relay", "unit", "--program", "/usr/bin/ace"), "[Service]")
	if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") {
		t.Error(unit)
	}
}

func TestPostgresDownAtStartOrLost(t *testing.T) {
	t.Parallel()
	server, s := pgtest.Start(t), clitest.NewStage(t)
	s.Env[databaseVariable] = server.URL()
	data := filepath.Join(s.Dir, "data")
	serve := []string{"relay", "serve", "--dev", "--data", data}
	server.Crash()
	s.Says(33, "check the host", append(serve, "--timeout", "1ms")...)

	// A waiting relay can be stopped, and otherwise starts when the database does.
	for _, outage := range []string{"continues", "ends"} {
		var out, log clitest.LockedBuffer
		io := s.IO("")
		io.Out, io.Err = &out, &log
		ctx, stop := context.WithCancel(t.Context())
		status := make(chan int, 1)
		go func() { status <- clitest.Run(ctx, serve, io) }()
		clitest.Eventually(t, "a report", func() bool { return strings.Contains(log.String(), "waiting for the database") })
		if outage == "ends" {
			server.Start()
			clitest.Eventually(t, "the ready line", func() bool { return strings.Contains(out.String(), `"ready"`) })
		}
		stop()
		if got := <-status; got != 0 || strings.Contains(log.String(), pgtest.Password) {
			t.Fatalf("exit status %d: %s", got, log.String())
		}
	}

	s.Env[databaseVariable] = strings.Replace(server.URL(), pgtest.Password, "wrong", 1)
	s.Says(33, "check the user and password", serve...)
	s.Env[databaseVariable] = server.Schema(t)
	s.Says(33, "holds no relay store", "relay", "verify", "--data", data)
	s.Must("relay", "reset", "--dry-run", "--data", data)
	s.Says(33, "ace relay reset", serve...)
	clitest.ValidateLines(t, s, "ace relay reset", s.Must("relay", "reset", "--data", data, "--yes", "--confirm", "postgres", "--json"))
	startRelay(t, []string{databaseVariable + "=" + s.Env[databaseVariable]}, nil, append([]string{"ace"}, serve...)...).drain()
}

// TestPostgresBesideRelease upgrades two instances one at a time and rolls back. The
// program in ACE_TEST_RELEASE is the first release with PostgreSQL.
func TestPostgresBesideRelease(t *testing.T) {
	t.Parallel()
	release := os.Getenv("ACE_TEST_RELEASE")
	if release == "" {
		t.Skip("set ACE_TEST_RELEASE to a released ace, or run .ci/run postgres in a checkout with its history")
	}
	url, s := pgtest.Start(t).URL(), clitest.NewStage(t)
	front := clitest.FreeAddress(t)
	serve := func(program, folder, listen string) *relayProcess {
		return startRelay(t, []string{databaseVariable + "=" + url}, nil,
			program, "relay", "serve", "--dev", "--data", filepath.Join(s.Dir, folder), "--listen", listen, "--public-url", "http://"+front)
	}
	conn := pgtest.Connect(t, url)
	// check registers a handle through the front instance and finds it at the other.
	check := func(handle string) {
		t.Helper()
		s.Must("init", "--allow-loopback", "--yes", "--name", handle, "--relay", "http://"+front, "--handle", handle)
		s.Must("pull", "--allow-loopback", "--as", handle)
		s.Says(0, handle, "relay", "handle", "list", "--data", filepath.Join(s.Dir, "back"))
		s.Must("relay", "handle", "reserve", handle+"-reserved", "--data", filepath.Join(s.Dir, "back"))
		var instances, restoredAt int64
		clitest.Must(t, conn.QueryRow(t.Context(), "SELECT (SELECT count(*) FROM instances), restored_at FROM relay").Scan(&instances, &restoredAt))
		if instances != 2 || restoredAt != 0 {
			t.Fatalf("%s: %d instances, and a new generation at %d", handle, instances, restoredAt)
		}
	}
	one, two := serve(release, "front", front), serve(release, "back", "127.0.0.1:0")
	check("before")
	two.drain()
	two = serve("ace", "back", "127.0.0.1:0")
	check("mixed")
	one.drain()
	one = serve("ace", "front", front)
	check("upgraded")
	two.drain()
	two = serve(release, "back", "127.0.0.1:0")
	check("rollback")
	s.Must("relay", "verify", "--data", filepath.Join(s.Dir, "back"))
	one.drain()
	two.drain()
}

func TestSenderIsToldThatTheRelayIsFull(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	address := clitest.FreeAddress(t)
	serve := []string{"ace", "relay", "serve", "--dev", "--data", filepath.Join(s.Dir, "store"), "--listen", address}
	s.Env["ACE_ALLOW_LOOPBACK"] = "1"
	roomy := startRelay(t, nil, nil, serve...)
	s.Must("init", "--yes", "--name", "ann", "--relay", "http://"+address)
	s.Must("init", "--yes", "--name", "bob", "--relay", "http://"+address, "--contact", "open", "--accept", "text")
	bob := s.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	s.Must("--as", "ann", "connect", bob)
	s.Must("--as", "bob", "pull")
	s.Must("--as", "ann", "pull")
	roomy.drain()
	full := startRelay(t, []string{"ACE_RELAY_LIMITS_DISK_FLOOR=4000000000000000"}, nil, serve...)
	defer full.drain()
	s.Says(0, "disk is full", "--as", "ann", "send", bob, "hello")
	s.Says(0, "relay_unavailable relay_full", "--as", "ann", "outbox", "list", "--jq", `.[] | "\(.last_error) \(.reason)"`)
	if r := s.Try("--as", "ann", "why", bob); !strings.Contains(r.Out, "disk is full") {
		t.Errorf("%+v", r)
	}
}
