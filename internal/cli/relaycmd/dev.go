package relaycmd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/devrelay"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// devOptions holds the flags that only a development relay accepts.
type devOptions struct {
	exec           bool
	command        []string // for --exec: the arguments after "--"
	exitWithParent bool
	readyFile      string
	echo           bool
	seed           string // a file, - for standard input
	chaos          string
	open           bool
	noLimits       bool
}

func addDevFlags(f *pflag.FlagSet, o *devOptions) {
	f.BoolVar(&o.exec, "exec", false, "with --dev: run the command after -- and exit when it does")
	f.BoolVar(&o.exitWithParent, "exit-with-parent", false, "with --dev: exit when the parent process exits")
	f.StringVar(&o.readyFile, "ready-file", "", "with --dev: keep the ready line in `FILE` while the relay runs")
	f.BoolVar(&o.echo, "echo", false, "with --dev: run an agent that echoes text messages")
	f.StringVar(&o.seed, "seed", "", "with --dev: preload agents and cards from `FILE` (- for standard input)")
	f.StringVar(&o.chaos, "chaos", "", "with --dev: inject network `FAULTS`, such as drop=0.1,delay=2s,seed=42")
	f.BoolVar(&o.noLimits, "no-limits", false, "with --dev: lift the limits that count per network, such as 8 new handles a day")
	f.BoolVar(&o.open, "open", false, "with --dev: allow listening on a non-loopback address")
}

// devHelp is the part of the help text about development relays.
const devHelp = `With --dev, the relay listens on a free loopback port and uses a temporary
store. With --data, a restart keeps the store, and if the port is still free,
also the port and the echo agent. Other commands find the relay with
--relay dev. At a terminal, or with --trace, it prints a line on standard error
for each registration, packet, acknowledgement and refusal. These flags need
--dev:

--exec -- COMMAND runs COMMAND with a relay of its own. It sets ACE_RELAY,
ACE_DEV_RELAY and ACE_ALLOW_LOOPBACK. The relay forwards signals to the command
and exits with its status. The ready line is not printed; use --ready-file. To
use shell syntax, write --exec -- sh -c 'a && b'.

--no-limits lifts the limits that count per network, because all local clients
share one. That departs from ACE. The limits per recipient remain.

--exit-with-parent stops the relay when its parent process exits or closes the
pipe on the relay's standard input.

--echo adds an agent that accepts contact for ace:text:1 and replies to each
text with "echo: " and the same text. ace init --relay dev names it echo.

--seed reads up to 256 MiB of published agents and card bundles, one JSON object
per line, as returned by GET /v1/descriptor/ID and GET /v1/card/ID. Each is
verified, and its identity is registered. If a document names another relay,
peers will use that one. An invalid line stops the relay from starting; with
--data, the earlier lines stay in the store.

--chaos injects faults, each with a probability from 0 to 1. drop breaks the
connection of a send or a stream, dup repeats a stream entry, and error responds
with 429, 500 or 503. delay=DURATION adds a random wait up to that long. The
same seed=NUMBER repeats the same faults. Accepted packets are never lost.

--open allows a non-loopback address, for example in a container. The relay's
URL is still the loopback one, unless you pass --public-url.`

// check rejects invalid flag combinations and extracts the --exec command from
// args. dash is the index of "--", or -1.
func (o *devOptions) check(args []string, dash int, dev bool) error {
	if name := o.given(); name != "" && !dev {
		return apperr.Usagef("--%s requires --dev", name)
	}
	return o.takeCommand(args, dash)
}

// given returns the name of the first development flag that is set, or "".
func (o *devOptions) given() string {
	for _, option := range []struct {
		name string
		is   bool
	}{
		{"exec", o.exec}, {"exit-with-parent", o.exitWithParent}, {"ready-file", o.readyFile != ""}, {"echo", o.echo},
		{"seed", o.seed != ""}, {"chaos", o.chaos != ""}, {"open", o.open}, {"no-limits", o.noLimits},
	} {
		if option.is {
			return option.name
		}
	}
	return ""
}

// devRun is one run of a development relay.
type devRun struct {
	*command.Invocation
	o       devOptions
	config  relaysvc.Config
	loaded  *relayconf.Loaded
	ready   view.RelayReady
	ln      net.Listener
	reload  *relayReload
	signals chan os.Signal // for the command of --exec
}

// runDevRelay implements ace relay serve --dev. The data folder and the public
// URL may be unset.
func runDevRelay(ctx context.Context, a *command.Invocation, o devOptions, c relaysvc.Config, r *relayReload) error {
	l := r.started
	d := &devRun{Invocation: a, o: o, config: c, loaded: l, reload: r, ready: view.RelayReady{Event: "ready", PID: os.Getpid(), Data: l.Data, Dev: true}}
	if err := d.prepare(); err != nil {
		return err
	}
	d.config.NoNetworkLimits = o.noLimits
	d.config.Trace = d.eventWriter()
	if !o.exec {
		unmark := d.DevRelays().MarkStarting(c.PublicURL)
		defer unmark()
	}

	ctx, stop := d.until(ctx)
	defer stop()
	if err := d.listen(); err != nil {
		return err
	}
	defer d.ln.Close()
	remove, err := d.prepareData()
	defer remove()
	if err != nil {
		return err
	}
	return d.withServer(ctx)
}

