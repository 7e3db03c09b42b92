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
		owner, outcome := "in "+s.Data, "restarted"
		if s.Identity != nil {
			owner = "of " + *s.Identity
		}
		if s.Problem != nil {
			outcome = "failed"
		}
		if p.TTY {
			p.Row(service.Role(s.Service).Title()+" "+owner, outcome)
		} else {
			p.Row(s.Service, view.OrDash(s.Identity), outcome, s.Path)
		}
	}
}

// RenewListener updates and restarts an identity's listener. It keeps the program too.
func (h *Host) RenewListener(ctx context.Context, id *app.Identity) (ServiceResult, error) {
	s := h.Service(service.RoleListener, id.Name)
	if !service.Installed(s) {
		return ServiceResult{}, apperr.SetHint(apperr.Usagef("%s has no service to renew", id.Name), "run %s", h.App.CommandLine(id.Name, "service install"))
	}
	c, err := h.planRenewal(ctx, s, "")
	if err != nil {
		return ServiceResult{}, err
	}
	limited, cancel := h.App.Deadline(ctx)
	defer cancel()
	if err := h.Apply(limited, c); err != nil {
		return ServiceResult{}, err
	}
	return h.stateOf(ctx, s), nil
}

// RenewAll updates and restarts all services of the user with this program. A service that
// fails does not keep the others from starting; the result then has its problem.
func (h *Host) RenewAll(ctx context.Context) (r RenewedServices, err error) {
	program, err := Program()
	if err != nil {
		return r, err
	}
	var changes []Change
	for _, s := range h.user().Services() {
		c, err := h.planRenewal(ctx, s, program)
		if err != nil {
			return r, err
		}
		changes = append(changes, c)
	}
	// An interruption from here on would leave services stopped.
	h.CatchSignals()
	ctx = context.WithoutCancel(ctx)
	// The first service to start migrates its identity's store, which no older process may
	// have open then.
	for _, c := range changes {
		if s := c.Service; s.Role != service.RoleRelay && c.Before.Phase != service.Stopped {
			limited, cancel := context.WithTimeout(ctx, RestartTimeout(s))
			_ = s.Stop(limited) // the start below stops it again, and reports a failure
			cancel()
		}
	}
	r.Services = []RenewedService{}
	for _, c := range changes {
		r.Services = append(r.Services, h.applyRenewal(ctx, c))
	}
	return r, nil
}

func (h *Host) planRenewal(ctx context.Context, s service.Service, program string) (c Change, err error) {
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()
	c.Service = s
	if c.Before, err = s.State(ctx); err != nil {
		return c, ManagerError(fmt.Errorf("%s does not answer in this session", s.Kind()),
			"run the command in a login session of this user, without su or sudo")
	}
	d := service.Read(s)
	c.Held = d.Addresses() // the manager retries a port that is busy
	l := service.Listener{RunsProgram: h.runsProgram(s, d), Env: h.programVariables(), Umask: currentUmask()}
	if c.Text, err = s.Renewed(service.Renewal{Program: program, Listener: l}); err != nil {
		return c, err
	}
	return c, h.Review(ctx, s, c.Text)
}

func (h *Host) applyRenewal(ctx context.Context, c Change) RenewedService {
	s := c.Service
	limited, cancel := context.WithTimeout(ctx, RestartTimeout(s))
	defer cancel()
	err := h.Apply(limited, c)
	state := h.stateOf(ctx, s)
	r := RenewedService{Service: string(s.Role), Identity: view.OrNull(s.Identity), Data: s.Data, Path: s.Path(), Running: state.Running}
	if err != nil {
		r.Problem = cmp.Or(state.Problem, new(apperr.NewReport(err, "").Message))
		h.App.Warn("%s; %s", *r.Problem, h.repairAdvice(s))
	}
	if state.locked {
		h.App.Warn("%s of %s is waiting for ace unlock", s.Role.Title(), s.Identity)
	}
	return r
}
