package app

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/meshhost"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
	"github.com/ace-toolkit/ace/keystore"
)

// RunOptions configure [Session.Run].
type RunOptions struct {
	// PollSeconds, if positive, polls the relay instead of keeping a stream open.
	PollSeconds int64
	// NoUpkeep leaves upkeep to another process. Due messages are still retried.
	NoUpkeep bool
	// Forever retries after failures that can end without a restart: an
	// unreachable relay, a portal or proxy that answers in its place, a wrong clock, an
	// expired key, a failing passphrase source.
	Forever bool
	// Follow receives in the background: Run leaves the role to a listener or a pull,
	// and takes over whenever no other process receives. Without it, Run is a listener.
	// It takes the role from a background receiver, and fails with lock_busy only
	// beside another listener.
	Follow bool
	// OnAlive, if not nil, is called whenever the receive loop makes progress.
	OnAlive func()
	// Worker, if not nil, runs concurrently with receiving. It is cancelled and
	// started again when the endpoint is replaced. Its error ends Run.
	Worker func(context.Context) error
	// CanReopen, if not nil, can postpone changed settings. It is called at least every
	// second, with the seconds since the change, until it returns true.
	CanReopen func(seconds int) bool
	// Reporter, if not nil, runs like Worker and adds events of its own, such as Event.Failures.
	Reporter func(ctx context.Context, on func(Event))
	// Mesh, if not nil, runs the mesh node even if the configuration does not.
	// With a node, Run behaves as with Forever.
	Mesh *meshhost.Options
}

// Event is something that happened during [Session.Run]. One field is set, except
// that Following can accompany a connection event.
type Event struct {
	core.Event
	// Upkeep is the report of an upkeep run.
	Upkeep *core.UpkeepReport
	// Failures describes messages that expired or were rejected, and lapsed contacts.
	Failures []string
	// Shown accompanies Failures. The consumer calls it once it has shown them, or with the
	// error that prevented that.
	Shown func(error)
	// ConfigReloaded reports that changed rules of the configuration are in force.
	ConfigReloaded bool
	// Following is the other process that receives; see RunOptions.Follow. It is
	// reported with that process's connection state, whenever either changes. A
	// connection event without it means that this process has taken over.
	Following *fault.Holder
	// MeshStarted precedes the other events of a mesh node.
	MeshStarted *meshhost.Started
	// Mesh is a change of a link or of a packet in custody.
	Mesh *mesh.Event
}

// ReopenError is a failure to open the identity again after its keys or settings
// changed.
type ReopenError struct{ error }

// Unwrap returns the cause.
func (e ReopenError) Unwrap() error { return e.error }

// retrySeconds is the pause before RunOptions.Forever tries again.
const retrySeconds = 30

// runner is one call of [Session.Run].
type runner struct {
	RunOptions
	session *Session
	on      func(Event)
	config  configFollower
	mesh    *meshhost.Runner
	role    *receiver.Role
	chains  map[string]int64 // the length at which each peer's reply chain was last reported
	hadRole bool             // this listener has received; only the receiving goroutine uses it

	notifiedOfOther int64 // the publication of another installation that was last reported to the owner
}

