package identitycmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewUnpublishCmd returns ace unpublish.
func NewUnpublishCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "unpublish",
		Short: "Remove your identity from its relays",
		Long: `Unregister the identity from its relays. Each relay deletes its waiting
messages, descriptor, card and blocks. Your handle stays reserved for you, and
nothing on this machine is deleted.

The relays also delete your uploads, so ace first sends the uploaded files that
are still pending in parts.

Nobody can reach you until you run ace publish. Until then ace pull, listen and
connect fail, and ace maintain does not contact the relay.`,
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
		relays := strings.Join(append([]string{relay}, id.Settings.MoreRelays...), ", ")
		if err := a.Confirm(ctx, "Unregister "+view.Identity(id.Name)+" from "+relays+" and delete its waiting messages?"); err != nil {
			return err
		}
		answer, err := unregisterIdentity(ctx, a, id)
		if len(answer.relays) > 1 && errors.Is(err, fault.RelayUnavailable) {
			return apperr.DefaultHint(err, "when that relay is back, run this again: %s", commandFor(a, id.Name, "unpublish"))
		}
		if err != nil {
			return err
		}
		return a.Print(answer)
	})
}

// unpublishPlan is the output of --dry-run.
type unpublishPlan struct {
	Action string  `json:"action"`
	Name   string  `json:"name"`
	Relay  *string `json:"relay"`
}

// unpublishedResult is the result of ace unpublish.
type unpublishedResult struct {
	ACEID string `json:"ace_id"`
	Relay string `json:"relay"`
	// WasRegistered is false when the relay did not know the identity.
	WasRegistered bool `json:"was_registered"`

	relays []string // the home relay first
}

func (r unpublishedResult) Render(p *view.Page) {
	if !r.WasRegistered {
		sentence(p, "the identity was not registered at %s", strings.Join(r.relays, ", "))
		return
	}
	sentence(p, "unregistered at %s", strings.Join(r.relays, ", "))
}

func unregisterIdentity(ctx context.Context, a *command.Invocation, id *app.Identity) (unpublishedResult, error) {
	s, err := a.OpenAs(ctx, id)
	if err != nil {
		return unpublishedResult{}, err
	}
	defer s.Close()
	return unregisterSession(ctx, a, s)
}

func unregisterSession(ctx context.Context, a *command.Invocation, s *app.Session) (unpublishedResult, error) {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	was, err := s.Endpoint().Unregister(ctx)
	if err == nil {
		warnOfUnsentFiles(ctx, a, s)
	}
	return unpublishedResult{s.ACEID(), s.Relay(), was, s.Endpoint().Relays()}, err
}

func warnOfUnsentFiles(ctx context.Context, a *command.Invocation, s *app.Session) {
	list, _ := s.Endpoint().Files(context.WithoutCancel(ctx), "") // the identity is unregistered in any case
	if list = slices.DeleteFunc(list, func(f core.File) bool { return !f.Unsent }); len(list) > 0 {
		a.Warn("the content of %s has not all left this machine, and cannot arrive while the identity is unpublished", view.Count(int64(len(list)), "file"))
	}
}
