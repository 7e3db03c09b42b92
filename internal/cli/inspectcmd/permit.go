package inspectcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func newPermitListCmd(a *command.Invocation) *cobra.Command {
	var issued, held bool
	c := &cobra.Command{
		Use:   "list [--issued | --held]",
		Short: "List the permits by which you and your peers may write to each other",
		Long: `List the permits by which you and your peers may write to each other. One that
you hold lets you send to the peer, one that you issued lets it send to you. A
permit is void once its issuer has another signing key, and ahead while it is dated
later than the clock of this machine allows.`,
	}
	c.Flags().BoolVar(&issued, "issued", false, "only those that you issued")
	c.Flags().BoolVar(&held, "held", false, "only those that you hold")
	return a.Leaf(c, 0, 0, []any{permitList{}}, func(ctx context.Context, _ []string) error {
		if issued && held {
			return apperr.Usagef("--issued and --held leave nothing: without both, all are listed")
		}
		return runPermitList(ctx, a, func(p core.Permit) bool { return !issued && !held || p.Held == held })
	})
}

func newPermitRenewCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "renew PEER",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Send a peer a fresh permit, and ask for one",
		Long: `Send an admitted peer a fresh permit, and ask for one in return, which the next
ace pull fetches. Permits renew themselves with the receipts of messages, and
after a new signing key with ace maintain or ace listen.`,
	}
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runPermitRenew(ctx, a, args[0])
	})
}

// keptPermitResult tells of a permit that is kept. Direction is "issued" or
// "held".
type keptPermitResult struct {
	ACEID     string  `json:"ace_id"`
	PeerName  *string `json:"peer_name"`
	Direction string  `json:"direction"`
	IssuedAt  int64   `json:"issued_at"`
	ExpiresAt int64   `json:"expires_at"`
	Valid     bool    `json:"valid"`
}

type permitList []keptPermitResult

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
	answer := permitList{}
	for _, p := range permits {
		if !listed(p) {
			continue
		}
		direction := "issued"
		if p.Held {
			direction = "held"
		}
		answer = append(answer, keptPermitResult{p.ACEID, view.OrNull(p.Name), direction, p.IssuedAt, p.ExpiresAt, p.Valid})
	}
	return a.Print(answer)
}

func runPermitRenew(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		c, err := s.Endpoint().RenewPermit(ctx, peer)
		if errors.Is(err, fault.NotPermitted) && s.Blocks(ctx, peer) {
			return apperr.Hintf(err, "you have blocked the peer: ace contact unblock lifts that, and ace connect then makes contact again")
		}
		if err != nil {
			return err
		}
		return a.Print(view.NewContactResult(c))
	})
}
