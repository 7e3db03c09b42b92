package rekey_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/keystore"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestMain(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	testnet.DisableDNS()
	failpoint.CheapKeys()
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startRelay serves a relay on loopback until stop is called or the test ends.
func startRelay(t *testing.T) (url string, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", testnet.Reserve(t).String())
	must(t, err)
	url, err = relaysvc.LoopbackURL(listener.Addr())
	must(t, err)
	server, err := relaysvc.New(relaysvc.Config{Development: true, PublicURL: url, DBPath: filepath.Join(t.TempDir(), "relay", "relay.db")})
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-served, server.Close()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return url, stop
}

// newApp returns an App with an empty data folder and a private environment.
func newApp(t *testing.T) *app.App {
	t.Helper()
	dir := t.TempDir()
	a, err := app.New(app.Options{
		Home: filepath.Join(dir, "data"), Timeout: time.Minute, Command: "test",
		Process: config.Process{Getenv: func(name string) (string, bool) { return map[string]string{"HOME": dir}[name], name == "HOME" }, Unsetenv: func(string) {}},
	}, app.UI{})
	must(t, err)
	return a
}

// machine is a data folder with a copy of the identity alice.
type machine struct {
	t   *testing.T
	app *app.App
	id  *app.Identity
}

var backupPassphrase = []byte("backup passphrase")

func newKeyFile(t *testing.T) string { return filepath.Join(t.TempDir(), "keys", "next-root") }

// newMachine creates and publishes alice. nextRoot is the file of her recovery key.
func newMachine(t *testing.T, relay string) (m *machine, nextRoot string) {
	t.Helper()
	m, nextRoot = &machine{t: t, app: newApp(t)}, newKeyFile(t)
	var err error
	m.id, err = m.app.CreateIdentity(t.Context(), app.NewIdentity{
		Name: "alice", NextRootPath: nextRoot,
		Settings: config.Settings{Relay: relay, Dev: true, Contact: descriptor.ContactOpen, Profiles: []string{profile.TextID}},
	})
	must(t, err)
	m.withSession(func(s *app.Session) error {
		_, err := s.Publish(t.Context(), core.PublishOptions{})
		return err
	})
	return m, nextRoot
}

func (m *machine) withSession(do func(*app.Session) error) {
	m.t.Helper()
	s, err := m.app.OpenAs(m.t.Context(), m.id)
	must(m.t, err)
	defer s.Close()
	must(m.t, do(s))
}

func (m *machine) log() *kel.State {
	m.t.Helper()
	log, err := m.id.Store.Log(m.app.Now())
	must(m.t, err)
	return log
}

func (m *machine) backup(withStore bool) []byte {
	m.t.Helper()
	dir := m.t.TempDir()
	o := keystore.BackupOptions{Path: filepath.Join(dir, "backup"), Passphrase: backupPassphrase}
	if withStore {
		o.Snapshot = filepath.Join(dir, "snapshot")
		m.withSession(func(s *app.Session) error { return s.Endpoint().Snapshot(m.t.Context(), o.Snapshot) })
	}
	contents, err := m.id.Store.Backup(o, m.app.Now())
	must(m.t, err)
	contents.Destroy()
	backup, err := os.ReadFile(o.Path)
	must(m.t, err)
	return backup
}

func restore(t *testing.T, a *app.App, backup []byte, o rekey.RestoreOptions) (*rekey.Restore, error) {
	t.Helper()
	o.Passphrase = backupPassphrase
	info, err := keystore.PeekBackup(bytes.NewReader(backup), o.Passphrase)
	must(t, err)
	return rekey.RestoreBackup(t.Context(), a, bytes.NewReader(backup), info, o)
}

// clone restores the keys on a second machine.
func (m *machine) clone() *machine {
	m.t.Helper()
	a := newApp(m.t)
	r, err := restore(m.t, a, m.backup(false), rekey.RestoreOptions{})
	must(m.t, err)
	second := &machine{m.t, a, r.Identity}
	second.withSession(func(*app.Session) error { return nil }) // settles the restored copy
	return second
}

const (
	online  = false
	offline = true
)

func (m *machine) options(offline bool) rekey.Options {
	now := m.app.Now()
	return rekey.Options{Now: now, NotAfter: now + 30*86400, Offline: offline}
}

// renew replaces the signing key.
func (m *machine) renew(offline bool) error {
	c, err := rekey.Begin(m.t.Context(), m.app, m.id, m.options(offline))
	if err != nil {
		return err
	}
	defer c.Close()
	c.PlanDelegation()
	if err := c.Delegate(); err != nil {
		return err
	}
	_, err = c.Finish(m.t.Context())
	return err
}

func nextRoots(t *testing.T, path string, log *kel.State) rekey.NextRoots {
	t.Helper()
	seed, err := keystore.NextRoot(path, log, nil)
	must(t, err)
	next := rekey.NextRoots{Current: seed, Path: newKeyFile(t)}
	t.Cleanup(next.Destroy)
	return next
}

// rotate replaces the root without asking or updating the relay.
func (m *machine) rotate(nextRoot string) {
	m.t.Helper()
	c, err := rekey.Begin(m.t.Context(), m.app, m.id, m.options(offline))
	must(m.t, err)
	defer c.Close()
	c.PlanRotation()
	must(m.t, c.Rotate(nextRoots(m.t, nextRoot, c.Log())))
}
