// Package webcmd has ace web, which serves the owner's page, and the commands for its sessions.
package webcmd

import (
	"context"
	"errors"
	"sync"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/internal/web"
)

type options struct {
	address string
	public  serve.PublicURL
	noLink  bool
}

// addFlags adds the flags that the server shares with its service.
func (o *options) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.address, "http", web.DefaultAddress, "listen at `ADDR`: 127.0.0.1:PORT or unix:PATH")
	command.AddPublicURLFlag(c, &o.public)
}

// check returns the address to listen at. It refuses an agent, because whoever chooses the
// address of the page receives the owner's sign-in links.
func (o *options) check(a *command.Invocation) (serve.Address, error) {
	if err := a.LeaveToOwner(app.SignIn); err != nil {
		return serve.Address{}, err
	}
	address, err := serve.ParseAddress(o.address)
	if err != nil {
		return address, err
	}
	return address, web.CheckAddresses(address, o.public)
}

// Server describes ace web to ace service.
func Server(a *command.Invocation) services.Server {
	addFlags := func(c *cobra.Command) func() ([]string, error) {
		var o options
		o.addFlags(c)
		return func() ([]string, error) {
			if _, err := o.check(a); err != nil {
				return nil, err
			}
			words, err := command.ServiceAddress(o.address, o.public)
			return append(words, "--no-link"), err
		}
	}
	return services.Server{Name: "web", Command: []string{"web"}, AddFlags: addFlags, Example: "  ace service install web --public-url https://ace.example.com\n  ace web link"}
}

// NewWebCmd returns ace web and its subcommands.
func NewWebCmd(a *command.Invocation) *cobra.Command {
	var o options
	c := &cobra.Command{
		Use:   "web [--http ADDR] [--public-url URL] [--no-link]",
		Short: "Approve and answer messages in a browser or on a phone",
		Long: `Serve a small web page, and print a link that signs you in. On the page you
decide held messages, contact requests, invitations and quarantine, read and
write conversations, and see what your agents have done. Your keys stay here.

The server listens on this machine only. For a phone, put a proxy or tunnel with
TLS in front of it, and give its address with --public-url. That address needs a
host name of its own. The notices of notify.url then link to the held message.

Without a domain, install Tailscale on this machine and on the phone. The second
of these commands prints the address that the third one needs:

  sudo tailscale set --operator=$USER
  tailscale serve --bg 8766
  ace service install web --public-url https://PC.TAILNET.ts.net
  ace web link

With the Mac app, omit the first command, and run the second as
/Applications/Tailscale.app/Contents/MacOS/Tailscale.

The server receives messages and does upkeep. While ace listen runs, the server
reads what the listener stores. ace service install web keeps it running.`,
		Example: `  ace web
  ace web --public-url https://ace.example.com
  ace web link`,
	}
	o.addFlags(c)
	c.Flags().BoolVar(&o.noLink, "no-link", false, "print no sign-in link, for output that goes to a log")
	c.AddCommand(newLinkCmd(a), newSessionsCmd(a), newRevokeCmd(a))
	return a.Leaf(c, 0, 0, nil, func(ctx context.Context, _ []string) error { return run(ctx, a, o) })
}

func run(ctx context.Context, a *command.Invocation, o options) error {
	address, err := o.check(a)
	if err != nil {
		return err
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	if _, running, _ := id.SignIns().Running(a.Now()); running { // before the port is found to be in use
		return errRunning(a, id)
	}
	l, address, err := address.Listen()
	if err != nil {
		return services.RestartIfBusy(systemd.Connect(a.Options.Process.TakeEnv), err)
	}
	defer l.Close()
	server, err := web.New(a.App, id, address, o.public)
	if err != nil {
		return err
	}
	release, err := id.SignIns().Reserve(server.Site(), a.Now())
	if errors.Is(err, fault.LockBusy) {
		return errRunning(a, id)
	} else if err != nil {
		return err
	}
	defer release()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var serving sync.WaitGroup
	var served error
	err = receive(ctx, a, server, sync.OnceValue(func() error {
		serving.Go(func() {
			defer stop()
			served = server.Serve(ctx, l)
		})
		a.Say("The page is served at %s.", address.Location(""))
		if server.IsLocked() {
			a.Warn("ace lock has closed the page; to open it, run %s", a.CommandLine(id.Name, "unlock"))
		}
		if o.noLink {
			return nil
		}
		return printLink(a, id, server.Site(), a.IO.ErrTTY && server.Site().Public)
	}))
	stop()
	serving.Wait()
	return errors.Join(err, served)
}

func errRunning(a *command.Invocation, id *app.Identity) error {
	return apperr.SetHint(fault.New(fault.LockBusy, "ace web already runs for %s", id.Name), "to sign in, run %s", a.CommandLine(id.Name, "web link"))
}

// receive gives the server an open identity, and receives until ctx is cancelled. While the
// identity is locked, it waits for ace unlock. It calls start after each attempt to open it.
func receive(ctx context.Context, a *command.Invocation, server *web.Server, start func() error) error {
	manager, open := systemd.Connect(a.Options.Process.TakeEnv), a.OpenOnline
	if manager.Socket != "" {
		open = a.Unattended(open)
	}
	for {
		s, err := open(ctx)
		if err == nil {
			err = attached(ctx, s, server, manager, start)
		}
		if !app.NeedsUnlock(err) {
			return err
		}
		if err := start(); err != nil {
			return err
		}
		if a.Services().AwaitUnlock(ctx, manager, err) != nil {
			return nil // the server was stopped while it waited
		}
	}
}

func attached(ctx context.Context, s *app.Session, server *web.Server, manager systemd.Manager, start func() error) error {
	defer s.Close()
	defer server.Attach(s)()
	if err := start(); err != nil {
		return err
	}
	manager.Notify("READY=1\nSTATUS=serving")
	// The Activity page reports the problems of receiving and upkeep.
	if err := s.Run(ctx, app.RunOptions{Forever: true, Follow: true}, func(app.Event) {}); ctx.Err() == nil {
		return err
	}
	return nil
}
