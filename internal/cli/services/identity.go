package services

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
)

// NameLockHolder gives err a hint if a service holds the lock that the command needs. The
// general hint is to kill the holder, which its manager would start again.
func (h *Host) NameLockHolder(ctx context.Context, err error) error {
	busy, ok := errors.AsType[*fault.Error](err)
	holderIsKnown := ok && busy.Holder != nil && busy.Holder.PID > 0
	if !holderIsKnown {
		return err
	}

	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()

	for _, s := range h.user().Services() {
		if s.PID(ctx) == busy.Holder.PID {
			return apperr.DefaultHint(err, "that process is %s; to stop it: %s; to start it again afterwards: %s",
				s.Role.Title(), s.StopCommand(), s.Restart())
		}
	}
	return err
}

// ownServices returns the services that ace service install has made for an identity.
func (h *Host) ownServices(identity string) []service.Service {
	return slices.DeleteFunc(h.Installed(identity), func(s service.Service) bool {
		return s.Role == service.RoleRelay || s.ByHand
	})
}

// Retire stops an identity's services and calls destroy. If that succeeds, it removes the
// services. Otherwise it restarts the services that it has stopped.
func (h *Host) Retire(ctx context.Context, identity string, destroy func() error) error {
	all := h.ownServices(identity)
	var stopped []service.Service
	for _, s := range all {
		if tried := tryToStop(ctx, s); tried {
			stopped = append(stopped, s)
		}
	}

	if err := destroy(); err != nil {
		for _, s := range stopped {
			if err := runUninterrupted(ctx, s, s.Start); err != nil {
				h.App.Warn("%s did not start again; %s", s.Role.Title(), h.repairAdvice(s))
			}
		}
		return err
	}

	for _, s := range all {
		if err := runUninterrupted(ctx, s, s.Uninstall); err != nil {
			h.App.Warn("%s is still installed (%v); remove it: %s", s.Role.Title(), err, h.serviceCommand(s, "uninstall"))
			continue
		}
		h.App.Say("removed %s", s.Role.Title())
	}
	return nil
}

// tryToStop stops a service unless it is already stopped or its state is unknown.
func tryToStop(ctx context.Context, s service.Service) (tried bool) {
	ctx, cancel := restartContext(ctx, s)
	defer cancel()

	state, err := s.State(ctx)
	if err != nil || state.Phase == service.Stopped {
		return false
	}

	_ = s.Stop(ctx) // destroying the identity fails if the service keeps its lock
	return true
}

// runUninterrupted runs one operation on a service within a [restartContext].
func runUninterrupted(ctx context.Context, s service.Service, operation func(context.Context) error) error {
	ctx, cancel := restartContext(ctx, s)
	defer cancel()
	return operation(ctx)
}

// WarnOfRename names the services that still select an identity by its former name.
func (h *Host) WarnOfRename(former string) {
	for _, s := range h.ownServices(former) {
		h.App.Warn("%s still uses the name %s, so it cannot start; note its flags in %s, run %s, and install it again",
			s.Role.Title(), former, s.Path(), h.serviceCommand(s, "uninstall"))
	}
}
