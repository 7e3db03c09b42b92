package relaycmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

type relayOptions struct {
	settings    relaySettings
	printConfig bool
	developer   devOptions
}

// NewRelayCmd returns ace relay with its subcommands.
func NewRelayCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "relay", Short: "Run and administer a relay"}, append(slices.Concat(relayAdminCmds(a), relayAccessCmds(a)),
		newRelayServeCmd(a), newRelayInstallCmd(a), newRelayUninstallCmd(a), newRelayCheckConfigCmd(a), newRelayUnitCmd(a), newRelayBenchCmd(a))...)
}

func newRelayServeCmd(a *command.Invocation) *cobra.Command {
	var o relayOptions
	c := &cobra.Command{
		Use:   "serve (--dev|--domain NAME|--self-signed HOST|--public-url URL) [flags]",
		Short: "Run a relay in the foreground",
		Long: `Run a relay in the foreground. The first start creates the store. When the relay
is ready, it says so. In a pipe or with --json, it prints one JSON line with its
URL, process ID and data folder. ace relay install then keeps the same relay
running across reboots.

--domain NAME serves https://NAME on port 443. The relay obtains a certificate
from Let's Encrypt, whose terms of service you thereby accept, and renews it.
Metrics move to 127.0.0.1:9420.

--self-signed HOST[:PORT] is for a LAN or VPN. It needs no DNS name and no
certificate authority. The relay keeps its own TLS key in the data folder, and
the codes of ace relay invite carry its fingerprint.

Otherwise a public relay needs --public-url, the exact URL that clients use. It
serves TLS with --tls-cert and --tls-key, or plain HTTP behind a reverse proxy.

--registration closed makes the relay private. New identities then need ace
relay allow or ace relay invite. Peers at other relays can still send. The relay
stays private until you start it with --registration open.

Settings can also come from the --config file and from ACE_RELAY_* variables.
List them with: ace relay check-config --print

The store is SQLite in the data folder. To run several instances, set
ACE_RELAY_DATABASE_URL or database.url to a PostgreSQL database.

Signals:
  SIGINT, SIGTERM  Drain: report not ready, ask streams to reconnect, finish
                   requests and exit. A second signal exits immediately.
  SIGHUP           Reload the configuration and the certificate. A development
                   relay exits instead.
  SIGUSR1          Turn debug logging on or off.

` + devHelp,
		Example: `  ace relay serve --dev --echo
  ace relay serve --dev --exec -- npm test
  ace relay serve --domain relay.example
  ace relay serve --self-signed 192.168.1.20 --registration closed
  ace relay serve --public-url https://relay.example --trusted-proxy 127.0.0.1 \
    --ops-listen 127.0.0.1:9420
  ace relay serve --config /etc/ace/relay.toml`,
	}
	c.Flags().BoolVar(&o.settings.dev, "dev", false, "run a development relay on this machine")
	c.Flags().BoolVar(&o.printConfig, "print-config", false, "print the effective settings as TOML and exit")
	o.settings.addTo(c.Flags())
	addDevFlags(c.Flags(), &o.developer)
	return a.Leaf(c, 0, -1, []any{view.RelayReady{}}, func(ctx context.Context, args []string) error {
		if err := o.developer.check(args, c.ArgsLenAtDash(), o.settings.dev); err != nil {
			return err
		}
		return runRelayServe(ctx, a, &o)
	})
}

func runRelayServe(ctx context.Context, a *command.Invocation, o *relayOptions) (err error) {
	dev := o.settings.dev
	loaded, problems := o.settings.load(a)
	for _, p := range loaded.Strays() {
		a.Warn("%s", p)
	}
	if err := relayProblems(problems); err != nil {
		if !dev && loaded.PublicURL == "" && problems[0].Key == "public_url" {
			err = apperr.DefaultHint(err, "add --public-url https://HOST, or --domain HOST for automatic TLS, or --self-signed HOST on your own network, or use --dev for a local development relay")
		}
		return err
	}
	if o.printConfig && a.Flags.JSON {
		return apperr.SetHint(apperr.Usagef("--print-config has no JSON output"), "for JSON, run: ace relay check-config --print --json")
	}
	if o.printConfig {
		_, err := fmt.Fprint(a.IO.Out, loaded.TOML())
		return err
	}
	reserveProcessors(a)
	level := relayLogLevel(a, loaded, dev)
	config := relayConfig(a, loaded)
	config.Development = dev
	if dev && len(config.WakeGateways) == 0 {
		config.WakeGateways = []string{relaysvc.LoopbackGateways}
	}
	config.Log = relayLog(a, loaded, level)
	reload := &relayReload{
		app: a, settings: &o.settings, started: loaded, current: loaded, level: level, usual: level.Level(), log: slog.New(config.Log),
	}
	defer func() {
		flags := storeFlags(loaded.Data, o.settings.path(a))
		err = hintDamaged(hintLost(hintHolder(err), flags), flags)
	}()
	if dev {
		return runDevRelay(ctx, a, o.developer, config, reload)
	}
	socket, err := socketPath(loaded.Data, loaded.AdminSocket)
	if err != nil {
		return err
	}
	a.IO.CatchSignals()
	address := newAddressWatch(a, loaded)
	server, closeRelay, err := openRelay(ctx, a, config, socket)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeRelay()) }()
	address.fingerprint = server.Fingerprint()
	address.check() // before listening, which fails on a lost address
	manager := systemd.Connect(a.Options.Process.TakeEnv)
	ln, err := relayListener(a, server, loaded)
	if err != nil {
		return services.RestartIfBusy(manager, err)
	}
	if err := newLaunch(a, &o.settings).save(loaded.Data); err != nil {
		a.Warn("cannot record the relay's flags, so ace relay install will need them again: %v", err)
	}
	address.started(a.Now())
	var watch sync.WaitGroup
	defer watch.Wait()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	watch.Go(func() { address.run(watching) })
	ready := view.RelayReady{Event: "ready", URL: config.PublicURL, PID: os.Getpid(), Data: loaded.Data, Admin: socket}
	reload.server = server
	return serve(ctx, a, manager, ln, ready.Located(), reload)
}

