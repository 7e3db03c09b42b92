package unlockcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
)

// NewLockCmd returns ace lock.
func NewLockCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "lock",
		Short: "End the effect of ace unlock",
		Long: `Remove the key that ace unlock stored in any login, so that commands need the
passphrase again. Programs that already run keep their keys until they exit.
This includes the background service, ace listen and its handlers. The page of
ace web shows nothing until ace unlock.`,
		Example: "  ace lock",
	}
	return a.Leaf(c, 0, 0, []any{lockResult{}}, func(context.Context, []string) error { return runLock(a) })
}

// lockResult says whether ace unlock was in effect.
type lockResult struct {
	Name    string `json:"name"`
	ACEID   string `json:"ace_id"`
	Changed bool   `json:"changed"`

	pageLocked bool
}

func (r lockResult) Render(p *view.Page) {
	if r.Changed {
		p.Line("%s is locked.", p.Identity(r.Name))
	} else {
		p.Line("ace unlock was not in effect for %s.", p.Identity(r.Name))
	}
	if r.pageLocked {
		p.Line("%s", "Its web page shows nothing until you run ace unlock.")
	}
}

func runLock(a *command.Invocation) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return err
	}
	changed, err := unlock.Forget(log.ACEID())
	if err == nil && !changed {
		err = unlock.Check() // without access to the keyring, finding nothing proves nothing
	}
	if err != nil {
		hint := "run ace lock in the login in which you ran ace unlock, or in a new one"
		if errors.Is(err, unlock.ErrUnsupported) {
			hint = "to take the passphrase out of the system keyring, run " + a.CommandLine(id.Name, "identity passphrase")
		}
		return apperr.SetHint(fault.Wrapf(fault.IdentityUnavailable, err, "cannot lock %s", id.Name), "%s", hint)
	}
	pageLocked, err := lockPage(a, id)
	if err != nil {
		return err
	}
	if source := a.ConfiguredSource(id.Name); source.Given() || len(source.Command) > 0 {
		a.Warn("commands still get the passphrase of %s from its configured source (%s)", view.Identity(id.Name), source.Source)
	}
	if unlock.InUserNamespace() {
		a.Warn("this sandbox or container may hide an ace unlock that you ran outside it; if you did, run ace lock there too")
	}
	warnOfUnlocked(a)
	return a.Print(lockResult{id.Name, log.ACEID(), changed, pageLocked})
}

// lockPage closes the page of ace web, and reports whether that affects a running server.
func lockPage(a *command.Invocation, id *app.Identity) (bool, error) {
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return false, err
	}
	_, running, _ := id.SignIns().Running(a.Now()) // it only chooses the output
	if encrypted {
		return running, id.SignIns().SetLocked(true, a.Now())
	}
	if running {
		a.Warn("the web page stays open, because %s has no passphrase; to sign every browser out: %s", view.Identity(id.Name), a.CommandLine(id.Name, "web revoke --all"))
	}
	return false, nil
}

// warnOfUnlocked names the identities for which ace unlock is still in effect.
func warnOfUnlocked(a *command.Invocation) {
	names, _ := a.Identities() // the caller has just read the folder
	for _, name := range names {
		id, err := a.FindIdentity(name)
		if err != nil {
			continue
		}
		log, err := id.Store.Log(a.Now())
		if err != nil {
			continue
		}
		if key := unlock.Kept(log.ACEID()); key != nil {
			clear(key)
			a.Warn("%s is still unlocked; to lock it: %s", name, a.CommandLine(name, "lock"))
		}
	}
}