// Run receives messages, retries the Outbox and does upkeep until ctx is cancelled
// or receiving fails. It follows changes that other processes make to the
// identity's keys, settings and configuration. It calls on with one event at a time.
// If on blocks, receiving continues and the events are queued.
func (s *Session) Run(ctx context.Context, o RunOptions, on func(Event)) error {
	a := s.app
	s.ran.Store(true)
	if s.Relay() == "" && o.Mesh == nil && !a.UsesMesh(s.Identity()) {
		return s.app.ErrNoRelay(s.Identity())
	}
	if o.OnAlive != nil {
		s.onAlive.Store(&o.OnAlive)
		defer s.onAlive.Store(nil)
	}
	role, events := s.newRole(), &eventQueue{consume: func(e Event) {
		defer s.Hold()()
		on(e)
	}}
	if !o.Follow { // a follower shows the store, so it can miss events
		events.onFull = role.SetBlocked
	}
	defer events.drain()
	defer role.Release()
	r := &runner{RunOptions: o, session: s, on: events.send, role: role, config: configFollower{app: a, stray: a.WarnOfStrayRules(a.Config(), nil)}}
	r.mesh = r.newMeshRunner()
	defer r.mesh.Close()
	if !o.Follow {
		// The listener waits for any other holder once it runs; see receiveAsListener.
		if err := takeOver(ctx, role, startTimeout); refusesListener(err) {
			return err
		}
		r.hadRole = role.Receiving()
	}
	publish := sync.OnceFunc(func() { s.PublishBeforeReceiving(ctx) })
	for first := true; ; first = false {
		if err := a.settleRestored(ctx, s, true); err != nil {
			return err
		}
		if err := r.startMesh(ctx, first); err != nil {
			return err
		}
		if !o.NoUpkeep {
			publish()
		}
		err := r.runEndpoint(ctx)
		switch {
		case errors.Is(err, keystore.ErrReplaced):
			r.reconnecting(0, err)
			err = r.reloadKeys(ctx)
		case errors.Is(err, errSettingsChanged):
			r.reconnecting(0, errSettingsChanged)
			err = s.ReloadSettings(context.WithoutCancel(ctx))
		default:
			return err
		}
		if err != nil {
			return ReopenError{err}
		}
	}
}

// runEndpoint runs the current endpoint until it fails or has to be replaced.
func (r *runner) runEndpoint(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	tasks := []func(context.Context) error{r.suspendable(r.followSettings), r.suspendable(r.maintain), r.suspendable(r.reportWarnings)}
	if r.Reporter != nil {
		tasks = append(tasks, func(ctx context.Context) error {
			r.Reporter(ctx, r.on)
			return nil
		})
	}
	if r.Worker != nil {
		tasks = append(tasks, r.Worker)
	}
	var running sync.WaitGroup
	failures := make([]error, len(tasks))
	for i, task := range tasks {
		running.Go(func() {
			if failures[i] = task(ctx); failures[i] != nil {
				stop()
			}
		})
	}
	receive := r.receiveAsListener
	if r.Follow {
		receive = r.receiveAsFollower
	}
	err := r.suspendable(receive)(ctx)
	stop()
	running.Wait()
	err = errors.Join(err, errors.Join(failures...))
	if err != nil { // each task reports a migrated store in its own way
		if newer := r.session.checkStoreVersion(context.WithoutCancel(ctx)); newer != nil {
			return newer
		}
	}
	return err
}

// warningInterval is the shortest time between two checks of reportWarnings.
const warningInterval = time.Second

// reportWarnings checks after each change of the store for what the owner must know.
func (r *runner) reportWarnings(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	changes := r.session.watchStore(ctx)
	defer finish(stop, changes)
	for ctx.Err() == nil {
		r.reportChains(ctx)
		r.reportOtherInstallation(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(warningInterval):
			<-changes
		}
	}
	return nil
}

// suspendable returns a task that ends before Ctrl-Z stops the process, and starts
// again when the process continues.
func (r *runner) suspendable(task func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error { return r.session.app.Options.Suspend.Run(ctx, task) }
}

// checkStoreVersion fails only if a newer release has migrated the store.
func (s *Session) checkStoreVersion(ctx context.Context) error {
	if err := s.Endpoint().Store().CheckVersion(ctx); errors.Is(err, store.ErrNewer) {
		return apperr.SetHint(err, "a newer ace has upgraded the store while this process ran; start the command again with that release")
	}
	return nil
}

// maintain retries due messages and does upkeep. It returns an error when another
// process has replaced the signing key: an open stream signs nothing and would not
// notice.
func (r *runner) maintain(ctx context.Context) (replaced error) {
	ctx, stop := context.WithCancel(ctx)
	s := r.session
	changes := s.watchStore(ctx)
	defer finish(stop, changes)
	s.Endpoint().Keep(ctx, core.KeepOptions{NoUpkeep: r.NoUpkeep, Changes: changes, PutOff: s.settingsChanged, OnUpkeep: func(u core.UpkeepReport) {
		r.on(Event{Upkeep: &u})
		if err := s.Keys().CheckCurrent(); errors.Is(err, keystore.ErrReplaced) {
			replaced = err
			stop()
		}
	}})
	return replaced
}

