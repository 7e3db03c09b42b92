package app

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/custody"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/meshctl"
	"github.com/ace-toolkit/ace/internal/receiver"
)

// MeshOptions run the mesh even if it is not configured. The addresses add to the
// configured ones.
type MeshOptions struct{ Listen, Peers []string }

// MeshStarted describes a node that has just started.
type MeshStarted struct {
	Listen   []string // the bound addresses
	Custody  bool
	Restored custody.Restored
}

const (
	// meshEventBuffer is how many events can wait for a slow consumer. Later ones
	// are dropped; the counters still include them.
	meshEventBuffer = 1024
	// meshRetryDelay is the pause before a configuration that failed is tried again.
	meshRetryDelay = 5 * time.Second
)

// meshRunner keeps the node of one [Session.Run] call in line with the
// configuration. One goroutine uses it at a time.
type meshRunner struct {
	session *Session
	options *MeshOptions // may be nil
	on      func(Event)
	allowed func() bool // reports whether this process may run the node now

	began   bool
	applied *config.Mesh // nil before the first success
	stop    func()       // nil while no node runs
	failed  *config.Mesh // the last configuration that could not be applied
	retryAt time.Time    // for failed, if no node runs
	warned  string       // the last reported failure
}

// wanted returns the configuration that should be in force.
func (m *meshRunner) wanted() config.Mesh {
	c := m.session.app.Config().MeshOf(m.session.Identity().Name)
	if m.options != nil {
		c = c.WithAddresses(m.options.Listen, m.options.Peers)
	}
	return c.WithHome(m.session.app.homeDir())
}

// isOn reports whether a node should run. It is safe for concurrent use.
func (m *meshRunner) isOn() bool { return m.options != nil || m.wanted().On() }

// pending reports whether follow has work left even if no file changes.
func (m *meshRunner) pending() bool { return m.failed != nil || m.stop == nil && m.isOn() }

// mayRunMesh gives the node to a listener, and otherwise to any background receiver. A
// pull runs no node, so it leaves the links as they are.
func (r *runner) mayRunMesh() bool {
	if r.Follow {
		return !receiver.IsListener(r.role.Claimant())
	}
	return r.role.Announced()
}

// startMesh applies the mesh configuration before an endpoint runs. A failure ends
// the run only at its start, and never with RunOptions.Follow.
func (r *runner) startMesh(ctx context.Context) error {
	m, s := &r.mesh, r.session
	first := !m.began
	m.began = true
	if r.Follow || !first || !r.role.Receiving() {
		m.follow(ctx)
		return nil
	}
	if m.isOn() {
		// The node reports readiness, so make the check of Listen first.
		if err := s.CheckPolicy(ctx); err != nil {
			return err
		}
		switch err := m.awaitLock(ctx); {
		case refusesListener(err):
			return err
		case err != nil:
			s.app.Warn("the mesh node starts when its lock is free: %v", err)
			return nil
		}
	}
	c := m.wanted()
	err := m.apply(ctx, c)
	if err == nil && m.options != nil && len(c.Links.Listen)+len(c.Links.Peers) == 0 && !c.Links.Discover {
		s.app.Warn("the node has no address, so it cannot link to a neighbour; give --listen or --peer, or set mesh.listen or mesh.peers")
	}
	return err
}

// awaitLock waits until a background receiver has stopped its node.
func (m *meshRunner) awaitLock(ctx context.Context) error {
	s := m.session
	lock, err := ownerfile.Wait(ctx, yieldTimeout, func() (*ownerfile.Lock, error) {
		return ownerfile.Acquire(s.Identity().MeshLockPath(), s.app.Options.Command, s.Now())
	})
	if err != nil {
		return err
	}
	return lock.Release()
}

// follow applies a changed configuration, and stops or starts the node when it moves
// between processes. A failure is reported once and retried.
func (m *meshRunner) follow(ctx context.Context) {
	if !m.allowed() {
		m.close()
		return
	}
	if m.stop == nil {
		if _, held, _ := ownerfile.Held(m.session.Identity().MeshLockPath()); held {
			return // another process runs the node
		}
	}
	c := m.wanted()
	// A retry would interrupt the links of a node that runs with the previous addresses.
	waits := m.stop != nil && !reflect.DeepEqual(c.Links, m.applied.Links) || time.Now().Before(m.retryAt)
	if reflect.DeepEqual(&c, m.applied) || waits && reflect.DeepEqual(&c, m.failed) {
		return
	}
	err := m.apply(ctx, c)
	if err == nil {
		m.failed, m.warned = nil, ""
		return
	}
	m.failed, m.retryAt = &c, time.Now().Add(meshRetryDelay)
	// With lock_busy, another process runs the node.
	if err.Error() != m.warned && !errors.Is(err, fault.LockBusy) && ctx.Err() == nil {
		m.warned = err.Error()
		m.session.app.Warn("the mesh configuration is not in force: %v", err)
	}
}