// prepare validates the flags before any file is created.
func (d *devRun) prepare() (err error) {
	if d.o.echo && d.config.PublicURL != "" && !app.OnLoopback(d.config.PublicURL) {
		return apperr.Usagef("--echo needs a relay on loopback, but the public URL is %s", d.config.PublicURL)
	}
	if d.o.echo && d.config.Closed {
		return apperr.Usagef("--echo needs --registration open")
	}
	if err := checkReadyFile(d.o.readyFile); err != nil {
		return err
	}
	if d.o.chaos == "" {
		return nil
	}
	if d.config.Chaos, err = parseChaos(d.o.chaos); err == nil {
		d.ready.Chaos = describeChaos(d.config.Chaos)
	}
	return err
}

// until returns a context that is cancelled by a signal or, with
// --exit-with-parent, by the exit of the parent. With --exec, signals go to the
// command instead.
func (d *devRun) until(ctx context.Context) (context.Context, context.CancelFunc) {
	watchEnds := func() {}
	if d.o.exec {
		d.signals = make(chan os.Signal, 16)
		signal.Notify(d.signals, commandSignals()...)
	} else {
		d.IO.CatchSignals()
		watchEnds = d.watchReload(ctx)
	}
	ctx, hangup := d.untilHangup(ctx)
	stop := func() {}
	if d.o.exitWithParent {
		ctx, stop = d.endWithParent(ctx)
	}
	return ctx, func() {
		stop()
		hangup()
		watchEnds()
		if d.signals != nil {
			signal.Stop(d.signals)
		}
	}
}

// watchReload handles the reload signals until end is called.
func (d *devRun) watchReload(ctx context.Context) (end func()) {
	signals, unsubscribe := d.reload.subscribe()
	ctx, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { d.reload.watch(ctx, signals) })
	return func() {
		stop()
		watch.Wait()
		unsubscribe()
	}
}

// untilHangup cancels ctx on SIGHUP, so that closing the terminal removes the
// temporary folder. It respects nohup.
func (d *devRun) untilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.o.exec || signal.Ignored(syscall.SIGHUP) {
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// listen opens the socket and determines the public URL.
func (d *devRun) listen() (err error) {
	if d.ln, err = d.openSocket(); err != nil {
		// If another relay has the store open, that is the more useful error.
		held := storeHeld(d.ready.Data, d.Now())
		return cmp.Or(held, listenError("--listen", d.loaded.Listen, err))
	}
	d.ready.URL, err = d.url()
	if err == nil && d.config.TLSCert != "" && !strings.HasPrefix(d.ready.URL, "https://") {
		err = apperr.SetHint(apperr.Usagef("--tls-cert needs an https URL, but the relay's URL is %s", d.ready.URL), "pass the certificate's host name as --public-url https://NAME")
	}
	if err != nil {
		d.ln.Close()
		return err
	}
	d.config.PublicURL, d.config.Open = d.ready.URL, d.o.open
	return nil
}

// url returns the configured public URL, or else the URL of the socket.
func (d *devRun) url() (string, error) {
	url, err := relaysvc.LoopbackURL(d.ln.Addr())
	switch {
	case err == nil:
	case !d.o.open:
		return "", apperr.SetHint(apperr.Usagef("--listen: %v", err), "--open allows connections from other machines")
	case d.config.PublicURL != "":
	default:
		if url, err = unspecifiedURL(d.ln.Addr()); err != nil {
			return "", err
		}
	}
	if d.config.PublicURL != "" {
		url = d.config.PublicURL
	}
	return url, nil
}

// unspecifiedURL returns the loopback URL of a socket that listens on all
// addresses.
func unspecifiedURL(addr net.Addr) (string, error) {
	at, err := netip.ParseAddrPort(addr.String())
	if err != nil || !at.Addr().IsUnspecified() {
		return "", apperr.SetHint(apperr.Usagef("--listen: %s is not a loopback address, so the relay needs an https URL", addr), "add --public-url https://HOST")
	}
	return relaysvc.LoopbackURL(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(at.Port())})
}

// prepareData creates a temporary data folder unless --data is set.
func (d *devRun) prepareData() (remove func(), err error) {
	remove = func() {}
	if d.ready.Data == "" {
		if d.ready.Data, err = os.MkdirTemp("", devTempPrefix); err != nil {
			return remove, fault.Wrap(fault.StorageFailed, err)
		}
		remove = func() { removeData(d.ready.Data) }
		// A second signal exits without running deferred calls.
		d.IO.BeforeExit(remove)
	}
	d.config.DBPath = filepath.Join(d.ready.Data, devDatabase)
	// A long temporary path must not prevent the start, so the default admin socket
	// is optional.
	d.ready.Admin, err = socketPath(d.ready.Data, d.loaded.AdminSocket)
	if err != nil && d.loaded.AdminSocket == "" {
		d.Warn("admin commands such as ace relay status are unavailable: %v", err)
		err = nil
	}
	return remove, err
}