// refusesListener reports whether an error of takeOver ends a listener that is starting.
func refusesListener(err error) bool {
	return err != nil && (!errors.Is(err, fault.LockBusy) || receiver.IsListener(receiver.HolderOf(err)))
}

// receiveAsListener waits for the role and receives. The listener keeps the role while
// its endpoint is replaced, but not while it is suspended.
func (r *runner) receiveAsListener(ctx context.Context) error {
	defer func() {
		if suspend.Requested(ctx) {
			r.role.Release()
		}
	}()
	for reported := ""; ; {
		err := takeOver(ctx, r.role, time.Second)
		switch {
		case err == nil:
			r.hadRole = true
			return r.receive(ctx)
		case !errors.Is(err, fault.LockBusy), refusesListener(err) && !r.hadRole:
			return err
		case err.Error() != reported && ctx.Err() == nil:
			reported = err.Error()
			r.reconnecting(1, err)
		}
		r.session.reportAlive()
		if !sleep(ctx, 1) {
			return nil
		}
	}
}

// receiveAsFollower receives in the background, and otherwise reports the state of the
// process that does.
func (r *runner) receiveAsFollower(ctx context.Context) error {
	var last receiver.State
	receive := func(ctx context.Context) error {
		last = receiver.State{}
		return r.receive(ctx)
	}
	return r.session.inBackground(ctx, r.role, receive, func(state *receiver.State) {
		if state.Holder == last.Holder && state.Fault() == last.Fault() && slices.Equal(state.Relays, last.Relays) {
			return
		}
		last = *state
		for _, e := range followedEvents(state, r.session.Now()) {
			r.on(e)
		}
	})
}

// receive receives until ctx is cancelled or a failure is not to be retried. The caller
// has taken the role.
func (r *runner) receive(ctx context.Context) error {
	s := r.session
	for s.publishConnecting(r.role, r.PollSeconds); ; {
		err := s.listenAs(ctx, r.role, r.PollSeconds, func(e core.Event) { r.on(Event{Event: e}) })
		if errors.Is(err, kel.ErrDelegationEnded) {
			if stale := s.Keys().CheckCurrent(); stale != nil {
				return stale
			}
		}
		wait := int64(retrySeconds)
		switch {
		case ctx.Err() != nil:
			return err
		case errors.Is(err, fault.LockBusy): // another process is writing to the store
			wait = 1
		case !recoverable(err) || !r.Forever && !r.mesh.On():
			return err
		}
		r.reconnecting(wait, err)
		if !sleep(ctx, wait) {
			return nil
		}
	}
}

func (r *runner) reconnecting(seconds int64, cause error) {
	c := core.ConnectionEvent{State: receiver.Reconnecting, InSeconds: seconds, Reason: cause.Error()}
	r.session.publishConnection(r.role, c)
	r.on(Event{Event: core.Event{Kind: core.EventConnection, Connection: &c}})
}

// sleep waits for some seconds. It returns false if ctx is cancelled first.
func sleep(ctx context.Context, seconds int64) bool {
	return backoff.Sleep(ctx, time.Duration(seconds)*failpoint.Second()) == nil
}

// recoverable reports whether an error can clear without a restart: a transient
// failure, a response that is not the relay's, a clock that is not set yet, or an
// expired signing key.
func recoverable(err error) bool {
	return fault.CodeOf(err).Category() == fault.Transient || isForeignResponse(err) ||
		apperr.RemoteIs(err, fault.StaleTimestamp) || errors.Is(err, kel.ErrDelegationEnded)
}

// isForeignResponse reports whether err is an HTTP refusal without a code of 07#errors.
// A relay always states one, so a captive portal or a proxy has answered.
func isForeignResponse(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Status == 0 {
		return false
	}
	_, known := relayapi.Statuses()[fault.Code(f.Remote)]
	return !known
}
