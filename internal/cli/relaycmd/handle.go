package relaycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

func newRelayHandleCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "handle", Short: "List, reserve and release handles"},
		newRelayHandleListCmd(a), newRelayHandleReserveCmd(a), newRelayHandleReleaseCmd(a))
}

type relayHandleList []relayadmin.Handle

func (l relayHandleList) Render(p *view.Page) {
	p.Head("HANDLE", "STATE", "ACE ID", "SINCE")
	for _, h := range l {
		id := "-"
		if h.ACEID != nil {
			id = p.ID(*h.ACEID)
		}
		p.Row(h.Handle, h.State, id, p.Time(h.At))
	}
}

func newRelayHandleListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List bound and reserved handles"}
	return adminLeaf(a, c, 0, 0, []any{relayHandleList{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		all := relayHandleList{}
		for after := ""; ; {
			page, err := r.Handles(ctx, after, listPage)
			if err != nil {
				return err
			}
			all = append(all, page...)
			if len(page) < listPage {
				return a.Print(all)
			}
			after = page[len(page)-1].Handle
		}
	})
}

func newRelayHandleReserveCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "reserve HANDLE...",
		Short: "Prevent handles from being claimed",
		Long: `Prevent handles and their look-alikes from being claimed. Look-alikes differ
only in hyphens, 0 for o, or 1 for l. A handle that is already bound belongs to
its identity permanently and cannot be reserved.`,
	}
	return adminLeaf(a, c, 1, -1, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		return a.ForEach(ctx, args, func(typed string) error {
			handle, err := userinput.Handle("a handle", typed)
			if err != nil {
				return err
			}
			err = r.Reserve(ctx, handle)
			if fault.CodeOf(err) == relayapi.HandleTaken {
				return apperr.SetHint(err, "ace relay handle list shows its owner; ace relay id suspend hides that identity")
			}
			if err != nil {
				return err
			}
			return a.Print(relayDone{"reserved", handle})
		})
	})
}

func newRelayHandleReleaseCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "release HANDLE...", Short: "Allow reserved handles to be claimed again"}
	return adminLeaf(a, c, 1, -1, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		return a.ForEach(ctx, args, func(typed string) error {
			handle, err := userinput.Handle("a handle", typed)
			if err != nil {
				return err
			}
			err = r.Release(ctx, handle)
			if fault.CodeOf(err) == fault.UnknownPeer {
				return apperr.SetHint(err, "ace relay handle list shows the reserved handles; a bound handle cannot be released")
			}
			if err != nil {
				return err
			}
			return a.Print(relayDone{"released", handle})
		})
	})
}
