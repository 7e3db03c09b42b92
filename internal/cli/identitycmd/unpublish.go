package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewUnpublishCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "unpublish",
		Short: "Unregister at the home relay",
		Long: `Unregister the identity at its home relay. The relay deletes what waits there for
the identity, its descriptor, its card and its blocks: nobody can reach it until
ace publish registers it again. Nothing else does: pull, listen, connect and block
fail until then, and maintain leaves the relay alone. The handle stays bound to the
identity for good. Nothing on this machine is removed.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 0, 0, []any{unpublishedResult{}, unpublishPlan{}}, func(ctx context.Context, _ []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		relay, err := a.HomeRelay(id)
		if err != nil {
			return err
		}
		if dry {
			return a.PrintJSON(unpublishPlan{"unpublish", id.Name, view.OrNull(relay)})
		}
		if err := a.Confirm(ctx, "Unregister "+id.Name+" at "+relay+"? The relay deletes all that waits there for it."); err != nil {
			return apperr.WithHint(err, "give --yes")
		}
		answer, err := unregisterIdentity(ctx, a, id)
		if err != nil {
			return err
		}
		return a.Print(answer)
	})
}

// unpublishPlan is --dry-run.
type unpublishPlan struct {
	Action string  `json:"action"`
	Name   string  `json:"name"`
	Relay  *string `json:"relay"`
}

// unpublishedResult says what a relay was asked to forget.
type unpublishedResult struct {
	ACEID string `json:"ace_id"`
	Relay string `json:"relay"`
	// WasRegistered is false when the relay did not know the identity.
	WasRegistered bool `json:"was_registered"`
}

func (r unpublishedResult) Render(p *view.Page) {
	if !r.WasRegistered {
		p.Line("it was not registered at %s", r.Relay)
		return
	}
	p.Line("unregistered at %s", r.Relay)
}

func unregisterIdentity(ctx context.Context, a *command.Invocation, id *app.Identity) (unpublishedResult, error) {
	s, err := a.OpenAs(ctx, id)
	if err != nil {
		return unpublishedResult{}, err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	was, err := s.Endpoint().Unregister(ctx)
	return unpublishedResult{s.ACEID(), s.Relay(), was}, err
}