// withServer opens and seeds the store, then serves until the relay stops.
func (d *devRun) withServer(ctx context.Context) (err error) {
	server, closeRelay, err := openRelay(ctx, d.Invocation, d.config, d.ready.Admin)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeRelay()) }()
	d.savePort()
	if err := d.moveOperations(server); err != nil {
		return err
	}
	if d.o.seed != "" {
		if err := d.seed(ctx, server); err != nil {
			return err
		}
	}
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	using, release := context.WithCancelCause(ctx)
	defer release(nil)
	ended := make(chan error, 1)
	go func() {
		failed := server.Serve(serving, d.ln)
		release(failed) // Serve can also return without being cancelled
		ended <- failed
	}()
	status := d.use(using, server)
	stop()
	if err := <-ended; err != nil {
		return fault.Wrapf(fault.StorageFailed, err, "relay")
	}
	if errors.Is(status, command.ErrDrained) {
		sayStopped(d.Invocation, d.ready.URL)
	}
	return status
}

// moveOperations opens the listener of --ops-listen.
func (d *devRun) moveOperations(server *relaysvc.Server) error {
	if d.loaded.OpsListen == "" {
		return nil
	}
	ln, err := net.Listen("tcp", d.loaded.OpsListen)
	if err != nil {
		return listenError("--ops-listen", d.loaded.OpsListen, err)
	}
	if _, err := relaysvc.LoopbackURL(ln.Addr()); err != nil && !d.o.open {
		ln.Close()
		return apperr.SetHint(apperr.Usagef("--ops-listen: %v", err), "--open allows connections from other machines")
	}
	server.MoveOperations(ln)
	return nil
}

// use announces the relay and waits until ctx is cancelled or the --exec command
// exits.
func (d *devRun) use(ctx context.Context, server *relaysvc.Server) error {
	if d.o.echo {
		agent, err := d.startEcho(ctx)
		if err != nil {
			return err
		}
		defer agent.Close()
		d.ready.Echo = agent.ACEID()
	}
	withdraw, err := d.announce()
	if err != nil {
		return err
	}
	defer withdraw()
	background, stop := d.background(ctx, server)
	defer func() { stop(); <-background }()
	if d.o.exec {
		d.Say("relay %s is ready", d.ready.URL)
		return d.runCommand(ctx)
	}
	if err := printReady(d.Invocation, d.ready); err != nil {
		return err
	}
	<-ctx.Done()
	return command.ErrDrained
}

// announce warns about --open and --chaos, and writes the files that tell other
// processes the relay's URL.
func (d *devRun) announce() (withdraw func(), err error) {
	d.ready = d.ready.Located()
	if d.o.open {
		d.banner()
	}
	if d.ready.Chaos != nil {
		d.Warn("sends and streams fail on purpose: --chaos %s", d.ready.Chaos)
	}
	undo := []func(){}
	withdraw = func() {
		for _, f := range undo {
			f()
		}
	}
	if app.OnLoopback(d.ready.URL) {
		forget, err := d.DevRelays().Announce(d.announcement())
		if err != nil {
			return nil, err
		}
		undo = append(undo, forget)
	}
	if d.o.readyFile != "" {
		remove, err := d.writeReadyFile()
		if err != nil {
			withdraw()
			return nil, err
		}
		undo = append(undo, remove)
	}
	return withdraw, nil
}

func (d *devRun) announcement() devrelay.Relay {
	scope := d.DevRelays()
	if d.o.exec {
		scope.Suite = d.ready.URL
	}
	return devrelay.Relay{
		URL:   d.ready.URL,
		PID:   d.ready.PID,
		Echo:  d.ready.Echo,
		Data:  d.ready.Data,
		Admin: d.ready.Admin,
		Home:  scope.Home,
		Suite: scope.Suite,
	}
}

// banner warns about --open, even with --quiet.
func (d *devRun) banner() {
	quiet := d.Flags.Quiet
	d.Flags.Quiet = false
	d.Warn("--open: this development relay listens on %s, which other machines may reach. It uses plain HTTP, "+
		"accepts loopback relay URLs and lets anyone register. Use it only in a container or a private network.", d.ln.Addr())
	d.Flags.Quiet = quiet
}

// background removes stale temporary folders and shows the activity line. The
// channel is closed when it has stopped.
func (d *devRun) background(ctx context.Context, server *relaysvc.Server) (stopped <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		removeStaleData(os.TempDir())
		d.showActivity(ctx, server)
	}()
	return done, cancel
}

// commandSignals lists the signals that are forwarded to the --exec command.
func commandSignals() []os.Signal {
	return []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2}
}
