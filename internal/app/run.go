package app

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/failpoint"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/keystore"
)

// RunOptions configure [Session.Run].
type RunOptions struct {
	// PollSeconds, if positive, polls the relay instead of keeping a stream open.
	PollSeconds int64
	// NoUpkeep leaves upkeep to another process. Due messages are still retried.
	NoUpkeep bool
	// Forever retries after failures that can end without a restart: an
	// unreachable relay, a wrong clock, an expired key, a failing passphrase source.
	Forever bool
	// Follow waits while another process receives for the identity, and takes
	// over when that process exits. Without it, Run fails with lock_busy.
	Follow bool
	// OnAlive, if not nil, is called whenever the receive loop makes progress.
	OnAlive func()
	// Worker, if not nil, runs concurrently with receiving. It is cancelled and
	// started again when the endpoint is replaced. Its error ends Run.
	Worker func(context.Context) error
	// CanReopen, if not nil, can postpone changed settings. It is called every
	// second, with the number of earlier calls, until it returns true.
	CanReopen func(calls int) bool
	// Mesh, if not nil, runs the mesh node even if the configuration does not.
	// With a node, Run behaves as with Forever.
	Mesh *MeshOptions
}

// Event is something that happened during [Session.Run]. One field is set.
type Event struct {
	core.Event
	// Upkeep is the report of an upkeep run.
	Upkeep *core.UpkeepReport
	// ConfigReloaded reports that changed rules of the configuration are in force.
	ConfigReloaded bool
	// Following is the other process that receives; see RunOptions.Follow. It is
	// reported once a second. A connection event follows when this process takes over.
	Following *fault.Holder
	// MeshStarted precedes the other events of a mesh node.
	MeshStarted *MeshStarted
	// Mesh is a change of a link or of a packet in custody.
	Mesh *mesh.Event
}

// ReopenError is a failure to open the identity again after its keys or settings
// changed.
type ReopenError struct{ error }

// Unwrap returns the cause.
func (e ReopenError) Unwrap() error { return e.error }

const (
	// retrySeconds is the pause before RunOptions.Forever tries again.
	retrySeconds = 30
	// maxLockRetries is how often Run tries, once a second, to get the receive lock
	// back. A short command may take the lock while the endpoint is replaced.
	maxLockRetries = 60
)

// runner is one call of [Session.Run].
type runner struct {
	RunOptions
	session *Session
	on      func(Event)
	config  configFollower
	mesh    meshRunner
	hadLock atomic.Bool // this process has held the receive lock
}

// Run receives messages, retries the Outbox and does upkeep until ctx is cancelled
// or receiving fails. It follows changes that other processes make to the
// identity's keys, settings and configuration. It may call on concurrently.
func (s *Session) Run(ctx context.Context, o RunOptions, on func(Event)) error {
	a := s.app
	if s.Relay() == "" {
		return ErrNoRelay(s.Identity())
	}
	if o.OnAlive != nil {
		s.onAlive.Store(&o.OnAlive)
		defer s.onAlive.Store(nil)
	}
	r := &runner{RunOptions: o, session: s, on: on, config: configFollower{app: a, stray: a.WarnOfStrayRules(a.Config(), nil)}}
	r.mesh = meshRunner{session: s, options: o.Mesh, on: on}
	defer r.mesh.close()
	for {
		if err := a.settleRestored(ctx, s, true); err != nil {
			return err
		}
		if err := r.startMesh(ctx); err != nil {
			return err
		}
		err := r.runEndpoint(ctx)
		switch {
		case errors.Is(err, keystore.ErrReplaced):
			r.reconnecting(0, err)
			err = r.reloadKeys(ctx)
		case errors.Is(err, errSettingsChanged):
			r.reconnecting(0, errSettingsChanged)
			err = s.reloadSettings(context.WithoutCancel(ctx))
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
	tasks := []func(context.Context) error{r.followSettings, r.maintain}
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
	err := r.receive(ctx)
	stop()
	running.Wait()
	return errors.Join(err, errors.Join(failures...))
}

// maintain retries due messages and does upkeep. It returns an error when another
// process has replaced the signing key: an open stream signs nothing and would not
// notice.
func (r *runner) maintain(ctx context.Context) (replaced error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s := r.session
	s.Endpoint().Keep(ctx, core.KeepOptions{NoUpkeep: r.NoUpkeep, PutOff: s.settingsChanged, OnUpkeep: func(u core.UpkeepReport) {
		r.on(Event{Upkeep: &u})
		if err := s.Keys().CheckCurrent(); errors.Is(err, keystore.ErrReplaced) {
			replaced = err
			stop()
		}
	}})
	return replaced
}

// receive receives until ctx is cancelled or a failure is not to be retried.
func (r *runner) receive(ctx context.Context) error {
	for lockRetries := 0; ; {
		err := r.receiveOnce(ctx)
		busy := errors.Is(err, fault.LockBusy)
		following := busy && r.Follow
		if stale := r.session.Keys().CheckCurrent(); stale != nil && (following || errors.Is(err, kel.ErrDelegationEnded)) {
			return stale
		}
		wait := int64(1)
		switch {
		case ctx.Err() != nil && following:
			return nil
		case ctx.Err() != nil:
			return err
		case following:
			r.on(Event{Following: lockHolder(err)})
		case busy && r.hadLock.Load() && (lockRetries < maxLockRetries || r.mesh.isOn()):
			lockRetries++
			r.reconnecting(wait, err)
		case (r.Forever || r.mesh.isOn()) && recoverable(err):
			wait = retrySeconds
			r.reconnecting(wait, err)
		default:
			return err
		}
		if !sleep(ctx, wait) {
			return nil
		}
	}
}

func (r *runner) receiveOnce(ctx context.Context) error {
	if r.PollSeconds > 0 {
		return r.session.Poll(ctx, r.PollSeconds, r.report)
	}
	return r.session.Listen(ctx, r.report)
}

func (r *runner) report(e core.Event) {
	r.hadLock.Store(true)
	r.on(Event{Event: e})
}

func (r *runner) reconnecting(seconds int64, cause error) {
	r.report(core.Event{Connection: &core.ConnectionEvent{State: "reconnecting", InSeconds: seconds, Reason: cause.Error()}})
}

// lockHolder returns the process that a lock_busy error names, which is zero if
// it is unknown.
func lockHolder(err error) *fault.Holder {
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Holder != nil {
		return f.Holder
	}
	return &fault.Holder{}
}

// sleep waits for some seconds. It returns false if ctx is cancelled first.
func sleep(ctx context.Context, seconds int64) bool {
	select {
	case <-time.After(time.Duration(seconds) * failpoint.Second()):
		return true
	case <-ctx.Done():
		return false
	}
}

// recoverable reports whether an error can clear without a restart: a transient
// failure, a clock that is not set yet, or an expired signing key.
func recoverable(err error) bool {
	var f *fault.Error
	wrongClock := errors.As(err, &f) && f.Remote == string(fault.StaleTimestamp)
	return wrongClock || errors.Is(err, kel.ErrDelegationEnded) || fault.CodeOf(err).Category() == fault.Transient
}
