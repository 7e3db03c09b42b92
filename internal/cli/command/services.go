package command

import "github.com/ace-toolkit/ace/internal/cli/services"

// Services gives access to the user's background services. Call it after the flags are parsed.
func (a *Invocation) Services() *services.Host {
	return &services.Host{
		App:          a.App,
		Getenv:       a.IO.Env,
		Environ:      a.IO.Variables,
		CatchSignals: a.IO.CatchSignals,
		Interactive:  a.Interactive(),
		MayOffer:     a.Interactive() && !a.Flags.Yes,
		Confirm:      a.Confirm,
	}
}
