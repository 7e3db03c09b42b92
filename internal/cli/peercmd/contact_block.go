package peercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newContactBlockCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "block PEER [--dry-run]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Block a peer",
		Long: `Refuse everything that a peer sends, and discard its contact request. The block
applies on this machine at once, and at your relay once the relay confirms it.
Packets that the peer has left in your custody are erased.

To block a peer that you have never looked up, give its full ACE ID. To remove a
block, run ace contact unblock or invite the peer.`,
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
		Short:             "Unblock a peer",
		Long: `Remove a block. The peer becomes a stranger, but if it still holds a valid
permit from you, its next message makes it a contact again. A member of one of
your rooms becomes a contact at once.

The relay is told even if this machine has no record of the block, for example
after the store was lost.`,
	}
	return a.Leaf(c, 1, 1, []any{blockResult{}}, func(ctx context.Context, args []string) error {
		return runContactUnblock(ctx, a, args[0])
	})
}

// blockResult is the result of a block or unblock. Relay is "confirmed",
// "unconfirmed" (upkeep retries it) or "superseded" by a later decision.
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
		p.Line("the relay has not confirmed it yet; ace maintain and ace listen retry it")
	case relaySuperseded:
		p.Line("the relay has a newer setting for this peer; run the command again to replace it")
	}
}

func runContactBlock(ctx context.Context, a *command.Invocation, typed string, dry bool) error {
	return a.WithPeer(ctx, a.OpenLocal, (*peers.Service).ResolveRequester, typed, func(ctx context.Context, s *app.Session, peer string) error {
		if dry {
			return planContact(ctx, a, s, "block", peer)
		}
		question := fmt.Sprintf("Block %s? You will get no messages or receipts from it.", termtext.Line(typed))
		if n := peers.Of(s).DepositsOf(ctx, peer); n > 0 {
			question += fmt.Sprintf(" This erases %s that it has left in custody.", view.Count(n, "encrypted message"))
		}
		sayEffectOnRooms(ctx, a, s, peer)
		if err := a.Confirm(ctx, question); err != nil {
			return err
		}
		d, err := peers.Of(s).Block(ctx, peer)
		return printDecision(a, d, err)
	})
}

// sayEffectOnRooms says what blocking or revoking a peer means for the rooms that one of the two owns.
func sayEffectOnRooms(ctx context.Context, a *command.Invocation, s *app.Session, peer string) {
	shared, _ := s.Rooms().Shared(ctx, peer) // they only add a hint
	for _, in := range shared {
		switch m, _ := in.Member(peer); {
		case in.State != room.Joined || m.Gone || peer == s.ACEID():
		case in.Owner == s.ACEID():
			a.Say("This peer stays a member of %s. To remove it: %s", in.Name, s.Command("room remove "+in.Name+" "+in.Name+"/"+m.Name))
		case in.Owner == peer:
			a.Say("This peer owns %s, so you cannot post there afterwards. To leave the room: %s", in.Name, s.Command("room leave "+in.Name))
		}
	}
}

func runContactUnblock(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenLocal, (*peers.Service).Resolve, typed, func(ctx context.Context, s *app.Session, peer string) error {
		d, err := s.Endpoint().Unblock(ctx, peer)
		return printDecision(a, d, err)
	})
}

// printDecision prints a saved decision. A relay failure is only a warning.
func printDecision(a *command.Invocation, d core.BlockDecision, err error) error {
	if d.ACEID == "" {
		return err
	}
	if err != nil {
		a.Warn("%s", termtext.Line(err.Error()))
	}
	return a.Print(newBlockResult(d, err))
}
