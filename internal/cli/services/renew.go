package services

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// RenewedService is the outcome of ace service renew for one service.
type RenewedService struct {
	Service  string  `json:"service"`  // listener, api, web or relay
	Identity *string `json:"identity"` // null for a relay
	Data     string  `json:"data"`     // the data folder of ace, or of the relay
	Path     string  `json:"path"`     // the file that defines the service
	Running  bool    `json:"running"`
	Problem  *string `json:"problem"` // why it was not renewed; otherwise null
	// Disabled means that the owner has disabled the service, and that it stays so.
	Disabled bool `json:"disabled,omitempty"`
}

// RenewedServices is the result of ace service renew.
type RenewedServices struct {
	Services []RenewedService `json:"services"`
}

// Render writes a line for each service.
func (r RenewedServices) Render(p *view.Page) {
	if len(r.Services) == 0 {
		p.Say("no service is installed, so there is nothing to renew")
	}

	for _, s := range r.Services {
		owner := "in " + s.Data
		if s.Identity != nil {
			owner = "of " + *s.Identity
		}

		outcome := "restarted"
		if s.Problem != nil {
			outcome = "failed"
		} else if s.Disabled && !s.Running {
			outcome = "disabled"
		}

		if p.TTY {
			p.Row(service.Role(s.Service).Title()+" "+owner, outcome)
		} else {
			p.Row(s.Service, view.OrDash(s.Identity), outcome, s.Path)
		}
	}
}

// RenewListener updates, enables and restarts an identity's listener. It keeps its path of ace.
func (h *Host) RenewListener(ctx context.Context, id *app.Identity) (ServiceResult, error) {
	s := h.Service(service.RoleListener, id.Name)
	if !service.Installed(s) {
		err := apperr.Usagef("%s has no service to renew", id.Name)
		return ServiceResult{}, apperr.SetHint(err, "run %s", h.App.CommandLine(id.Name, "service install"))
	}

	change, err := h.planRenewal(ctx, s, "")
	if err != nil {
		return ServiceResult{}, err
	}

	limited, cancel := h.App.Deadline(ctx)
	defer cancel()
	if err := h.Apply(limited, change); err != nil {
		return ServiceResult{}, err
	}
	return h.stateOf(ctx, s), nil
}

// RenewAll updates and restarts all services of the user with this program. A service that
// fails does not keep the others from starting; the result then has its problem.
func (h *Host) RenewAll(ctx context.Context) (RenewedServices, error) {
	program, err := Program()
	if err != nil {
		return RenewedServices{}, err
	}

	var changes []Change
	for _, s := range h.user().Services() {
		change, err := h.planRenewal(ctx, s, program)
		if err != nil {
			return RenewedServices{}, err
		}
		change.keepDisabled = change.Before.Disabled
		changes = append(changes, change)
	}

	// An interruption from here on would leave services stopped.
	h.CatchSignals()
	ctx = context.WithoutCancel(ctx)

	// The first service to start migrates its identity's store, which no older process may
	// have open then.
	for _, change := range changes {
		s := change.Service
		if s.Role != service.RoleRelay && change.Before.Phase != service.Stopped {
			_ = runUninterrupted(ctx, s, s.Stop) // the start below stops it again, and reports a failure
		}
	}

	renewed := []RenewedService{}
	for _, change := range changes {
		renewed = append(renewed, h.applyRenewal(ctx, change))
	}
	return RenewedServices{Services: renewed}, nil
}

// planRenewal returns the change that updates a service, and shows it to the user. If program
// is "", the service keeps its path of ace.
func (h *Host) planRenewal(ctx context.Context, s service.Service, program string) (Change, error) {
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()

	before, err := s.State(ctx)
	if err != nil {
		return Change{}, ManagerError(fmt.Errorf("%s does not answer in this session", s.Kind()), loginSessionHint)
	}

	installed := service.Read(s)
	listener := service.Listener{
		RunsProgram: h.runsProgram(s, installed),
		Env:         h.programVariables(),
		Umask:       currentUmask(),
	}
	text, err := s.Renewed(service.Renewal{Program: program, Listener: listener})
	if err != nil {
		return Change{}, err
	}

	if err := h.Review(ctx, s, text); err != nil {
		return Change{}, err
	}
	return Change{
		Service: s,
		Before:  before,
		Text:    text,
		Held:    installed.Addresses(), // the manager retries a port that is busy
	}, nil
}

// applyRenewal applies a change. A failure becomes a warning and the problem of the result.
func (h *Host) applyRenewal(ctx context.Context, c Change) RenewedService {
	s := c.Service
	limited, cancel := restartContext(ctx, s)
	defer cancel()
	failure := h.Apply(limited, c)

	state := h.stateOf(ctx, s)
	result := RenewedService{
		Service:  string(s.Role),
		Identity: view.OrNull(s.Identity),
		Data:     s.Data,
		Path:     s.Path(),
		Running:  state.Running,
		Disabled: c.keepDisabled,
	}

	if failure != nil {
		result.Problem = cmp.Or(state.Problem, new(apperr.NewReport(failure, "").Message))
		h.App.Warn("%s; %s", *result.Problem, h.repairAdvice(s))
	}
	if state.locked {
		h.App.Warn("%s of %s is waiting for ace unlock", s.Role.Title(), s.Identity)
	}
	return result
}
