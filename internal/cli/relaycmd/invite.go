package relaycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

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

// shortInvitation is the number of digits of an invitation's ID that tables show.
const shortInvitation = 12

// maxCodes limits ace relay invite --count and --people.
const maxCodes = 100

// relayInvited is the result of ace relay invite.
type relayInvited struct {
	relayadmin.Invitation
	Code  string `json:"code"`
	Relay string `json:"relay"`
}

// Render prints only the code, so that it can be redirected to a file.
func (i relayInvited) Render(p *view.Page) { fmt.Fprintln(p.W, i.Code) }

type relayInvitationList []relayadmin.Invitation

func (l relayInvitationList) Render(p *view.Page) {
	p.Head("ID", "STATE", "EXPIRES", "USED BY", "NOTE")
	for _, i := range l {
		user := "-"
		if i.UsedBy != nil {
			user = p.ID(*i.UsedBy)
		}
		p.Row(i.ID[:shortInvitation], i.State, p.Time(i.ExpiresAt), user, termtext.Line(i.Note))
	}
}

func newRelayInviteCmd(a *command.Invocation) *cobra.Command {
	var o listFlags
	var life time.Duration
	var count, people int
	c := &cobra.Command{
		Use:   "invite [--expires DURATION] [--count N] [--people N] [--list]",
		Short: "Create a registration code for a private relay",
		Long: `Print a code with which one identity can register at a relay that runs with
--registration closed. The code is a secret and is shown only once. Its holder
pastes it into ace join, or passes it to another command with
--registration-code-file, and does not need it afterwards.

Two newcomers who want to pair need two codes. One of them gives both to ace
pair, and the link carries the second.

The link of a room needs one code for all its holders, which --people makes. The
list has one row for each of them.`,
		Example: `  ace relay invite --note alice --expires 2d
  ace relay invite --list`,
	}
	o.addTo(c, "invitations")
	command.DurationVar(c.Flags(), &life, "expires", 7*24*time.Hour, "the code expires after `DURATION`, at most 365d")
	c.Flags().IntVar(&count, "count", 1, "print `N` codes, one to a line")
	c.Flags().IntVar(&people, "people", 1, "each code admits `N` identities")
	command.NoEnv(c.Flags(), "people")
	return adminLeaf(a, c, 0, 0, []any{relayInvited{}, relayInvitationList{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		if o.list {
			all, err := r.Invitations(ctx)
			if err != nil {
				return err
			}
			return a.Print(relayInvitationList(all))
		}
		if count < 1 || count > maxCodes {
			return apperr.Usagef("--count must be between 1 and %d", maxCodes)
		}
		if people < 1 || people > maxCodes {
			return apperr.Usagef("--people must be between 1 and %d", maxCodes)
		}
		status, err := statusOfPrivate(ctx, a, r)
		if err != nil {
			return err
		}
		for range count {
			code := relayapi.NewRegistrationCode(status.PublicURL)
			if status.Certificate != nil {
				code = code.WithFingerprint(status.Certificate.Fingerprint)
			}
			i, err := r.InviteSeveral(ctx, code, people, o.note, life)
			if err != nil {
				return err
			}
			if err := a.Print(relayInvited{i, code.Text(), code.Relay()}); err != nil {
				return err
			}
			a.Say("Invitation %s expires at %s.", i.ID[:shortInvitation], time.Unix(i.ExpiresAt, 0).UTC().Format(time.RFC3339))
		}
		a.Say("The holder of a code runs one of these commands and pastes it:")
		a.Say("  ace pair NAME --relay %s", view.ShellQuote(status.PublicURL))
		a.Say("  ace init --relay %s --registration-code-file -", view.ShellQuote(status.PublicURL))
		return nil
	})
}

func newRelayUninviteCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "uninvite ID...",
		Short: "Withdraw registration codes",
		Long: `Withdraw registration codes by the IDs that ace relay invite --list shows. An
identity that has already used its code stays registered. The ID that ace relay
invite --people printed withdraws all unused places of that code.`,
	}
	return adminLeaf(a, c, 1, -1, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		// Errors name their argument, so refuse a pasted code first.
		if slices.ContainsFunc(args, func(arg string) bool { return strings.Trim(userinput.Word(arg), "0123456789abcdef") != "" }) {
			return apperr.SetHint(apperr.Usagef("an invitation's ID consists of hex digits; it is not the code"), "ace relay invite --list shows the IDs")
		}
		all, err := r.Invitations(ctx)
		if err != nil {
			return err
		}
		return a.ForEach(ctx, args, func(typed string) error {
			start := userinput.Word(typed)
			n := slices.IndexFunc(all, func(i relayadmin.Invitation) bool { return strings.HasPrefix(i.ID, start) })
			if n < 0 || len(start) < shortInvitation {
				return apperr.SetHint(fault.New(fault.UnknownPeer, "no invitation has the ID %.80q", start), "ace relay invite --list shows the IDs")
			}
			for i, place := range all {
				if i != n && (place.UsedBy != nil || !all[n].Covers(place)) {
					continue
				}
				if err := r.Uninvite(ctx, place.ID); err != nil {
					return err
				}
			}
			return a.Print(relayDone{"withdrawn", all[n].ID})
		})
	})
}
