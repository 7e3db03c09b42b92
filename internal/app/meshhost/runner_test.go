package meshhost_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/meshhost"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/keystore"
)

// node is a user's runner, with what it has reported.
type node struct {
	*meshhost.Runner
	allowed bool
	listen  []string
	linked  chan struct{}
}

func newNode(t *testing.T, u *apptest.User, options *meshhost.Options) *node {
	n := &node{allowed: true, linked: make(chan struct{}, 16)}
	host := meshhost.New(meshhost.Owner{
		Dir: u.Identity().Mesh(), Process: u.App().MeshProcess(), Changes: u.Changes,
		Borrow: func() (*core.Endpoint, *keystore.Unlocked, func()) { return u.Endpoint(), u.Keys(), u.Hold() },
		Config: func() config.Mesh { return u.App().Config().MeshOf(u.Identity().Name) },
		URLs:   func() wire.URLPolicy { return u.App().URLPolicy(u.Identity()) },
	})
	n.Runner = host.Runner(options, meshhost.Observer{
		Started:  func(s meshhost.Started) { n.listen = s.Listen },
		Received: func(core.Event) {},
		Changed: func(e mesh.Event) {
			if e.Kind == mesh.EventLinkUp {
				n.linked <- struct{}{}
			}
		},
	}, func() bool { return n.allowed })
	t.Cleanup(n.Close)
	return n
}

func TestNodesLinkOverTheirAddresses(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	a := newNode(t, alice, &meshhost.Options{Listen: []string{"127.0.0.1:0"}})
	apptest.Must(t, a.Start(t.Context()))
	apptest.Must(t, newNode(t, bob, &meshhost.Options{Peers: a.listen}).Start(t.Context()))
	<-a.linked
	if got := alice.Identity().Mesh().Neighbours(t.Context()); !slices.Equal(got, []string{bob.ACEID()}) {
		t.Errorf("the neighbours are %q, want bob", got)
	}
}

func TestNodeMovesToTheRunnerThatIsAllowed(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	alice, ctx := apptest.NewUser(t, relay, "alice"), t.Context()
	dir := alice.Identity().Mesh()
	unconfigured := newNode(t, alice, nil)
	if unconfigured.Follow(ctx); unconfigured.Running() || dir.HadNode() {
		t.Fatal("a node started without a configuration")
	}
	first, second := newNode(t, alice, &meshhost.Options{}), newNode(t, alice, &meshhost.Options{})
	first.Follow(ctx)
	second.Follow(ctx)
	if !first.Running() || second.Running() || !second.Pending() {
		t.Fatalf("running: first %t, second %t; want only the first", first.Running(), second.Running())
	}
	if err := second.AwaitLock(ctx, 0); !errors.Is(err, fault.LockBusy) {
		t.Errorf("the lock of a running node: %v, want lock_busy", err)
	}
	first.allowed = false
	first.Follow(ctx)
	second.Follow(ctx)
	if first.Running() || !second.Running() {
		t.Errorf("running: first %t, second %t; want only the second", first.Running(), second.Running())
	}
}
