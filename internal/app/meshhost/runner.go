package meshhost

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
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/mesh/meshctl"
)

// Options run the mesh even if it is not configured. The addresses add to the
// configured ones.
type Options struct{ Listen, Peers []string }

// Started describes a node that has just started.
type Started struct {
	Listen   []string // the bound addresses
	Custody  bool
	Restored custody.Restored
}

const (
	// eventBuffer is how many events can wait for a slow consumer. Later ones
	// are dropped; the counters still include them.
	eventBuffer = 1024
	// retryDelay is the pause before a configuration that failed is tried again.
	retryDelay = 5 * time.Second
)

// Observer receives what a node reports.
type Observer struct {
	Started  func(Started) // precedes the other calls
	Received func(core.Event)
	Changed  func(mesh.Event) // a link, or a packet in custody
}

// Runner starts and stops the node of this process to keep it in line with the
// configuration. One goroutine uses it at a time.
type Runner struct {
	host    *Host
	options *Options // may be nil
	on      Observer
	allowed func() bool // reports whether this process may run the node now

	applied *config.Mesh // nil before the first success
	stop    func()       // nil while no node runs
	failed  *config.Mesh // the last configuration that could not be applied
	retryAt time.Time    // for failed, if no node runs
	warned  string       // the last reported failure
}

// Runner returns a runner that has not started a node. Its user must call [Runner.Close].
func (h *Host) Runner(options *Options, on Observer, allowed func() bool) *Runner {
	return &Runner{host: h, options: options, on: on, allowed: allowed}
}

// Running reports whether this process runs the node.
func (r *Runner) Running() bool { return r.stop != nil }

// wanted returns the configuration that should be in force.
func (r *Runner) wanted() config.Mesh {
	c := r.host.owner.Config()
	if r.options != nil {
		c = c.WithAddresses(r.options.Listen, r.options.Peers)
	}
	return c.WithHome(r.host.owner.Home)
}

// On reports whether a node should run. It is safe for concurrent use.
func (r *Runner) On() bool { return r.options != nil || r.wanted().On() }

// Pending reports whether Follow has work left even if no file changes.
func (r *Runner) Pending() bool { return r.failed != nil || r.stop == nil && r.On() }

// Start applies the configuration for the first time, and returns a failure instead of
// retrying it.
func (r *Runner) Start(ctx context.Context) error {
	c := r.wanted()
	err := r.apply(ctx, c)
	if err == nil && r.options != nil && len(c.Links.Listen)+len(c.Links.Peers) == 0 && !c.Links.Discover {
		r.host.owner.Process.Warn("the node has no address, so it cannot link to a neighbour; give --listen or --peer, or set mesh.listen or mesh.peers")
	}
	return err
}

// AwaitLock waits until a background receiver has stopped its node.
func (r *Runner) AwaitLock(ctx context.Context, timeout time.Duration) error {
	lock, err := r.host.owner.Dir.lock(ctx, timeout, r.host.owner.Process)
	if err != nil {
		return err
	}
	return lock.Release()
}

// Follow applies a changed configuration, and stops or starts the node when it moves
// between processes. A failure is reported once and retried.
func (r *Runner) Follow(ctx context.Context) {
	if !r.allowed() {
		r.Close()
		return
	}
	if r.stop == nil {
		if _, held, _ := ownerfile.Held(r.host.owner.Dir.LockPath()); held {
			return // another process runs the node
		}
	}
	c := r.wanted()
	// A retry would interrupt the links of a node that runs with the previous addresses.
	waits := r.stop != nil && !reflect.DeepEqual(c.Links, r.applied.Links) || time.Now().Before(r.retryAt)
	if reflect.DeepEqual(&c, r.applied) || waits && reflect.DeepEqual(&c, r.failed) {
		return
	}
	err := r.apply(ctx, c)
	if err == nil {
		r.failed, r.warned = nil, ""
		return
	}
	r.failed, r.retryAt = &c, time.Now().Add(retryDelay)
	// With lock_busy, another process runs the node.
	if err.Error() != r.warned && !errors.Is(err, fault.LockBusy) && ctx.Err() == nil {
		r.warned = err.Error()
		r.host.owner.Process.Warn("the mesh configuration is not in force: %v", err)
	}
}

