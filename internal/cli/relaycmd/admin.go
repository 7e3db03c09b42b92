package relaycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// adminSocket is the name of the socket in the data folder.
const adminSocket = "admin.sock"

// adminTarget selects a relay on this machine.
type adminTarget struct {
	data, socket, config string
	service              *installedRelay // that runs the relay, or nil; set by complete
}

func (t *adminTarget) addTo(f *pflag.FlagSet) {
	f.StringVar(&t.data, "data", "", "the relay's data folder `DIR` (default: relay in the ace data folder, or else that of the installed relay)")
	f.StringVar(&t.socket, "admin-socket", "", "`PATH` of the relay's admin socket (default: admin.sock in its data folder)")
	f.StringVar(&t.config, "config", "", "relay configuration `FILE` (default "+relayConfigFile+", if it exists)")
	command.OwnEnv(f, "config", relayconf.FileVariable)
}

// settings loads the relay's configuration. Only problems with the given keys are
// errors. So is a file that cannot be read, if --config names it.
func (t *adminTarget) settings(a *command.Invocation, keys ...string) (*relayconf.Loaded, error) {
	file := (&relaySettings{file: t.config, service: t.service}).path(a)
	loaded, all := relayconf.Load(relayconf.Source{File: file, Env: lookupEnv(a, t.service), Development: true, Listen: relayconf.DefaultListen})
	return loaded, relayProblems(slices.DeleteFunc(all, func(p relayconf.Problem) bool {
		return !slices.Contains(keys, p.Key) && (p.Key != "" || p.Where == "" || t.config == "")
	}))
}

// complete sets the paths that no flag gave, as ace relay serve does: from the
// environment, the installed service, the configuration file or the defaults.
func (t *adminTarget) complete(a *command.Invocation) (err error) {
	t.service = installedService(a, t.data, t.socket, t.config)
	file, err := t.settings(a)
	if err != nil {
		return err
	}
	if t.data == "" {
		if t.data, err = a.Path(a.IO.Env("ACE_RELAY_DATA")); err != nil {
			return fmt.Errorf("ACE_RELAY_DATA: %w", err)
		}
	}
	if t.socket == "" {
		if t.socket, err = a.Path(a.IO.Env("ACE_RELAY_ADMIN_SOCKET")); err != nil {
			return fmt.Errorf("ACE_RELAY_ADMIN_SOCKET: %w", err)
		}
	}
	// The file's socket may belong to another relay than the selected folder.
	if t.data == "" || t.config != "" || t.service != nil {
		t.socket = cmp.Or(t.socket, file.AdminSocket)
	}
	t.data = cmp.Or(t.data, file.Data, filepath.Join(a.DataDir(), "relay"))
	t.socket = cmp.Or(t.socket, filepath.Join(t.data, adminSocket))
	return nil
}

// flags returns the flags with which a suggested command selects the same store.
func (t *adminTarget) flags() string { return storeFlags(t.data, t.config) }

// storeFlags returns the flags that select a store. The configuration file, which may be "",
// matters because it can name a PostgreSQL database.
func storeFlags(data, config string) string {
	var flags []string
	if data != "" {
		flags = append(flags, "--data", view.ShellQuote(data))
	}
	if config != "" {
		flags = append(flags, "--config", view.ShellQuote(config))
	}
	return strings.Join(flags, " ")
}

func (t *adminTarget) db() string { return filepath.Join(t.data, "relay.db") }

// needStore fails if the store does not exist, because opening it would create
// it.
func (t *adminTarget) needStore() error {
	if _, err := os.Stat(t.db()); err != nil {
		return apperr.SetHint(fault.New(fault.StorageFailed, "no relay is running, and there is no store at %s", t.db()), "pass the relay's data folder with --data")
	}
	return nil
}

// admin calls do with a client of the relay's admin socket.
func (t *adminTarget) admin(a *command.Invocation, do func(*relayadmin.Client) error) error {
	if err := t.selectDevRelay(a); err != nil {
		return err
	}
	if err := t.complete(a); err != nil {
		return err
	}
	c := relayadmin.NewClient(t.socket)
	defer c.Close()
	return t.hint(a, do(c))
}

