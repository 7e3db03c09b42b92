package relaycmd

import (
	"context"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

type relayBanList []relayadmin.AccessEntry

func (l relayBanList) Render(p *view.Page) {
	p.Head("NETWORK", "SINCE", "NOTE")
	for _, e := range l {
		p.Row(e.Value, p.Time(e.AddedAt), termtext.Line(e.Note))
	}
}

func newRelayBanCmd(a *command.Invocation) *cobra.Command {
	var o listFlags
	c := &cobra.Command{
		Use:   "ban (NETWORK... | --list)",
		Short: "Refuse all requests from a client network",
		Long: `Refuse all requests from a network and end its streams, at every instance.
Health checks are still answered. Clients get rate_limited, so they keep their
messages and retry.

NETWORK is in CIDR notation. An address alone stands for its client network: its
/24 for IPv4, or its /56 for IPv6. ace relay id show prints the network from
which an identity registered.`,
		Example: `  ace relay ban 203.0.113.0/24 --note "registration flood"
  ace relay ban 203.0.113.7/32
  ace relay ban --list`,
	}
	o.addTo(c, "banned networks")
	return adminLeaf(a, c, 0, -1, []any{relayDone{}, relayBanList{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		if err := o.checkArgs(args, "networks"); err != nil {
			return err
		}
		if o.list {
			all, err := r.Bans(ctx)
			if err != nil {
				return err
			}
			return a.Print(relayBanList(all))
		}
		return a.ForEach(ctx, args, func(typed string) error {
			network, err := parseNetwork(typed)
			if err != nil {
				return err
			}
			if err := r.Ban(ctx, network, o.note); err != nil {
				return err
			}
			if addr := network.Addr(); addr.IsLoopback() || addr.IsPrivate() {
				a.Warn("%s is a local network; if your proxy is there and is missing from trusted_proxies, every client is now banned", network)
			}
			return a.Print(relayDone{"banned", network.String()})
		})
	})
}

func newRelayUnbanCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "unban NETWORK...", Short: "Lift the ban of a client network"}
	return adminLeaf(a, c, 1, -1, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		return a.ForEach(ctx, args, func(typed string) error {
			network, err := parseNetwork(typed)
			if err != nil {
				return err
			}
			err = r.Unban(ctx, network)
			if fault.CodeOf(err) == fault.UnknownPeer {
				return apperr.SetHint(err, "name the network as ace relay ban --list shows it")
			}
			if err != nil {
				return err
			}
			if err := a.Print(relayDone{"unbanned", network.String()}); err != nil {
				return err
			}
			others, err := r.Bans(ctx)
			for _, e := range others {
				if other, err := netip.ParsePrefix(e.Value); err == nil && other.Overlaps(network) {
					a.Warn("%s overlaps it and is still banned", other)
				}
			}
			return err
		})
	})
}

// parseNetwork reads a network in CIDR notation, or an address for its client
// network (07#client-networks). The address may have a port, as in a proxy's log.
func parseNetwork(typed string) (netip.Prefix, error) {
	text := userinput.Trim(typed)
	if both, err := netip.ParseAddrPort(text); err == nil {
		return relayapi.ClientNetwork(both.Addr()), nil
	}
	if addr, err := netip.ParseAddr(text); err == nil {
		return relayapi.ClientNetwork(addr), nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return p, apperr.Usagef("%.80q is not an address or a network such as 203.0.113.0/24", typed)
	}
	if mapped := 128 - 32; p.Addr().Is4In6() && p.Bits() >= mapped {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mapped)
	}
	return p.Masked(), nil
}
