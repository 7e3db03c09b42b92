package app_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestMain(m *testing.M) {
	testsize.Tune()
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

// user is a published identity in its own data folder, with an open session.
type user struct {
	*app.Session
	t   *testing.T
	app *app.App
}

// newUser publishes an identity whose handle is its name.
func newUser(t *testing.T, relay, name string) *user {
	t.Helper()
	u := &user{t: t, app: newApp(t)}
	create(t, u.app, relay, name, nil)
	u.open(name)
	_, err := u.Publish(t.Context(), core.PublishOptions{})
	must(t, err)
	return u
}

func create(t *testing.T, a *app.App, relay, name string, passphrase []byte) *app.Identity {
	t.Helper()
	id, err := a.CreateIdentity(t.Context(), app.NewIdentity{
		Name: name, Passphrase: passphrase, NextRootPath: filepath.Join(t.TempDir(), "keys", "next-root"),
		Settings: config.Settings{Relay: relay, Dev: true, Handle: name, Contact: descriptor.ContactOpen, Profiles: []string{profile.TextID}},
	})
	must(t, err)
	return id
}

func (u *user) open(name string) {
	u.t.Helper()
	s, err := u.app.Open(u.t.Context(), name, app.Online)
	must(u.t, err)
	u.t.Cleanup(func() { s.Close() })
	u.Session = s
}

// configure replaces the configuration file. It does not affect the open session.
func (u *user) configure(text string) {
	u.t.Helper()
	dir := filepath.Join(u.app.ConfigDir(), "ace")
	must(u.t, os.MkdirAll(dir, 0o700))
	must(u.t, os.WriteFile(filepath.Join(dir, "config.toml"), []byte(text), 0o600))
}

// restart applies a configuration as a new process would.
func (u *user) restart(configuration string) {
	u.t.Helper()
	u.configure(configuration)
	must(u.t, errors.Join(u.app.LoadConfig()...))
	u.open(u.Identity().Name)
}

func (u *user) pull() {
	u.t.Helper()
	_, err := u.Pull(u.t.Context(), 0, func(core.Event) {})
	must(u.t, err)
}

// connect makes peer a contact with a petname.
func (u *user) connect(peer *user) {
	u.t.Helper()
	ctx, name := u.t.Context(), peer.Identity().Name
	id, err := u.Resolve(ctx, peer.handle())
	must(u.t, err)
	_, err = u.Connect(ctx, app.ConnectRequest{Peer: id})
	must(u.t, err)
	peer.pull()
	_, err = peer.AcceptRequest(ctx, u.ACEID(), "")
	must(u.t, err)
	u.pull()
	must(u.t, u.Endpoint().SetName(ctx, id, name))
}

func (u *user) handle() string {
	return "@" + u.Identity().Name + "@" + strings.TrimPrefix(u.Relay(), "http://")
}

func text(to, message string) app.SendRequest {
	return app.SendRequest{To: to, Body: wire.NewObject(wire.M("message", wire.NewString(message)))}
}

// expectInbox pulls and compares the texts in the inbox with want, in any order.
func (u *user) expectInbox(want ...string) {
	u.t.Helper()
	u.pull()
	messages, err := u.Endpoint().Inbox(u.t.Context(), core.InboxFilter{Type: profile.TextID})
	must(u.t, err)
	var got []string
	for _, m := range messages {
		member, _ := m.Body.Get("message")
		message, _ := member.AsString()
		got = append(got, message)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		u.t.Errorf("the inbox of %s has %q, want %q", u.Identity().Name, got, want)
	}
}

// contacts returns alice and her contact bob.
func contacts(t *testing.T) (alice, bob *user) {
	t.Helper()
	relay, _ := startRelay(t)
	alice, bob = newUser(t, relay, "alice"), newUser(t, relay, "bob")
	alice.connect(bob)
	return alice, bob
}