// hint adds the next step to an error of the admin socket.
func (t *adminTarget) hint(a *command.Invocation, err error) error {
	unavailable := fault.CodeOf(err) == fault.RelayUnavailable
	switch {
	case errors.Is(err, relayadmin.ErrStarting):
		return apperr.DefaultHint(err, "start the database server or correct database.url; the relay keeps trying, so run this command again then")
	case errors.Is(err, relayadmin.ErrOutdated) && t.service.isSystem():
		return apperr.DefaultHint(err, "restart the relay, so that it runs the installed version: systemctl restart ace-relay")
	case errors.Is(err, relayadmin.ErrOutdated) && t.service != nil:
		return apperr.DefaultHint(err, "restart the relay, so that it runs the installed version: ace service renew")
	case errors.Is(err, relayadmin.ErrOutdated):
		return apperr.DefaultHint(err, "restart the relay, so that it runs the installed version")
	case unavailable && errors.Is(err, fs.ErrPermission):
		return apperr.DefaultHint(err, "only root and the relay's user can administer it; run this command with sudo")
	case isStopped(err) && t.service.isSystem():
		return apperr.DefaultHint(err, "start it with systemctl start ace-relay; journalctl -u ace-relay shows why it is not running")
	case isStopped(err):
		if advice := t.startAdvice(a); advice != "" {
			return apperr.DefaultHint(err, "%s", advice)
		}
		return apperr.DefaultHint(err, "start one with ace relay serve, or select a running one with --data DIR or --admin-socket PATH; the systemd unit uses --data /var/lib/ace-relay")
	case fault.CodeOf(err) == fault.StorageFailed:
		return apperr.DefaultHint(err, "read the relay's log, and check its disk or its database server")
	}
	return err
}

// isStopped reports whether an error of the admin socket means that no relay is running.
func isStopped(err error) bool {
	return fault.CodeOf(err) == fault.RelayUnavailable &&
		!errors.Is(err, relayadmin.ErrStarting) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, context.DeadlineExceeded)
}

// readyPoll is the interval at which a command checks on a relay that is starting.
const readyPoll = 200 * time.Millisecond

// awaitReady waits up to --timeout while the relay waits for its database.
func awaitReady(ctx context.Context, a *command.Invocation, r *relayadmin.Client) error {
	err := r.Ready(ctx)
	if !errors.Is(err, relayadmin.ErrStarting) {
		return err
	}
	a.Say("the relay is starting; waiting until it reaches its database")
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	for {
		if backoff.Sleep(ctx, readyPoll) != nil {
			return err
		}
		switch next := r.Ready(ctx); {
		case errors.Is(next, relayadmin.ErrStarting):
			err = next
		case ctx.Err() == nil:
			return next
		}
	}
}

// adminLeaf defines a command that needs a running relay. It waits for one that is
// starting.
func adminLeaf(a *command.Invocation, c *cobra.Command, least, most int, answers []any, do func(ctx context.Context, r *relayadmin.Client, args []string) error) *cobra.Command {
	return immediateLeaf(a, c, least, most, answers, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		// The command checks its arguments first, and then meets any other error itself.
		if err := awaitReady(ctx, a, r); errors.Is(err, relayadmin.ErrStarting) {
			return err
		}
		return do(ctx, r, args)
	})
}

// immediateLeaf is like adminLeaf but does not wait.
func immediateLeaf(a *command.Invocation, c *cobra.Command, least, most int, answers []any, do func(ctx context.Context, r *relayadmin.Client, args []string) error) *cobra.Command {
	var target adminTarget
	target.addTo(c.Flags())
	return a.Leaf(c, least, most, answers, func(ctx context.Context, args []string) error {
		ctx, cancel := a.GivenDeadline(ctx)
		defer cancel()
		return target.admin(a, func(r *relayadmin.Client) error { return do(ctx, r, args) })
	})
}

// relayAdminCmds returns the commands that act on a relay of this machine.
func relayAdminCmds(a *command.Invocation) []*cobra.Command {
	return []*cobra.Command{
		newRelayStatusCmd(a), newRelayDrainCmd(a), newRelayGCCmd(a),
		newRelayBackupCmd(a), newRelayRestoreCmd(a), newRelayResetCmd(a), newRelayVerifyCmd(a), newRelayMigrateCmd(a),
		newRelayIdentityCmd(a), newRelayHandleCmd(a), newRelayQuotaCmd(a),
	}
}

// relayPlan is the result of --dry-run.
type relayPlan struct {
	Action   string `json:"action"`
	Target   string `json:"target"`   // an ACE ID, or the path of a store
	Entries  int64  `json:"entries"`  // queued packets that it deletes, or restores
	Replaces bool   `json:"replaces"` // whether a store already exists
}

// relayDone is the result of an action on a relay.
type relayDone struct {
	Action string `json:"action"`
	Target string `json:"target"`
}

func (r relayDone) Render(p *view.Page) {
	if p.TTY && r.Action == "draining" {
		p.Line("The relay finishes its requests and then stops.")
		return
	}
	p.Line("%s: %s", r.Target, r.Action)
}

// statusTimeout is the default timeout of ace relay status. It is longer than
// the relay's own timeout for an unresponsive store.
const statusTimeout = 10 * time.Second

func newRelayStatusCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the relay on this machine",
		Long: `Show the state of the relay on this machine.

Exits with 20 if no relay responds within 10 seconds (or --timeout) or if it is
waiting for its database, and with 33 if its store is not accepting writes. A
full store is a warning: the relay refuses new data, but clients can still fetch
and acknowledge.`,
	}
	return immediateLeaf(a, c, 0, 0, []any{relayStatus{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		if !a.Flags.TimeoutGiven {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, statusTimeout)
			defer cancel()
		}
		s, err := r.Status(ctx)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return apperr.SetHint(fault.New(fault.RelayUnavailable, "the relay is running, but does not answer"),
				"check the relay's log and disk; killing the process loses no accepted packet")
		}
		if err != nil {
			return err
		}
		if s.Full {
			a.Warn("%s", fullAdvice(s))
		}
		if err := a.Print(relayStatus(s)); err != nil || s.Store == relayadmin.StoreOK {
			return err
		}
		return apperr.SetHint(fault.New(fault.StorageFailed, "the relay's store is not accepting writes: %s", s.Store),
			"check the relay's log, and that its disk or database works and has free space")
	})
}

// fullAdvice says how to make room in a full store.
func fullAdvice(s relayadmin.Status) string {
	step := "free space on its disk, or lower limits.disk_floor"
	if s.Instances != nil {
		step = "free space on the database's disk, or raise database.max_bytes"
	}
	return "the store is full, so the relay refuses new packets and registrations; " + step + "; ace relay id list shows the size of each queue"
}

type relayStatus relayadmin.Status

func (s relayStatus) Render(p *view.Page) {
	p.Row("relay", s.PublicURL)
	p.Row("data", s.Data)
	p.Row("process", p.Number(int64(s.PID)))
	state := "serving"
	if s.Draining {
		state = "draining"
	}
	if s.Draining && p.TTY {
		state = "shutting down"
	}
	p.Row("state", state)
	store := s.Store
	if s.Full && store == relayadmin.StoreOK {
		store = "full"
	}
	p.Row("store", store)
	p.Row("streams", p.Number(int64(s.Streams)))
	uploadsRow(p, s.Uploads)
	if s.Registration != "" { // an older relay does not report it
		p.Row("registration", s.Registration)
	}
	if c := s.Certificate; c != nil {
		state := "not issued yet"
		if c.ExpiresAt != nil {
			state = "expires " + p.Time(*c.ExpiresAt)
		}
		if c.Failure != nil {
			state += "; the latest order failed: " + termtext.Line(*c.Failure)
		}
		p.Row("certificate", state)
		if c.Fingerprint != "" {
			p.Row("self-signed", s.PublicURL+"#"+c.Fingerprint)
		}
	}
	if s.Instances == nil {
		return
	}
	for _, n := range *s.Instances {
		p.Row("instance", termtext.Line(n.Name)+", "+view.Count(n.Streams, "stream"))
	}
}

func newRelayDrainCmd(a *command.Invocation) *cobra.Command {
	var deadline, spread time.Duration
	c := &cobra.Command{
		Use:   "drain [--deadline D] [--spread D]",
		Short: "Shut the relay down gracefully",
		Long: `Shut the relay down as SIGTERM does. The relay reports that it is not ready,
asks streams to reconnect a few at a time, finishes its requests and exits.
This command returns without waiting for the exit.`,
	}
	command.DurationVar(c.Flags(), &deadline, "deadline", 0, "maximum `TIME` for the shutdown (default: timeouts.drain)")
	command.DurationVar(c.Flags(), &spread, "spread", 0, "`TIME` over which streams are asked to reconnect (default: timeouts.spread)")
	return immediateLeaf(a, c, 0, 0, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		if deadline < 0 || spread < 0 {
			return apperr.Usagef("--deadline and --spread must not be negative")
		}
		if err := r.Drain(ctx, given(c.Flags(), "deadline", deadline), given(c.Flags(), "spread", spread)); err != nil {
			return err
		}
		return a.Print(relayDone{"draining", "relay"})
	})
}

// given returns a flag's value, or nil if the flag was not set.
func given[T any](f *pflag.FlagSet, name string, value T) *T {
	if !f.Changed(name) {
		return nil
	}
	return &value
}

func newRelayGCCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "gc",
		Short: "Delete expired data now",
		Long: `Delete and overwrite expired packets, nonces and key event logs now. The relay
also does this periodically, as set by timeouts.sweep.`,
	}
	return adminLeaf(a, c, 0, 0, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		if err := r.Collect(ctx); err != nil {
			return err
		}
		return a.Print(relayDone{"expired entries removed", "relay"})
	})
}

// record runs an action while no relay is running and writes it to the audit
// log.
func (t *adminTarget) record(now int64, action, target string, act func() error) (err error) {
	log, err := relayadmin.OpenAuditLog(filepath.Join(t.data, "audit.log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	return log.Record(now, action, target, act)
}
