package inspectcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

func newPermitListCmd(a *command.Invocation) *cobra.Command {
	var issued, held bool
	c := &cobra.Command{
		Use:   "list [--issued | --held]",
		Short: "List the permits that you hold and have issued",
		Long: `List your delivery permits. A permit that you hold lets you send to the peer. A
permit that you issued lets the peer send to you. The states are:

  valid  the permit can be used
  ended  it has expired
  void   its issuer has replaced the signing key
  ahead  it is dated in the future; check the clock of this machine`,
	}
	c.Flags().BoolVar(&issued, "issued", false, "list only permits that you issued")
	c.Flags().BoolVar(&held, "held", false, "list only permits that you hold")
	return a.Leaf(c, 0, 0, []any{permitList{}}, func(ctx context.Context, _ []string) error {
		if issued && held {
			return apperr.Usagef("--issued and --held cannot be used together; omit both to list all permits")
		}
		return runPermitList(ctx, a, func(p core.Permit) bool { return !issued && !held || p.Held == held })
	})
}

func newPermitRenewCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "renew PEER",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Send a peer a new permit and request one in return",
		Long: `Send a contact a new permit and request one in return. The next ace pull fetches
the reply.

You rarely need this command. Receipts renew permits automatically, and ace
maintain and ace listen renew them after you replace your signing key.`,
	}
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runPermitRenew(ctx, a, args[0])
	})
}

// permitRow is a stored permit. Direction is "issued" or "held".
type permitRow struct {
	ACEID     string  `json:"ace_id"`
	PeerName  *string `json:"peer_name"`
	Direction string  `json:"direction"`
	IssuedAt  int64   `json:"issued_at"`
	ExpiresAt int64   `json:"expires_at"`
	Valid     bool    `json:"valid"`
}

type permitList []permitRow

func (r permitList) Render(p *view.Page) {
	p.Head("PEER", "DIRECTION", "STATE", "ISSUED", "EXPIRES")
	for _, k := range r {
		state := "valid"
		switch {
		case k.Valid:
		case k.ExpiresAt <= p.Now():
			state = "ended"
		case view.DatedAhead(k.IssuedAt, p.Now()):
			state = "ahead"
		default:
			state = "void"
		}
		p.Row(p.Peer(k.ACEID, k.PeerName), k.Direction, state, p.Time(k.IssuedAt), p.Time(k.ExpiresAt))
	}
}

func runPermitList(ctx context.Context, a *command.Invocation, listed func(core.Permit) bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	permits, err := s.Endpoint().Permits(ctx)
	if err != nil {
		return err
	}
	result := permitList{}
	for _, p := range permits {
		if !listed(p) {
			continue
		}
		direction := "issued"
		if p.Held {
			direction = "held"
		}
		result = append(result, permitRow{p.ACEID, view.OrNull(p.Name), direction, p.IssuedAt, p.ExpiresAt, p.Valid})
	}
	return a.Print(result)
}

func runPermitRenew(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		defer s.UpkeepAroundSend(ctx)()
		c, err := s.Endpoint().RenewPermit(ctx, peer)
		if errors.Is(err, fault.NotPermitted) && peers.Of(s).Blocks(ctx, peer) {
			return apperr.SetHint(err, "you blocked this peer; run ace contact unblock %s, then ace connect %[1]s", view.ShellQuote(typed))
		}
		if err != nil {
			return err
		}
		return a.Print(view.NewContactResult(c))
	})
}
