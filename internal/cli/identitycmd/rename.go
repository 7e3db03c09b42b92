package identitycmd

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/keystore"
)

func newIdentityRenameCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "rename NAME NEW_NAME",
		Short: "Change an identity's local name",
		Long: `Change the name of an identity on this machine. Its ACE ID and handle stay the
same, so peers notice nothing. If it is the default identity, the configuration
is updated. Stop ace listen first.`,
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	return a.Leaf(c, 2, 2, []any{renamedResult{}}, func(_ context.Context, args []string) error {
		return runIdentityRename(a, localName(args[0]), localName(args[1]))
	})
}

// renamedResult is the result of ace identity rename.
type renamedResult struct {
	Name    string `json:"name"`
	Before  string `json:"before"`
	ACEID   string `json:"ace_id"`
	Folder  string `json:"folder"`
	Default bool   `json:"default"` // default_identity was updated
}

func (r renamedResult) Render(p *view.Page) {
	sentence(p, "%s is now %s: %s", r.Before, r.Name, r.ACEID)
}

func runIdentityRename(a *command.Invocation, from, to string) error {
	if err := app.CheckName(to); err != nil {
		return err
	}
	id, err := a.FindIdentity(from)
	if err != nil {
		return err
	}
	now := a.Now()
	log, err := id.Store.Log(now)
	if err != nil {
		return err
	}
	// A running listener has the store open under the old name. Without a store there
	// is none, and a new lock file would suggest that a store was lost.
	if _, err := os.Stat(id.StorePath()); err == nil {
		release, err := a.LockListeners(id)
		if err != nil {
			return err
		}
		defer release()
	}
	store, err := keystore.Rename(id.Store.Dir(), a.IdentityDir(to), a.Options.Command, now)
	if errors.Is(err, fault.InvalidArgument) {
		return app.AsUsage(err)
	}
	if err != nil {
		return err
	}
	if err := a.FollowRename(from, to); err != nil {
		return apperr.DefaultHint(err, "the identity was renamed; to keep it as the default, run ace identity use %s", to)
	}
	answer := renamedResult{Name: to, Before: from, ACEID: log.ACEID(), Folder: store.Dir(), Default: a.Config().DefaultIdentity == from}
	if answer.Default {
		if err := setDefaultIdentity(configFile(a), to); err != nil {
			return apperr.DefaultHint(err, "the identity was renamed to %s, but default_identity was not updated", to)
		}
	}
	a.Services().WarnOfRename(from)
	if _, ok := a.Config().Identities[from]; ok {
		a.Warn("the configuration has a section [identities.%s]: rename it to [identities.%s]", from, to)
	}
	return a.Print(answer)
}
