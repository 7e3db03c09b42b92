// Package apptest gives the tests of internal/app and its packages a real relay and
// published identities.
package apptest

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
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// Main is the TestMain of a package that uses this one.
func Main(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	testnet.DisableDNS()
	os.Exit(m.Run())
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// StartRelay serves a relay on loopback until stop is called or the test ends.
func StartRelay(t testing.TB) (url string, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", testnet.Reserve(t).String())
	Must(t, err)
	url, err = relaysvc.LoopbackURL(listener.Addr())
	Must(t, err)
	server, err := relaysvc.New(relaysvc.Config{Development: true, PublicURL: url, DBPath: filepath.Join(t.TempDir(), "relay", "relay.db")})
	Must(t, err)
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

// NewApp returns an App with an empty data folder and a private environment.
func NewApp(t testing.TB) *app.App {
	t.Helper()
	dir := t.TempDir()
	a, err := app.New(app.Options{
		Home: filepath.Join(dir, "data"), Timeout: time.Minute, Command: "test",
		Process: config.Process{Getenv: func(name string) (string, bool) { return map[string]string{"HOME": dir}[name], name == "HOME" }, Unsetenv: func(string) {}},
	}, app.UI{})
	Must(t, err)
	return a
}

// User is a published identity in its own data folder, with an open session.
type User struct {
	*app.Session
	t   testing.TB
	app *app.App
}

// NewUser publishes an identity whose handle is its name.
func NewUser(t testing.TB, relay, name string) *User {
	t.Helper()
	u := &User{t: t, app: NewApp(t)}
	Create(t, u.app, relay, name, nil)
	u.Open(name)
	_, err := u.Publish(t.Context(), core.PublishOptions{})
	Must(t, err)
	return u
}

// Create makes an identity with an open card, and does not publish it.
func Create(t testing.TB, a *app.App, relay, name string, passphrase []byte) *app.Identity {
	t.Helper()
	id, err := a.CreateIdentity(t.Context(), app.NewIdentity{
		Name: name, Passphrase: passphrase, NextRootPath: filepath.Join(t.TempDir(), "keys", "next-root"),
		Settings: config.Settings{Relay: relay, Dev: true, Handle: name, Contact: descriptor.ContactOpen, Profiles: []string{profile.TextID}},
	})
	Must(t, err)
	return id
}

// Open replaces the session with a new one.
func (u *User) Open(name string) {
	u.t.Helper()
	s, err := u.app.Open(u.t.Context(), name, app.Online)
	Must(u.t, err)
	u.t.Cleanup(func() { s.Close() })
	u.Session = s
}

// Configure replaces the configuration file. It does not affect the open session.
func (u *User) Configure(text string) {
	u.t.Helper()
	dir := filepath.Join(u.app.ConfigDir(), "ace")
	Must(u.t, os.MkdirAll(dir, 0o700))
	Must(u.t, os.WriteFile(filepath.Join(dir, "config.toml"), []byte(text), 0o600))
}

// Restart applies a configuration as a new process would.
func (u *User) Restart(configuration string) {
	u.t.Helper()
	u.Configure(configuration)
	Must(u.t, errors.Join(u.app.LoadConfig()...))
	u.Open(u.Identity().Name)
}

// Receive pulls from the relay.
func (u *User) Receive() {
	u.t.Helper()
	_, err := u.Pull(u.t.Context(), 0, func(core.Event) {})
	Must(u.t, err)
}

// Connect makes peer a contact with a petname.
func (u *User) Connect(peer *User) {
	u.t.Helper()
	ctx, name := u.t.Context(), peer.Identity().Name
	id, err := peers.Of(u.Session).Resolve(ctx, peer.Handle())
	Must(u.t, err)
	_, err = peers.Of(u.Session).Connect(ctx, peers.ConnectRequest{Peer: id})
	Must(u.t, err)
	peer.Receive()
	_, err = peers.Of(peer.Session).AcceptRequest(ctx, u.ACEID(), "")
	Must(u.t, err)
	u.Receive()
	Must(u.t, u.Endpoint().SetName(ctx, id, name))
}

// Handle returns the address @name@host.
func (u *User) Handle() string {
	return "@" + u.Identity().Name + "@" + strings.TrimPrefix(u.Relay(), "http://")
}

// ExpectInbox pulls and compares the texts in the inbox with want, in any order.
func (u *User) ExpectInbox(want ...string) {
	u.t.Helper()
	u.Receive()
	messages, err := u.Endpoint().Inbox(u.t.Context(), core.InboxFilter{Type: profile.TextID})
	Must(u.t, err)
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

// Contacts returns alice and her contact bob.
func Contacts(t testing.TB) (alice, bob *User) {
	t.Helper()
	relay, _ := StartRelay(t)
	alice, bob = NewUser(t, relay, "alice"), NewUser(t, relay, "bob")
	alice.Connect(bob)
	return alice, bob
}
