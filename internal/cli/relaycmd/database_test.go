package relaycmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
)

const databaseVariable = "ACE_RELAY_DATABASE_URL"

func TestDatabaseSettings(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Says(2, "needs a PostgreSQL database", "relay", "restore", "--adopt")
	s.Says(2, "either the backup FILE or --adopt", "relay", "restore")
	for url, status := range map[string]int{"postgres://ace:secret@db.example/ace": 2, "postgres://ace@db.example/ace": 0} {
		file := s.Write("relay.toml", "public_url = 'https://relay.example'\ntrusted_proxies = ['127.0.0.1']\ndatabase.url = '"+url+"'")
		clitest.Must(t, os.Chmod(file, 0o644))
		s.Says(status, map[int]string{0: "is valid", 2: "EnvironmentFile"}[status], "relay", "check-config", "--strict", "--config", file, "--data", "/var/lib/ace-relay")
	}
	for url, status := range map[string]int{" postgres://ace:secret@db.example/ace\n": 0, "postgres://ace:1/secret@db.example/ace": 2} {
		s.Env[databaseVariable] = url
		for _, args := range []string{"check-config --print", "check-config --print --json", "serve --print-config"} {
			r := s.Try(strings.Fields("relay " + args + " --public-url https://relay.example")...)
			if r.Status != status || strings.Contains(r.Out+r.Err, "secret") || !strings.Contains(r.Out+r.Err, databaseVariable) {
				t.Errorf("%s: %+v", args, r)
			}
		}
	}
}

// TestPostgresOperation takes a relay from SQLite to two instances and back.
func TestPostgresOperation(t *testing.T) {
	t.Parallel()
	url, s := pgtest.Start(t).URL(), clitest.NewStage(t)
	address := clitest.FreeAddress(t)
	data, second, backup := filepath.Join(s.Dir, "one"), filepath.Join(s.Dir, "two"), filepath.Join(s.Dir, "backup")
	serve := func(data, listen string) *relayProcess {
		return startRelay(t, []string{databaseVariable + "=" + s.Env[databaseVariable]}, nil,
			"ace", "relay", "serve", "--dev", "--data", data, "--listen", listen, "--public-url", "http://"+address)
	}
	stop := func(p *relayProcess) {
		p.signal(syscall.SIGTERM)
		p.ends(0)
	}
	sqlite := serve(data, address)
	s.Must("init", "--allow-loopback", "--yes", "--relay", "http://"+address, "--handle", "alice")
	s.Says(2, "needs a PostgreSQL database", "relay", "migrate", "--data", data)
	s.Env[databaseVariable] = url
	s.Says(31, "ace relay drain", "relay", "migrate", "--data", data)
	stop(sqlite)

	s.Says(33, "ace relay migrate", "relay", "serve", "--dev", "--data", data)
	s.Says(33, "ace relay migrate", "relay", "backup", "-o", backup, "--data", data)
	for range 2 {
		clitest.ValidateLines(t, s, "ace relay migrate", s.Must("relay", "migrate", "--data", data, "--json"))
	}
	delete(s.Env, databaseVariable)
	s.Says(33, "was migrated to PostgreSQL", "relay", "serve", "--dev", "--data", data)
	s.Env[databaseVariable] = url

	one, two := serve(data, address), serve(second, "127.0.0.1:0")
	s.Must("pull", "--allow-loopback")
	s.Must("relay", "handle", "reserve", "admin", "--data", data)
	s.Says(0, "admin", "relay", "handle", "list", "--data", second)
	s.Says(0, "alice", "relay", "id", "list", "--data", second)
	s.Must("relay", "gc", "--data", second)
	status := s.Must("relay", "status", "--data", second, "--json")
	clitest.ValidateLines(t, s, "ace relay status", status)
	if strings.Count(status, " pid ") != 2 {
		t.Errorf("status does not list two instances: %s", status)
	}
	s.Must("relay", "backup", "-o", backup, "--data", second)
	s.Says(31, "stop all instances", "relay", "restore", backup, "--data", data)
	stop(one)
	stop(two)

	s.Must("relay", "verify", "--data", second)
	s.Must("relay", "backup", "-o", backup+"2", "--data", second)
	s.Says(2, "empty database", "relay", "reset", "--data", second)
	s.Says(33, "--force", "relay", "restore", backup, "--data", second)
	s.Must("relay", "restore", backup, "--data", second, "--force", "--yes", "--confirm", "postgres")
	s.Must("relay", "restore", "--adopt", "--data", second)
	audit, err := os.ReadFile(filepath.Join(second, "audit.log"))
	clitest.Must(t, err)
	if all := string(audit) + one.log.String() + two.log.String(); !strings.Contains(all, "adopt") || strings.Contains(all, pgtest.Password) {
		t.Errorf("logs: %s", all)
	}

	delete(s.Env, databaseVariable)
	s.Must("relay", "restore", backup, "--data", data, "--force", "--yes", "--confirm", "one")
	serve(data, address)
	s.Says(0, "alice", "relay", "id", "list", "--data", data)
}

func TestPostgresRestoresTheSelfSignedKey(t *testing.T) {
	t.Parallel()
	server, s, address := pgtest.Start(t), clitest.NewStage(t), clitest.FreeAddress(t)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(s.Dir, name))
		clitest.Must(t, err)
		return string(text)
	}
	// serve starts a relay on a new store and returns its folder, its key and its stop.
	serve := func(name string) (data, key string, stop func()) {
		data, s.Env[databaseVariable] = filepath.Join(s.Dir, name), server.Schema(t)
		p := startRelay(t, []string{databaseVariable + "=" + s.Env[databaseVariable]}, nil, "ace", "relay", "serve", "--self-signed", address, "--data", data)
		return data, read(name + "/self-signed.key"), func() {
			p.signal(syscall.SIGTERM)
			p.ends(0)
		}
	}
	running, stopped := filepath.Join(s.Dir, "running"), filepath.Join(s.Dir, "stopped")
	data, key, stop := serve("first")
	s.Must("relay", "backup", "-o", running, "--data", data)
	stop()
	s.Must("relay", "backup", "-o", stopped, "--data", data)

	s.Env[databaseVariable] = server.Schema(t)
	s.Says(0, "restored the TLS key", "relay", "restore", running, "--data", filepath.Join(s.Dir, "fresh"))
	data, _, stop = serve("started") // it creates a key that nobody trusts
	stop()
	s.Says(0, "restored the TLS key", "relay", "restore", stopped, "--data", data)
	if read("fresh/self-signed.key") != key || read("started/self-signed.key") != key {
		t.Error("a restored relay has another key")
	}

	// A folder that has lost its database may hold the successor of a stolen key.
	data, successor, stop := serve("replaced")
	stop()
	s.Env[databaseVariable] = server.Schema(t)
	s.Says(0, "keeps its TLS key", "relay", "restore", stopped, "--data", data)
	if read("replaced/self-signed.key") != successor || read("replaced/self-signed.key.backup") != key {
		t.Error("the restore has replaced a later key")
	}
}
