package tui

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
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
	failpoint.CheapKeys()
	testnet.DisableDNS()
	goleak.VerifyTestMain(m)
}

// epoch is the time on every clock of a test.
var epoch = time.Date(2026, 3, 12, 14, 2, 0, 0, time.UTC)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// world is a real relay and a data folder.
type world struct {
	testing.TB
	ctx        context.Context
	dir, relay string
	stopRelay  func()
	env        map[string]string
}

func newWorld(t testing.TB) *world {
	w := &world{TB: t, ctx: t.Context(), dir: t.TempDir()}
	check(os.Chmod(w.dir, 0o700))
	w.env = map[string]string{"HOME": w.dir, "XDG_RUNTIME_DIR": w.dir, "TERM": "xterm-256color", "COLORTERM": "truecolor"}
	listener := must(net.ListenTCP("tcp", testnet.Reserve(t)))
	w.relay = must(relaysvc.LoopbackURL(listener.Addr()))
	server := must(relaysvc.New(relaysvc.Config{Development: true, PublicURL: w.relay, DBPath: filepath.Join(w.dir, "relay.db"), Clock: epoch.Unix}))
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()
	w.stopRelay = sync.OnceFunc(func() {
		cancel()
		check(errors.Join(<-served, server.Close()))
	})
	t.Cleanup(w.stopRelay)
	w.configure("")
	return w
}

func (w *world) configure(text string) {
	check(os.WriteFile(filepath.Join(w.dir, "config.toml"), []byte(text), 0o600))
}

func (w *world) newApp(ui app.UI) (*app.App, error) {
	getenv := func(name string) (string, bool) {
		value, ok := w.env[name]
		return value, ok
	}
	return app.New(app.Options{
		Home: w.dir, ConfigFile: filepath.Join(w.dir, "config.toml"), Command: "ace", Now: epoch.Unix, AllowLoopback: true,
		Process: config.Process{Getenv: getenv},
	}, ui)
}

func (w *world) create(name string, passphrase []byte, days int64) {
	a := must(w.newApp(app.UI{}))
	keys := must(keystore.Create(keystore.CreateOptions{
		Dir: a.IdentityDir(name), NextRootPath: a.RecoveryPath(name), Passphrase: passphrase, Lifetime: days * 86400,
	}, epoch.Unix()))
	settings := config.Settings{
		Relay: w.relay, Dev: true, Contact: "open", Handle: name, Description: "The agent of " + name,
		Profiles: []string{profile.TextID, profile.CommerceID, task.ID, file.ID},
	}
	check(settings.Write(keys.Dir()))
}

// agent is an identity that a test uses without the TUI.
type agent struct {
	*app.Session
	ctx context.Context
}

func (w *world) join(name string) agent {
	w.create(name, nil, 90)
	s := must(must(w.newApp(app.UI{})).Open(w.ctx, name, app.Online))
	w.Cleanup(s.Close)
	must(s.Publish(w.ctx, core.PublishOptions{}))
	return agent{s, w.ctx}
}

// pair returns alice and her contact bob.
func (w *world) pair() (alice, bob agent) {
	alice, bob = w.join("alice"), w.join("bob")
	bob.ask(alice, "")
	alice.pull()
	must(peers.Of(alice.Session).AcceptRequest(w.ctx, bob.ACEID(), "bob"))
	bob.pull()
	return alice, bob
}

func (a agent) ask(peer agent, note string) {
	must(peers.Of(a.Session).Connect(a.ctx, peers.ConnectRequest{Peer: peer.ACEID(), Note: note}))
}

// pull receives, and returns the bodies of the new messages.
func (a agent) pull() (bodies []string) {
	must(a.Pull(a.ctx, 0, func(e core.Event) {
		if e.Message != nil {
			bodies = append(bodies, string(e.Message.Body.Canonical()))
		}
	}))
	return bodies
}

func (a agent) send(to agent, threadID, messageType, body string) core.Outgoing {
	return must(send.New(a.Session).Send(a.ctx, send.Request{To: to.ACEID(), ThreadID: threadID, Type: messageType, Body: must(wire.Parse([]byte(body), 8))}))
}

func (a agent) say(to agent, threadID, text string) core.Outgoing {
	return a.send(to, threadID, "", string(profile.TextBody(text).Canonical()))
}

// deliver sends a message and waits for its receipt.
func (a agent) deliver(to agent, threadID, messageType, body string) {
	must(send.New(a.Session).Wait(a.ctx, a.send(to, threadID, messageType, body), core.StateDelivered))
}

func (a agent) update(change func(*store.Tx) error) {
	check(a.Endpoint().Store().Update(a.ctx, change))
}

// add writes messages directly into the store.
func (a agent) add(texts ...mailboxtest.Text) {
	a.update(func(tx *store.Tx) error {
		for _, text := range texts {
			text.At = cmp.Or(text.At, epoch.Unix())
			must(mailboxtest.Add(tx, text))
		}
		return nil
	})
}
