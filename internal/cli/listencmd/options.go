package listencmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/meshhost"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// listenOptions are the flags of ace listen.
type listenOptions struct {
	once, noMaintain, forever bool
	noContent, notify         bool
	idleExit                  time.Duration
	poll                      int
	types                     []string
	mesh                      *meshhost.Options // not nil for ace mesh serve
	handlerOptions
}

const pollUsage = "poll every `SECONDS` instead of streaming, for proxies that buffer streams"

func (o *listenOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&o.once, "once", false, "exit after the first message, or with --exec after the first handler run")
	f.BoolVar(&o.noMaintain, "no-maintain", false, "skip upkeep; you must then run ace maintain regularly")
	f.BoolVar(&o.noContent, "no-content", false, "omit bodies, thread IDs and notes from events, for use in logs")
	f.BoolVar(&o.notify, "notify", false, notifyUsage)
	f.BoolVar(&o.forever, "forever", false, "keep retrying after ten failed connections, a refusal by a portal or proxy, a wrong clock, an expired signing key or a failing passphrase source")
	command.DurationVar(f, &o.idleExit, "idle-exit", 0, "exit after `DURATION` without events, once no handler is running")
	command.SecondsVar(f, &o.poll, "poll", pollUsage)
	f.StringSliceVar(&o.types, "types", nil, "print and handle only these message `TYPES`; others still go to the inbox")
	o.handlerOptions.addFlags(c)
}

// check validates the flags and finds the handler before anything is opened.
func (o *listenOptions) check(a *command.Invocation, args []string, dash int) error {
	switch {
	case o.idleExit < 0:
		return apperr.Usagef("--idle-exit must not be negative")
	case o.once && o.idleExit > 0:
		return apperr.Usagef("--once and --idle-exit cannot be used together")
	}
	err := checkPoll(o.poll)
	if err != nil {
		return err
	}
	if o.types, err = messageTypes(a, o.types); err != nil {
		return err
	}
	err = o.handlerOptions.check(a, args, dash)
	var missing missingCommand
	if o.forever && errors.As(err, &missing) {
		// The handler's disk may be mounted later, and the unit does not restart after a
		// usage error.
		return apperr.SetHint(&apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.HandlerFailed, Err: fmt.Errorf("--exec: %w", missing.why)}, "restart the listener when the handler is available")
	}
	return err
}

// startError gives a missing identity or file an exit status after which a unit restarts,
// if --forever is set and the data folder may not be mounted yet. The listener does not
// wait by itself, because its configuration and working folder may be on the same mount.
func (o listenOptions) startError(a *command.Invocation, err error) error {
	missing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fault.IdentityUnavailable)
	if !o.forever || !missing {
		return err
	}
	// A destroyed identity leaves its folder behind.
	if entries, _ := os.ReadDir(a.IdentitiesDir()); len(entries) > 0 {
		return err
	}
	return apperr.SetHint(&apperr.StatusError{Status: apperr.ExitLocal, Code: string(fault.IdentityUnavailable), Err: err},
		"mount or unlock %s, and a service starts again by itself; if you have no identity yet, run ace init", a.DataDir())
}

func checkPoll(seconds int) error {
	if seconds < 0 || seconds > wire.OfflineWindowSeconds {
		return apperr.Usagef("--poll must be from 1 to %d seconds", wire.OfflineWindowSeconds)
	}
	return nil
}

// messageTypes resolves short or full names to the identity's message types.
func messageTypes(a *command.Invocation, names []string) (types []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	_, known, err := a.Vocabulary()
	if err != nil {
		return nil, err
	}
	for _, name := range userinput.List(names...) {
		msg, ok := known.MessageType(name)
		if !ok {
			return nil, apperr.SetHint(apperr.Usagef("--types: unknown message type %q", name), "list the profiles and their types: ace profile list")
		}
		types = append(types, msg.Type)
	}
	return types, nil
}