// apply puts a configuration in force. A change of [custody] keeps the links. A
// change of [mesh] restarts the node; if that fails, the previous links return.
func (r *Runner) apply(ctx context.Context, c config.Mesh) error {
	if err := c.Check(); err != nil {
		return err
	}
	previous, on := r.applied, c.On() || r.options != nil
	if node := r.host.node.Load(); node != nil && on && reflect.DeepEqual(c.Links, previous.Links) {
		if err := node.Configure(c.Custody); err != nil {
			return err
		}
		r.applied = &c
		return nil
	}
	wasRunning := r.stop != nil
	r.Close()
	var err error
	if on {
		err = r.open(ctx, c)
	} else {
		err = r.host.owner.Dir.eraseDisabledCustody(r.host.owner.Process)
	}
	if err == nil {
		r.applied = &c
		return nil
	}
	if !on || !wasRunning {
		return err
	}
	fallback := config.Mesh{Links: previous.Links, Custody: c.Custody}
	if r.open(ctx, fallback) == nil {
		r.applied = &fallback
	}
	return err
}

// open starts a node with its lock, its control socket and its event loop.
func (r *Runner) open(ctx context.Context, c config.Mesh) error {
	o := r.host.owner
	_, keys, release := o.Borrow()
	defer release()
	lock, err := o.Dir.Lock(o.Process)
	if err != nil {
		return err
	}
	events := make(chan mesh.Event, eventBuffer)
	host := newAdapter(r.host, r.on.Received)
	node, err := mesh.Start(ctx, mesh.Options{
		Config: c.Links, Custody: o.Dir.CustodyOptions(keys, c.Custody), Host: host, URLs: o.URLs(), Now: o.Process.Now,
		OnEvent: func(e mesh.Event) {
			select {
			case events <- e:
			default:
			}
		},
	})
	if err != nil {
		host.drain()
		return errors.Join(explainListen(err), lock.Release())
	}
	stopControl, err := meshctl.Serve(string(o.Dir), func(q meshctl.Request) (meshctl.Response, error) {
		return meshctl.OnNode(node, q, o.Process.Now().UnixMilli())
	})
	if err != nil {
		host.drain()
		return errors.Join(err, node.Close(), lock.Release())
	}
	r.host.node.Store(node)
	r.on.Started(Started{node.Status().Listen, c.Custody.Enabled, node.Restored()})
	close(host.started)

	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { r.host.recheckOnChange(watching, node) })
	running.Go(func() { r.report(watching, events) })
	r.stop = func() {
		host.drain()
		stopControl()
		r.host.node.Store(nil)
		err := node.Close()
		stopWatching()
		running.Wait()
		if err := errors.Join(err, lock.Release()); err != nil {
			o.Process.Warn("could not stop the mesh cleanly: %v", err)
		}
	}
	return nil
}

// report passes events on until ctx is cancelled and none is waiting.
func (r *Runner) report(ctx context.Context, events <-chan mesh.Event) {
	for ctx.Err() == nil || len(events) > 0 {
		select {
		case e := <-events:
			r.on.Changed(e)
		case <-ctx.Done():
		}
	}
}

// Close stops the node, if one runs.
func (r *Runner) Close() {
	if r.stop != nil {
		r.stop()
		r.stop, r.applied = nil, nil
	}
}

// recheckOnChange has the node examine its links and depositors after a commit to the
// store, at most once a second, so that a block takes effect promptly.
func (h *Host) recheckOnChange(ctx context.Context, node *mesh.Node) {
	for range h.owner.Changes(ctx) {
		node.Recheck()
		pause(ctx)
	}
}

// explainListen makes an address that cannot be bound a usage error.
func explainListen(err error) error {
	if errors.Is(err, fault.InvalidArgument) {
		err = &apperr.StatusError{Status: apperr.ExitUsage, Err: err}
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return apperr.SetHint(err, "choose another address; identities on one machine each need their own, in [identities.NAME.mesh]")
	}
	return err
}
