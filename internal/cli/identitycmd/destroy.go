package identitycmd

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/keystore"
)

func newIdentityDestroyCmd(a *command.Invocation) *cobra.Command {
	var confirmed string
	var unregister, leave, dry bool
	c := &cobra.Command{
		Use:   "destroy NAME [--unregister] [--leave-rooms]",
		Short: "Permanently delete an identity",
		Long: `Erase an identity's keys and delete its messages, contacts and settings. Its
public key event log stays, and the local name cannot be used again. Its
services are stopped and removed.

The recovery key and backups are not deleted. The disk may also keep
old copies of erased files.

--unregister first removes the identity and its waiting messages from the relay.
Otherwise the relay keeps them until they expire.

The command first names the rooms that the identity is in, and offers to leave
them. Transfer a room that you own beforehand, with ace room transfer.

To confirm, type the name at the prompt, or pass --yes and --confirm NAME.`,
		Example:           "  ace identity destroy old --unregister",
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	f := c.Flags()
	f.BoolVar(&unregister, "unregister", false, "unregister from the relay first")
	f.BoolVar(&leave, "leave-rooms", false, "leave all rooms first")
	f.StringVar(&confirmed, "confirm", "", "with --yes, repeat the `NAME` to destroy")
	f.BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{destroyedResult{}, destroyPlan{}}, func(ctx context.Context, args []string) error {
		id, err := a.FindIdentity(localName(args[0]))
		if err != nil {
			return err
		}
		d := &departure{a: a, id: id, unregister: unregister, leave: leave}
		defer d.close()
		d.nameRooms(ctx)
		if dry {
			d.close() // an open store has temporary files
			return planDestroy(a, id, unregister)
		}
		if err := a.ConfirmName(ctx, "Permanently destroy the identity "+id.Name+"?", id.Name, localName(confirmed)); err != nil {
			return err
		}
		if err := d.offerToLeave(ctx); err != nil {
			return err
		}
		a.IO.CatchSignals()
		return a.Services().Retire(ctx, id.Name, func() error {
			if err := d.run(ctx); err != nil {
				return err
			}
			d.close()
			return runIdentityDestroy(ctx, a, id, unregister)
		})
	})
}

// destroyedResult describes what remains of a destroyed identity.
type destroyedResult struct {
	Name         string  `json:"name"`
	ACEID        string  `json:"ace_id"`
	KELSeq       int64   `json:"kel_seq"` // of the last event that it signed
	DestroyedAt  int64   `json:"destroyed_at"`
	Unregistered bool    `json:"unregistered"`
	Folder       string  `json:"folder"`
	NextRoot     *string `json:"next_root"` // null unless the file is known to exist
}

func (r destroyedResult) Render(p *view.Page) {
	sentence(p, "destroyed %s, which was %s", r.Name, r.ACEID)
	sentence(p, "its public log stays in %s", r.Folder)
	if r.NextRoot != nil {
		sentence(p, "its recovery key is still in %s", *r.NextRoot)
	}
}

// destroyPlan is the output of --dry-run.
type destroyPlan struct {
	Action     string   `json:"action"`
	Name       string   `json:"name"`
	ACEID      string   `json:"ace_id"`
	Unregister bool     `json:"unregister"`
	Removes    []string `json:"removes"`
}

func planDestroy(a *command.Invocation, id *app.Identity, unregister bool) error {
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(id.Store.Dir())
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	plan := destroyPlan{Action: "destroy", Name: id.Name, ACEID: log.ACEID(), Unregister: unregister, Removes: []string{}}
	for _, e := range entries {
		if !keystore.Outlives(e.Name()) {
			plan.Removes = append(plan.Removes, e.Name())
		}
	}
	return a.PrintJSON(plan)
}

func runIdentityDestroy(ctx context.Context, a *command.Invocation, id *app.Identity, unregister bool) error {
	now := a.Now()
	// A running listener has the keys in memory and would keep using them.
	release, err := a.LockListeners(id)
	if err != nil {
		return err
	}
	defer release()
	if _, err := custody.EraseFiles(id.Mesh().CustodyPath()); err != nil {
		return apperr.DefaultHint(err, "the identity was not destroyed, because its custody store could not be erased")
	}
	entry := a.KeyringEntry(id.Name)
	tomb, err := id.Store.Destroy(a.Options.Command, now)
	if err != nil {
		return err
	}
	a.DeleteKeyringEntry(ctx, id.Name, entry)
	a.EndUnlock(tomb.ACEID)
	answer := destroyedResult{
		Name: id.Name, ACEID: tomb.ACEID, KELSeq: tomb.Seq, DestroyedAt: tomb.DestroyedAt, Unregistered: unregister, Folder: id.Store.Dir(),
	}
	if path := id.Settings.NextRoot; path != "" {
		if _, err := os.Stat(path); err == nil {
			answer.NextRoot = &path
		}
	}
	if a.Config().DefaultIdentity == id.Name {
		a.Warn("%s is still the configured default identity; choose another: ace identity use NAME", id.Name)
	} else if left, _ := a.Identities(); len(left) == 1 && a.Config().DefaultIdentity == "" {
		a.Say("commands without --as now act as %s", left[0])
	}
	return a.Print(answer)
}