// apply puts a configuration in force. A change of [custody] keeps the links. A
// change of [mesh] restarts the node; if that fails, the previous links return.
func (m *meshRunner) apply(ctx context.Context, c config.Mesh) error {
	if err := c.Check(); err != nil {
		return err
	}
	previous, on := m.applied, c.On() || m.options != nil
	if node := m.session.mesh.Load(); node != nil && on && reflect.DeepEqual(c.Links, previous.Links) {
		if err := node.Configure(c.Custody); err != nil {
			return err
		}
		m.applied = &c
		return nil
	}
	wasRunning := m.stop != nil
	m.close()
	var err error
	if on {
		err = m.open(ctx, c)
	} else {
		err = m.session.app.eraseDisabledCustody(m.session.Identity())
	}
	if err == nil {
		m.applied = &c
		return nil
	}
	if !on || !wasRunning {
		return err
	}
	fallback := config.Mesh{Links: previous.Links, Custody: c.Custody}
	if m.open(ctx, fallback) == nil {
		m.applied = &fallback
	}
	return err
}

// open starts a node with its lock, its control socket and its event loop.
func (m *meshRunner) open(ctx context.Context, c config.Mesh) error {
	s := m.session
	defer s.hold()()
	id := s.Identity()
	lock, err := s.app.LockMesh(id)
	if err != nil {
		return err
	}
	events, linkUp := make(chan mesh.Event, meshEventBuffer), make(chan struct{}, 1)
	host := newMeshHost(s, func(e core.Event) { m.on(Event{Event: e}) })
	node, err := mesh.Start(ctx, mesh.Options{
		Config: c.Links, Custody: s.custodyOptions(c.Custody), Host: host, URLs: s.app.URLPolicy(id), Now: s.app.preciseNow,
		OnEvent: func(e mesh.Event) {
			select {
			case events <- e:
			default:
			}
			if e.Kind == mesh.EventLinkUp {
				select {
				case linkUp <- struct{}{}:
				default:
				}
			}
		},
	})
	if err != nil {
		host.drain()
		return errors.Join(explainListen(err), lock.Release())
	}
	stopControl, err := meshctl.Serve(id.Store.Dir(), func(q meshctl.Request) (meshctl.Response, error) {
		return meshctl.OnNode(node, q, s.app.preciseNow().UnixMilli())
	})
	if err != nil {
		host.drain()
		return errors.Join(err, node.Close(), lock.Release())
	}
	s.mesh.Store(node)
	m.on(Event{MeshStarted: &MeshStarted{node.Status().Listen, c.Custody.Enabled, node.Restored()}})
	close(host.started)

	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { recheckOnChange(watching, s, node) })
	running.Go(func() { m.report(watching, events) })
	offering, stopOffering := context.WithCancel(watching)
	running.Go(func() { s.offerQueued(offering, node, linkUp) })
	m.stop = func() {
		stopOffering()
		host.drain()
		stopControl()
		s.mesh.Store(nil)
		err := node.Close()
		stopWatching()
		running.Wait()
		if err := errors.Join(err, lock.Release()); err != nil {
			s.app.Warn("could not stop the mesh cleanly: %v", err)
		}
	}
	return nil
}

// report passes events on until ctx is cancelled and none is waiting.
func (m *meshRunner) report(ctx context.Context, events <-chan mesh.Event) {
	for ctx.Err() == nil || len(events) > 0 {
		select {
		case e := <-events:
			m.on(Event{Mesh: &e})
		case <-ctx.Done():
		}
	}
}

// close stops the node, if one runs.
func (m *meshRunner) close() {
	if m.stop != nil {
		m.stop()
		m.stop, m.applied = nil, nil
	}
}

// recheckOnChange has the node examine its links and depositors after a commit to the
// store, at most once a second, so that a block takes effect promptly.
func recheckOnChange(ctx context.Context, s *Session, node *mesh.Node) {
	for range s.Changes(ctx) {
		node.Recheck()
		sleep(ctx, 1)
	}
}

// explainListen makes an address that cannot be bound a usage error.
func explainListen(err error) error {
	if errors.Is(err, fault.InvalidArgument) {
		err = AsUsage(err)
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return apperr.Hintf(err, "choose another address; identities on one machine each need their own, in [identities.NAME.mesh]")
	}
	return err
}

// preciseNow is [App.Now] with fractions of a second. An injected clock has none.
func (a *App) preciseNow() time.Time {
	before := time.Now()
	seconds := a.Now()
	if after := time.Now(); before.Unix() <= seconds && seconds <= after.Unix() {
		return after
	}
	return time.Unix(seconds, 0)
}
