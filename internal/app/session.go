package app

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/meshhost"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/base/combine"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/sys/filewatch"
	"github.com/ace-toolkit/ace/keystore"
)

// Session is an identity with its keys unlocked and its endpoint open. It is safe
// for concurrent use. It stays valid when [Session.Run] replaces the endpoint after
// a change of keys or settings.
type Session struct {
	app            *App
	Policy         atomic.Pointer[sessionPolicy]
	onAlive        atomic.Pointer[func()] // RunOptions.OnAlive of the current Run
	mesh           *meshhost.Host
	role           atomic.Pointer[receiver.Role] // the role under which the endpoint receives, or nil
	forAgent       atomic.Bool                   // see ServeAgent
	audits         combine.Calls[store.Audit, error]
	ran            atomic.Bool            // Run has been called
	warnedOfOther  atomic.Int64           // see warnOfOtherInstallation
	outcome        atomic.Pointer[string] // see SetOutcome
	files          filewatch.Watcher
	saved          savedConfig
	stopBackground func() // ends the work of Options.Background; may be nil
	removePause    func() // ends the pausing of the store before Ctrl-Z; may be nil
	movingTo       string // the relay of [Session.PlanMove], which is not stored yet

	agent atomic.Pointer[agents.Agent] // of the process; see Agent

	nextReload atomic.Pointer[chan struct{}] // nil while nothing waits; see NextReload

	mu      sync.Mutex
	current opened
	lease   *lease   // of current
	retired []*lease // of the endpoints that wait to be closed, oldest first

	typedNames sync.Map // by ACE ID; see [Session.NoteTypedName]
}

// opened is the part of a session that a change of keys or settings replaces.
type opened struct {
	endpoint *core.Endpoint
	id       *Identity
	keys     *keystore.Unlocked
	relay    string
}

func (s *Session) state() opened {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Endpoint returns the current endpoint. Code that runs concurrently with
// [Session.Run] must call [Session.Hold] first.
func (s *Session) Endpoint() *core.Endpoint { return s.state().endpoint }

// Identity returns the identity with the settings that the session follows.
func (s *Session) Identity() *Identity { return s.state().id }

// Keys returns the unlocked keys. They are valid as long as [Session.Endpoint] is.
func (s *Session) Keys() *keystore.Unlocked { return s.state().keys }

// Relay returns the URL of the home relay, or "" if there is none.
func (s *Session) Relay() string { return s.state().relay }

// ACEID returns the identity's ACE ID.
func (s *Session) ACEID() string { return s.Endpoint().ACEID() }

// Now returns the current time in Unix seconds.
func (s *Session) Now() int64 { return s.app.Now() }

// Use calls f with the current endpoint, under a [Session.Hold].
func (s *Session) Use(f func(*core.Endpoint) error) error {
	defer s.Hold()()
	return f(s.Endpoint())
}

// Hold keeps the current endpoint and keys open until release is called, and also those that
// replace them in the meantime. Calls may nest.
//
// Operations do not call Hold. A goroutine that runs beside [Session.Run] calls it once for
// each unit of work, such as an MCP call, and releases it before it waits for the next one. A
// command that does one thing at a time needs no hold.
func (s *Session) Hold() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lease
	l.holds++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		l.holds--
		s.closeRetired()
	}
}

// lease counts the holds that began while one endpoint was current.
type lease struct {
	holds int
	close func() // set when the endpoint is retired
}

// replace makes next the current state and retires the previous one.
func (s *Session) replace(next opened) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retire(next.keys)
	s.current, s.lease = next, &lease{}
}

// retire closes the current endpoint once nothing holds it, and clears its keys unless they
// are keep. The caller holds mu.
func (s *Session) retire(keep *keystore.Unlocked) {
	old := s.current
	if old.endpoint == nil || s.lease.close != nil {
		return
	}
	s.lease.close = func() {
		old.endpoint.Close() // every change is already committed
		if old.keys != keep {
			old.keys.Destroy()
		}
	}
	s.retired = append(s.retired, s.lease)
	s.closeRetired()
}

// closeRetired closes endpoints in the order of their retirement, because the holder of an
// older one may also use the newer ones. The caller holds mu.
func (s *Session) closeRetired() {
	for len(s.retired) > 0 && s.retired[0].holds == 0 {
		s.retired[0].close()
		s.retired = slices.Delete(s.retired, 0, 1)
	}
}

// Close closes the endpoint and clears the keys, as soon as nothing holds
// them. [Session.Run] must have returned.
func (s *Session) Close() {
	if s.stopBackground != nil {
		s.stopBackground()
	}
	if on := s.app.Options.OnClose; on != nil && s.Endpoint() != nil && !s.ran.Load() {
		on(s)
	}
	if s.removePause != nil {
		defer s.removePause()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retire(nil)
}

// pauseStore keeps a suspended process from holding a lock of the store.
func (s *Session) pauseStore(ctx context.Context) (resume func()) {
	return s.Endpoint().Store().Pause(ctx)
}

func (s *Session) reportAlive() {
	if role := s.role.Load(); role != nil {
		role.Progress()
	}
	if f := s.onAlive.Load(); f != nil {
		(*f)()
	}
}

// App returns the App that opened the session.
func (s *Session) App() *App { return s.app }

// Neighbours returns the ACE IDs of the peers that have a direct link.
func (s *Session) Neighbours(ctx context.Context) []string {
	return s.Identity().Mesh().Neighbours(ctx)
}

// SetOutcome records the message whose failure the command reports as its result, so that
// the command does not also warn of it when the session closes.
func (s *Session) SetOutcome(messageID string) { s.outcome.Store(&messageID) }

// OutcomeID returns the message of the last [Session.SetOutcome], or "".
func (s *Session) OutcomeID() string {
	if id := s.outcome.Load(); id != nil {
		return *id
	}
	return ""
}
