package listencmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/meshhost"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// The variables of --listen and --peer, which take comma-separated lists. Other
// commands give these flags other meanings.
const (
	listenVariable = "ACE_MESH_LISTEN"
	peerVariable   = "ACE_MESH_PEERS"
)

// NewMeshServeCmd returns ace mesh serve, which is ace listen with the mesh on.
func NewMeshServeCmd(a *command.Invocation) *cobra.Command {
	o := listenOptions{mesh: &meshhost.Options{}}
	c := &cobra.Command{
		Use:   "serve [--listen ADDRESS]... [--peer [ACE_ID@]ADDRESS]... [--exec -- COMMAND...]",
		Short: "Run a mesh node and receive messages",
		Long: `Run this identity's mesh node until you interrupt the command. It does all that
ace listen does and takes the same flags. It starts, and keeps running, while
the relay is unreachable.

An address is HOST:PORT or unix:PATH. --listen and --peer add to the addresses
in [mesh]; see ace help config. One of two neighbours listens and the other
dials. With ACE_ID@ before an address, the link is refused unless that identity
answers. Links use TLS 1.3, and each side proves its ACE identity.

Other commands work while the node runs, and send over its links. The identity
needs no relay.

With --json, each event is one line. Besides the events of ace listen, there are
link.up, link.down, link.refused, custody.held, custody.delivered,
custody.reoriginated, custody.expired, custody.receipt, custody.error, and
mesh.started after a restart of the node.`,
		Example: `  ace mesh serve --listen 0.0.0.0:7431
  ace mesh serve --peer 192.0.2.7:7431
  ace mesh serve --listen unix:/run/user/1000/ace-mesh.sock --json`,
	}
	c.Flags().StringArrayVar(&o.mesh.Listen, "listen", nil, "accept links at `ADDRESS`; may be repeated")
	c.Flags().StringArrayVar(&o.mesh.Peers, "peer", nil, "keep a link to `ADDRESS`; may be repeated")
	command.OwnEnv(c.Flags(), "listen", listenVariable)
	command.OwnEnv(c.Flags(), "peer", peerVariable)
	o.addFlags(c)
	return a.Leaf(c, 0, -1, listenEvents(), func(ctx context.Context, args []string) error {
		if o.mesh.Listen == nil {
			o.mesh.Listen = userinput.List(a.Options.Process.Env(listenVariable))
		}
		if o.mesh.Peers == nil {
			o.mesh.Peers = userinput.List(a.Options.Process.Env(peerVariable))
		}
		if err := o.check(a, args, c.ArgsLenAtDash()); err != nil {
			return a.StreamError(err)
		}
		return runListen(ctx, a, o)
	})
}

// meshStart describes a started node. Without a mesh, its members are omitted.
type meshStart struct {
	Listen  *[]string         `json:"listen,omitempty"` // the bound addresses
	Custody *bool             `json:"custody,omitempty"`
	Restore *custody.Restored `json:"restore,omitempty"`
}

func (s meshStart) render(p *view.Page) {
	if s.Listen == nil {
		return
	}
	for _, address := range *s.Listen {
		p.Line("accepting mesh links at %s", termtext.Line(address))
	}
	if *s.Custody {
		p.Line("custody is on: this device stores packets for others (%d now); see ace custody list", s.Restore.Kept)
	}
}

// meshStartedEvent reports a node that started after the ready event.
type meshStartedEvent struct {
	Event string `json:"event"`
	meshStart
}

func (e meshStartedEvent) Render(p *view.Page) { e.render(p) }

// onMeshStarted prints the ready event without waiting for the relay, which may be
// unreachable.
func (l *listener) onMeshStarted(s meshhost.Started) {
	l.mu.Lock()
	defer l.mu.Unlock()
	listen := append([]string{}, s.Listen...)
	l.mesh = meshStart{&listen, &s.Custody, &s.Restored}
	switch {
	case l.stopping():
	case l.ready:
		l.print(meshStartedEvent{"mesh.started", l.mesh})
	default:
		l.begin(nil)
	}
}

func (l *listener) onMesh(e mesh.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stopping() {
		l.print(meshEvent{e})
	}
}

// meshEvent is a change of a link or of a packet in custody.
type meshEvent struct{ mesh.Event }

func (e meshEvent) Render(p *view.Page) {
	p.Line("%s\t%s", p.Time(e.At), termtext.Line(e.describe(p)))
}

func (e meshEvent) describe(p *view.Page) string {
	message := p.MessageID(e.MessageID)
	switch e.Kind {
	case mesh.EventLinkUp:
		return fmt.Sprintf("link up: %s (%s) at %s", p.Peer(e.Peer, nil), e.Tier, e.Addr)
	case mesh.EventLinkDown:
		return fmt.Sprintf("link down: %s: %s", p.Peer(e.Peer, nil), e.Reason)
	case mesh.EventLinkRefused:
		return fmt.Sprintf("link refused: %s: %s", e.Addr, e.Reason)
	case mesh.EventStored:
		return fmt.Sprintf("custody: stored %s from %s; it expires %s", message, p.Peer(e.Depositor, nil), p.At(e.ExpiresAt))
	case mesh.EventDelivered:
		return fmt.Sprintf("custody: passed %s to its recipient %s", message, p.Peer(e.To, nil))
	case mesh.EventReoriginated:
		return fmt.Sprintf("custody: passed a copy of %s to %s", message, p.Peer(e.To, nil))
	case mesh.EventExpired:
		return fmt.Sprintf("custody: %s expired", message)
	case mesh.EventReceipt:
		return fmt.Sprintf("custody receipt: %s accepted a copy of %s, which may be dropped; it expires %s", p.Peer(e.Peer, nil), message, p.At(e.ExpiresAt))
	}
	return e.Kind + ": " + e.Reason
}
