package peercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newContactForgetCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "forget PEER [--dry-run]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Remove a contact",
		Long: `Remove a contact with its request, its permit and the name you gave it.
Unfinished messages to the peer are abandoned. The messages and the peer's
pinned key event log are kept; ace contact erase also deletes the messages.

If the peer still holds a valid permit from you, its next message makes it a
contact again. To keep it out, use ace contact revoke or ace contact block.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{forgottenResult{}, contactPlan{}}, func(ctx context.Context, args []string) error {
		return runContactForget(ctx, a, args[0], dry)
	})
}

// contactPlan is the result of --dry-run.
type contactPlan struct {
	Action string  `json:"action"`
	ACEID  string  `json:"ace_id"`
	State  *string `json:"state"`   // of the contact, null for a stranger
	Asks   bool    `json:"asks"`    // a contact request of the peer would be discarded
	Queued int     `json:"waiting"` // unfinished messages to the peer
}

// planContact prints what an action would affect.
func planContact(ctx context.Context, a *command.Invocation, s *app.Session, action, peer string) error {
	plan := contactPlan{Action: action, ACEID: peer}
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return err
	}
	for _, c := range contacts {
		if c.ACEID == peer {
			plan.State = view.OrNull(c.State)
		}
	}
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil {
		return err
	}
	plan.Asks = slices.ContainsFunc(requests, func(r core.ContactRequest) bool { return r.From == peer })
	if plan.Queued, err = waitingFor(ctx, s, peer); err != nil {
		return err
	}
	return a.PrintJSON(plan)
}

// forgottenResult is the result of ace contact forget.
type forgottenResult struct {
	ACEID     string `json:"ace_id"`
	Abandoned int    `json:"abandoned"`
}

func (r forgottenResult) Render(p *view.Page) {
	p.Line("%s: forgotten", p.Peer(r.ACEID, nil))
	if r.Abandoned > 0 {
		p.Line("%s abandoned", view.Count(r.Abandoned, "message"))
	}
}

func runContactForget(ctx context.Context, a *command.Invocation, typed string, dry bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	peer, err := peers.Of(s).ResolveRequester(ctx, typed)
	if err != nil {
		return err
	}
	if dry {
		return planContact(ctx, a, s, "forget", peer)
	}
	waiting, err := waitingFor(ctx, s, peer)
	if err != nil {
		return err
	}
	question := fmt.Sprintf("Forget %s?", termtext.Line(typed))
	if waiting > 0 {
		question = fmt.Sprintf("Forget %s and abandon %s?", termtext.Line(typed), view.Count(waiting, "message"))
	}
	if err := a.Confirm(ctx, question); err != nil {
		return err
	}
	abandoned, err := s.Endpoint().Forget(ctx, peer)
	if errors.Is(err, fault.NotPermitted) && !errors.Is(err, delivery.ErrChangesPolicy) {
		return apperr.SetHint(err, "unblock the peer first: ace contact unblock %s", peer)
	}
	if err != nil {
		return err
	}
	return a.Print(forgottenResult{peer, abandoned})
}

// waitingFor counts the unfinished messages to a peer.
func waitingFor(ctx context.Context, s *app.Session, peer string) (n int, err error) {
	entries, err := s.Endpoint().Unfinished(ctx)
	for _, e := range entries {
		if e.To == peer {
			n++
		}
	}
	return n, err
}