// relayProcessors is the least GOMAXPROCS of a relay. A goroutine keeps its processor for
// the first part of a system call. With two processors, requests would wait while the
// store syncs its packet log and writes a checkpoint.
const relayProcessors = 4

// reserveProcessors raises GOMAXPROCS on a small machine, unless the operator has set it.
func reserveProcessors(a *command.Invocation) {
	if value, _ := a.IO.Getenv("GOMAXPROCS"); value == "" && runtime.GOMAXPROCS(0) < relayProcessors {
		runtime.GOMAXPROCS(relayProcessors)
	}
}

// hintHolder adds a hint to lock_busy on how to stop the relay that has the
// store open.
func hintHolder(err error) error {
	var held *fault.Error
	if fault.CodeOf(err) != fault.LockBusy || !errors.As(err, &held) || held.Holder == nil {
		return err
	}
	return apperr.DefaultHint(err, "stop that relay with ace relay drain or kill %d, or choose another --data folder", held.Holder.PID)
}

// serve prints the ready line and serves requests until ctx is cancelled. It
// reports its state to the service manager.
func serve(ctx context.Context, a *command.Invocation, manager systemd.Manager, ln net.Listener, ready view.RelayReady, reload *relayReload) error {
	server := reload.server
	// Subscribe first: the reader of the ready line may send a signal at once.
	signals, unsubscribe := reload.subscribe()
	defer unsubscribe()
	ready.Fingerprint = server.Fingerprint()
	if err := printReady(a, ready); err != nil {
		ln.Close()
		return err
	}
	if reload.started.Exposed() {
		a.Warn("%s serves other machines over plain HTTP; set --domain, or --tls-cert and --tls-key, or --trusted-proxy if a proxy handles TLS", reload.started.Listen)
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	tasks.Go(func() { reload.watch(running, signals) })
	tasks.Go(func() { manager.RunWatchdog(running, server.Probe) })
	manager.Notify("READY=1")
	tasks.Go(func() { manager.AnnounceEnd(server.Draining(), running.Done()) })
	if err := server.Serve(ctx, ln); err != nil {
		return fault.Wrapf(fault.StorageFailed, err, "relay")
	}
	sayStopped(a, ready.URL)
	return command.ErrDrained
}

// relayListener opens the main and operations listeners, unless the service
// manager passed them in. It returns the main one.
func relayListener(a *command.Invocation, server *relaysvc.Server, l *relayconf.Loaded) (net.Listener, error) {
	ln, ops, err := systemd.InheritedListeners(a.Options.Process.TakeEnv)
	if err != nil {
		return nil, err
	}
	if ln == nil {
		if ln, err = net.Listen("tcp", l.Listen); err != nil {
			systemd.CloseAll(ops)
			return nil, listenError("--listen", l.Listen, err)
		}
	}
	if ops == nil && l.OpsListen != "" {
		if ops, err = net.Listen("tcp", l.OpsListen); err != nil {
			ln.Close()
			return nil, listenError("--ops-listen", l.OpsListen, err)
		}
	}
	if ops != nil {
		server.MoveOperations(ops)
	}
	return ln, nil
}

// listenError explains why the address of a flag could not be opened.
func listenError(flag, address string, err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	usage := &apperr.StatusError{Status: apperr.ExitUsage, Err: fault.Wrapf(fault.InvalidArgument, err, "cannot listen on %s", address)}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return apperr.SetHint(usage, "stop the program that uses this port, or choose another with %s", flag)
	case errors.Is(err, syscall.EACCES) && strings.HasSuffix(address, ":443"):
		return apperr.SetHint(usage, "port 443 needs a privilege, which this service grants: ace relay unit --domain NAME; or forward it to a port above 1023 and set %s", flag)
	case errors.Is(err, syscall.EACCES):
		return apperr.SetHint(usage, "choose a port above 1023 with %s, or let systemd open the port: ace relay unit --socket", flag)
	}
	return apperr.SetHint(usage, "set %s to an address of this machine, such as 127.0.0.1:8420", flag)
}

// relayLogLevel returns the minimum log level. If log.level is not set, it
// depends on --quiet, --verbose and --dev.
func relayLogLevel(a *command.Invocation, l *relayconf.Loaded, dev bool) *slog.LevelVar {
	level := new(slog.LevelVar)
	level.Set(l.LogLevel)
	switch {
	case l.Origin("log.level") != relayconf.FromDefault:
	case a.Flags.Quiet:
		level.Set(slog.LevelError)
	case dev && a.Flags.Verbose == 0:
		level.Set(slog.LevelWarn)
	case !dev && a.Flags.Verbose > 0:
		level.Set(slog.LevelDebug)
	}
	return level
}
