package peercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func newContactBlockCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "block PEER [--dry-run]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Refuse everything a peer sends",
		Long: `Refuse everything a peer sends: here from now on, and at your relay once that has
registered it. Its contact request is discarded. A peer that was never looked up
is blocked by its whole ACE ID. Only ace contact unblock, or inviting the peer,
lifts a block.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{blockResult{}, contactPlan{}}, func(ctx context.Context, args []string) error {
		return runContactBlock(ctx, a, args[0], dry)
	})
}

func newContactUnblockCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "unblock PEER",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Lift a block",
		Long: `Lift a block. The peer is a stranger then; a permit of yours that it still holds
admits it again. It also tells the relay when nothing is blocked here, as after
the loss of this store.`,
	}
	return a.Leaf(c, 1, 1, []any{blockResult{}}, func(ctx context.Context, args []string) error {
		return runContactUnblock(ctx, a, args[0])
	})
}

// blockResult is what was decided about a peer. Relay is "confirmed", "unconfirmed"
// (ace maintain registers it then) or "superseded" by a later decision.
type blockResult struct {
	ACEID      string  `json:"ace_id"`
	PeerName   *string `json:"peer_name"`
	Blocked    bool    `json:"blocked"`
	Revision   int64   `json:"revision"`
	Relay      string  `json:"relay"`
	RelayError *string `json:"relay_error"`
}

const (
	relayConfirmed   = "confirmed"
	relayUnconfirmed = "unconfirmed"
	relaySuperseded  = "superseded"
)

func newBlockResult(d core.BlockDecision, failure error) blockResult {
	r := blockResult{ACEID: d.ACEID, PeerName: view.OrNull(d.Name), Blocked: d.Blocked, Revision: d.Revision, Relay: relayUnconfirmed}
	switch {
	case d.Confirmed:
		r.Relay = relayConfirmed
	case d.Superseded:
		r.Relay = relaySuperseded
	}
	if failure != nil {
		r.RelayError = view.OrNull(string(fault.CodeOf(failure)))
	}
	return r
}

func (r blockResult) Render(p *view.Page) {
	what := "not blocked"
	if r.Blocked {
		what = "blocked"
	}
	p.Line("%s: %s", p.Peer(r.ACEID, r.PeerName), what)
	switch r.Relay {
	case relayUnconfirmed:
		p.Line("the relay has not confirmed it yet; ace maintain, or ace listen, registers it")
	case relaySuperseded:
		p.Line("the relay holds a later decision about this peer; decide again to outrank it")
	}
}

func runContactBlock(ctx context.Context, a *command.Invocation, typed string, dry bool) error {
	return a.WithPeer(ctx, a.OpenLocal, (*app.Session).ResolveRequester, typed, func(ctx context.Context, s *app.Session, peer string) error {
		if dry {
			return planContact(ctx, a, s, "block", peer)
		}
		question := fmt.Sprintf("Block %s? Nothing it sends reaches you then, receipts for your messages neither", termtext.Line(typed))
		if err := a.Confirm(ctx, question); err != nil {
			return err
		}
		d, err := s.Endpoint().Block(ctx, peer)
		return printDecision(a, d, err)
	})
}

func runContactUnblock(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenLocal, (*app.Session).Resolve, typed, func(ctx context.Context, s *app.Session, peer string) error {
		d, err := s.Endpoint().Unblock(ctx, peer)
		return printDecision(a, d, err)
	})
}

// printDecision prints a decision that stands, whatever the relay says to it.
func printDecision(a *command.Invocation, d core.BlockDecision, err error) error {
	if d.ACEID == "" {
		return err
	}
	if err != nil {
		a.Warn("%s", termtext.Line(err.Error()))
	}
	return a.Print(newBlockResult(d, err))
}
