package relaycmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// relayAccessCmds returns the commands that decide who may use a relay.
func relayAccessCmds(a *command.Invocation) []*cobra.Command {
	return []*cobra.Command{
		newRelayAllowCmd(a), newRelayDisallowCmd(a), newRelayInviteCmd(a), newRelayUninviteCmd(a), newRelayBanCmd(a), newRelayUnbanCmd(a),
	}
}

// listFlags are the flags of a command that adds to a list or shows it.
type listFlags struct {
	list bool
	note string
}

func (o *listFlags) addTo(c *cobra.Command, entries string) {
	c.Flags().BoolVar(&o.list, "list", false, "list the "+entries+" instead")
	c.Flags().StringVar(&o.note, "note", "", "`TEXT` to show in the list and the audit log")
}

// checkArgs requires either arguments or --list.
func (o *listFlags) checkArgs(args []string, what string) error {
	if o.list == (len(args) > 0) {
		return apperr.Usagef("give either %s or --list", what)
	}
	return nil
}

type relayAllowedList []relayadmin.AccessEntry

func (l relayAllowedList) Render(p *view.Page) {
	p.Head("ACE ID", "SINCE", "NOTE")
	for _, e := range l {
		p.Row(p.ID(e.Value), p.Time(e.AddedAt), termtext.Line(e.Note))
	}
}

func newRelayAllowCmd(a *command.Invocation) *cobra.Command {
	var o listFlags
	c := &cobra.Command{
		Use:   "allow (ACE_ID... | --list)",
		Short: "Let identities register at a private relay",
		Long: `Let identities register at a relay that runs with --registration closed. This
works with any ACE client. Users of ace find their full ACE ID with ace identity
show, and then register with ace publish.`,
	}
	o.addTo(c, "allowed identities")
	return adminLeaf(a, c, 0, -1, []any{relayDone{}, relayAllowedList{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		if err := o.checkArgs(args, "ACE IDs"); err != nil {
			return err
		}
		if o.list {
			all, err := r.Allowed(ctx)
			if err != nil {
				return err
			}
			return a.Print(relayAllowedList(all))
		}
		if _, err := statusOfPrivate(ctx, a, r); err != nil {
			return err
		}
		return a.ForEach(ctx, args, func(typed string) error {
			aceID, err := userinput.ACEID("the identity", typed)
			if err != nil {
				return apperr.DefaultHint(err, "ask its owner for the full ACE ID, which ace identity show prints")
			}
			if err := r.Allow(ctx, aceID, o.note); err != nil {
				return err
			}
			return a.Print(relayDone{"allowed", aceID})
		})
	})
}

// statusOfPrivate returns the relay's status, and warns if anyone can register.
func statusOfPrivate(ctx context.Context, a *command.Invocation, r *relayadmin.Client) (relayadmin.Status, error) {
	s, err := r.Status(ctx)
	if err == nil && s.Registration != relayadmin.RegistrationClosed {
		a.Warn("anyone can register at this relay until it runs with --registration closed")
	}
	return s, err
}

func newRelayDisallowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "disallow ACE_ID...",
		Short: "Undo ace relay allow",
		Long: `Remove identities from the list of ace relay allow. One that has already
registered stays. To remove it from a private relay, also run ace relay id
suspend and ace relay id purge.`,
	}
	return adminLeaf(a, c, 1, -1, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		all, err := r.Allowed(ctx)
		if err != nil {
			return err
		}
		var ids []string
		for _, e := range all {
			ids = append(ids, e.Value)
		}
		return a.ForEach(ctx, args, func(typed string) error {
			aceID, err := userinput.CompleteID(typed, ids)
			if errors.Is(err, userinput.ErrNoMatch) {
				err = fault.New(fault.UnknownPeer, "%.80q is not on the list of allowed identities", typed)
			}
			if err == nil {
				err = r.Disallow(ctx, aceID)
			}
			if fault.CodeOf(err) == fault.UnknownPeer {
				return apperr.SetHint(err, "ace relay allow --list shows them")
			}
			if err != nil {
				return err
			}
			return a.Print(relayDone{"disallowed", aceID})
		})
	})
}
