package services

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

const (
	// startTimeout is the time to start a service, after the previous process has exited.
	startTimeout = time.Minute
	// startPoll is how often a command checks a service that is starting.
	startPoll = 100 * time.Millisecond
)

// Review shows how the definition in text differs from the installed one. At a terminal,
// it asks before the service loses its handler.
func (h *Host) Review(ctx context.Context, s service.Service, text string) error {
	if !service.Installed(s) {
		return nil
	}

	old := service.Read(s)
	next := s.Parse(text)
	for _, change := range old.Changes(next) {
		h.App.Say("for %s, this %s", s.Role.Title(), change)
	}

	losesHandler := old.Handler() != "" && next.Handler() == ""
	if !losesHandler {
		return nil
	}
	if err := h.confirmNoHandler(ctx, old.Handler()); err != nil {
		return apperr.SetHint(err, "nothing was changed; to restart the service with its handler, run ace service renew")
	}
	return nil
}

// confirmNoHandler asks a person before a handler is removed. A script gets a warning.
func (h *Host) confirmNoHandler(ctx context.Context, handler string) error {
	if h.Interactive {
		return h.Confirm(ctx, "Stop running the handler "+handler+"?")
	}
	h.App.Warn("the handler %s no longer runs; to get it back, repeat the command with that handler", handler)
	return nil
}

// Change is a new definition for a service.
type Change struct {
	Service service.Service
	Before  service.State
	Text    string
	// Takeover, if not nil, stops a process that was started by hand.
	Takeover func(context.Context) error
	// Held has the addresses that need not be free beforehand.
	Held []service.Address

	// keepDisabled leaves a disabled service disabled, and restarts it only if it was running.
	keepDisabled bool
}

// staysStopped reports whether the change updates only the definition.
func (c Change) staysStopped() bool { return c.keepDisabled && c.Before.Phase == service.Stopped }

// Apply installs a definition, starts the service and waits until it is ready. If it
// does not start, Apply restores the previous definition.
func (h *Host) Apply(ctx context.Context, c Change) error {
	if err := c.checkConflicts(ctx); err != nil {
		return err
	}

	s := c.Service
	previous := service.Save(s, c.Before)
	if err := c.start(ctx); err != nil {
		h.rollBack(ctx, s, previous)
		return ManagerError(fmt.Errorf("%s did not start: %w", s.Role.Title(), err), "see why: "+s.Logs())
	}
	return nil
}

// start writes the new definition, starts the service and waits until it is ready.
func (c Change) start(ctx context.Context) error {
	if err := service.Define(c.Service, c.Text); err != nil {
		return err
	}
	if c.Takeover != nil {
		if err := c.Takeover(ctx); err != nil {
			return err
		}
	}

	var err error
	if c.keepDisabled {
		err = c.Service.Reload(ctx, c.Before)
	} else {
		err = c.Service.Start(ctx)
	}
	if err != nil || c.staysStopped() {
		return err
	}
	return awaitService(ctx, c.Service)
}

// rollBack restores the previous service after a failed start, even if ctx has expired.
func (h *Host) rollBack(ctx context.Context, s service.Service, previous service.Snapshot) {
	ctx, cancel := restartContext(ctx, s)
	defer cancel()

	restored, err := previous.Restore(ctx)
	switch {
	case err != nil:
		h.App.Warn("the previous service could not be restored: %v", err)
	case restored:
		h.App.Warn("the new service did not start, so the previous one was restored")
	case s.Role == service.RoleRelay && !previous.Installed():
		// The manager's retries would compete with a relay that is started by hand.
		if err := s.Uninstall(ctx); err != nil {
			h.App.Warn("the service could not be removed: %v", err)
		}
	}
}

// restartContext returns a context that lasts for one restart, even if ctx is cancelled.
func restartContext(ctx context.Context, s service.Service) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), RestartTimeout(s))
}

// RestartTimeout returns the time to stop a service and to start it again.
func RestartTimeout(s service.Service) time.Duration { return s.StopTimeout() + startTimeout }

// checkConflicts fails if another process has the port or the role that the service needs.
func (c Change) checkConflicts(ctx context.Context) error {
	if c.staysStopped() {
		return nil
	}
	s := c.Service

	// The lock of another listener would look like the service's own.
	if s.Role == service.RoleListener && c.Before.Phase == service.Stopped {
		if holder := s.Listener(); holder != nil {
			cause := fmt.Errorf("%q (pid %d) is already listening for %s", holder.Command, holder.PID, s.Identity)
			return ManagerError(cause, "stop that listener, then run the command again")
		}
	}

	held := c.Held
	if isActive(c.Before) {
		if !service.Installed(s) {
			return nil // the file was deleted, so any busy port may be the service's own
		}
		held = service.Read(s).Addresses()
	}

	for _, address := range s.Parse(c.Text).Addresses() {
		isHeld := slices.ContainsFunc(held, address.SamePort)
		if !isHeld && address.Busy(ctx) {
			cause := fmt.Errorf("%s cannot listen at %s, because another program does", s.Role.Title(), address.Location)
			return ManagerError(cause, "stop that program, or choose another port with "+address.Flag)
		}
	}
	return nil
}

// isActive reports whether a service is running or starting.
func isActive(state service.State) bool {
	return state.Phase == service.Running || state.Phase == service.Starting
}

// awaitService waits while a service is starting, and fails unless it then runs.
func awaitService(ctx context.Context, s service.Service) error {
	for {
		state, err := s.State(ctx)
		if err != nil {
			return err
		}
		if state.Phase == service.Running {
			return nil
		}
		if state.Phase != service.Starting {
			return errors.New(state.Problem(s.Role))
		}

		if err := backoff.Sleep(ctx, startPoll); err != nil {
			return errors.New(state.Problem(s.Role))
		}
	}
}
