package peercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newContactRevokeCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "revoke PEER [--dry-run]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "End a contact or withdraw a request",
		Long: `End a contact, or withdraw your contact request. The peer's messages are dropped
from now on, even while its permit is valid. Your unfinished messages to it are
abandoned with the reason contact_revoked. Received messages and the name you
gave the peer are kept.

A contact that has enabled the revoke profile is notified and ends the contact
too. To receive such notices yourself, run ace profile install revoke.

The peer may ask for contact again, and you then decide by hand. To refuse that
as well, use ace contact block.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{revokedResult{}, contactPlan{}}, func(ctx context.Context, args []string) error {
		return runContactRevoke(ctx, a, args[0], dry)
	})
}

// revokedResult is the result of ace contact revoke.
type revokedResult struct {
	ACEID     string `json:"ace_id"`
	Abandoned int    `json:"abandoned"`
	Notified  bool   `json:"notified"` // the peer's relay accepted the notice during this command
}

func (r revokedResult) Render(p *view.Page) {
	p.Line("%s: revoked", p.Peer(r.ACEID, nil))
	if r.Abandoned > 0 {
		p.Line("%s abandoned", view.Count(r.Abandoned, "message"))
	}
	if r.Notified {
		p.Line("the notice is at the peer's relay")
	} else {
		p.Line("no notice was relayed")
	}
}

func runContactRevoke(ctx context.Context, a *command.Invocation, typed string, dry bool) error {
	open := a.OpenSigning
	if dry {
		open = a.OpenLocal
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	peer, err := peers.Of(s).ResolveRequester(ctx, typed)
	if err != nil {
		return err
	}
	if dry {
		return planContact(ctx, a, s, "revoke", peer)
	}
	waiting, err := waitingFor(ctx, s, peer)
	if err != nil {
		return err
	}
	question := "End the contact with " + termtext.Line(typed)
	if waiting > 0 {
		question += fmt.Sprintf(" and abandon %s", view.Count(waiting, "message"))
	}
	sayEffectOnRooms(ctx, a, s, peer)
	if err := a.Confirm(ctx, question+"?"); err != nil {
		return err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	defer s.UpkeepAroundSend(ctx)()
	r, err := s.Endpoint().Revoke(ctx, peer)
	if err != nil {
		return err
	}
	if r.NoticeErr != nil {
		a.Warn("the peer was not notified: %s; to retry, run the same command again", termtext.Line(r.NoticeErr.Error()))
	}
	return a.Print(revokedResult{peer, r.Abandoned, r.Notified})
}
