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
	old, next := service.Read(s), s.Parse(text)
	for _, change := range old.Changes(next) {
		h.App.Say("for %s, this %s", s.Role.Title(), change)
	}
	if old.Handler() == "" || next.Handler() != "" {
		return nil
	}
	return apperr.SetHint(h.confirmNoHandler(ctx, old.Handler()), "nothing was changed; to restart the service with its handler, run ace service renew")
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
}

// Apply installs a definition, starts the service and waits until it is ready. If it
// does not start, Apply restores the previous definition.
func (h *Host) Apply(ctx context.Context, c Change) error {
	s := c.Service
	if err := c.checkConflicts(ctx); err != nil {
		return err
	}
	previous := service.Save(s, c.Before)
	err := service.Define(s, c.Text)
	if err == nil && c.Takeover != nil {
		err = c.Takeover(ctx)
	}
	if err == nil {
		err = s.Start(ctx)
	}
	if err == nil {
		err = awaitService(ctx, s)
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RestartTimeout(s)) // ctx may have expired
	defer cancel()
	tried, failed := previous.Restore(ctx)
	switch {
	case failed != nil:
		h.App.Warn("the previous service could not be restored: %v", failed)
	case tried:
		h.App.Warn("the new service did not start, so the previous one was restored")
	case s.Role == service.RoleRelay && !previous.Installed(): // its retries would compete with a start by hand
		if err := s.Uninstall(ctx); err != nil {
			h.App.Warn("the service could not be removed: %v", err)
		}
	}
	return ManagerError(fmt.Errorf("%s did not start: %w", s.Role.Title(), err), "see why: "+s.Logs())
}

// RestartTimeout returns the time to stop a service and to start it again.
func RestartTimeout(s service.Service) time.Duration { return s.StopTimeout() + startTimeout }

// checkConflicts fails if another process has the port or the role that the service needs.
func (c Change) checkConflicts(ctx context.Context) error {
	s, held := c.Service, c.Held
	// The lock of another listener would look like the service's own.
	if s.Role == service.RoleListener && c.Before.Phase == service.Stopped {
		if holder := s.Listener(); holder != nil {
			return ManagerError(fmt.Errorf("%q (pid %d) is already listening for %s", holder.Command, holder.PID, s.Identity),
				"stop that listener, then run the command again")
		}
	}
	next := s.Parse(c.Text).Addresses()
	if c.Before.Phase == service.Running || c.Before.Phase == service.Starting {
		if held = service.Read(s).Addresses(); !service.Installed(s) {
			held = next // the file was deleted, so the ports are unknown
		}
	}
	for _, address := range next {
		if !slices.ContainsFunc(held, address.SamePort) && address.Busy(ctx) {
			return ManagerError(fmt.Errorf("%s cannot listen at %s, because another program does", s.Role.Title(), address.Location),
				"stop that program, or choose another port with "+address.Flag)
		}
	}
	return nil
}

// awaitService waits while a service is starting, and fails unless it then runs.
func awaitService(ctx context.Context, s service.Service) error {
	for {
		state, err := s.State(ctx)
		if err != nil || state.Phase == service.Running {
			return err
		}
		if state.Phase != service.Starting || backoff.Sleep(ctx, startPoll) != nil {
			return errors.New(state.Problem(s.Role))
		}
	}
}
