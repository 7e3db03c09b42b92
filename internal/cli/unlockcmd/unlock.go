// Package unlockcmd implements ace unlock and ace lock.
package unlockcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/keystore"
)

// NewUnlockCmd returns ace unlock.
func NewUnlockCmd(a *command.Invocation) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "unlock [--for DURATION]",
		Short: "Enter the passphrase once for this login",
		Long: `Ask for the passphrase once and keep the identity unlocked. The Linux kernel's
keyring holds the key of the file agent.key. Every process of your user can then
read and send messages as the identity. Nothing secret is written to disk.
Commands that use the root key, and backups, still need the passphrase.

The identity stays unlocked until ace lock, the end of --for, a reboot, or the
end of the session keyring of the login in which you ran ace unlock. Most
systems revoke that keyring at logout; otherwise it ends with its last process.
A desktop terminal may share the keyring of systemd --user, which ends after
your last logout, or never if lingering is on. If the login has no session
keyring, as in tmux after a logout, the output says that logging out does not
lock the identity.

If several logins run ace unlock, the identity stays unlocked until the last one
ends. --for replaces the earlier unlocks of all logins. A background service
that waits for ace unlock starts to receive.

Changing the passphrase, replacing the signing key, and recovering or destroying
the identity also lock it.

On other systems, use the system keyring: ace identity passphrase --keyring.`,
		Example: `  ace unlock
  ace unlock --for 8h`,
	}
	command.DurationVar(c.Flags(), &timeout, "for", 0, "lock again after `DURATION` at the latest")
	return a.Leaf(c, 0, 0, []any{unlockResult{}}, func(ctx context.Context, _ []string) error {
		if c.Flags().Changed("for") && timeout < time.Second {
			return apperr.Usagef("--for must be at least 1s")
		}
		return runUnlock(ctx, a, timeout)
	})
}

// unlockResult says for how long an identity is unlocked.
type unlockResult struct {
	Name         string `json:"name"`
	ACEID        string `json:"ace_id"`
	Encrypted    bool   `json:"encrypted"`
	ExpiresAt    *int64 `json:"expires_at"` // null without --for
	EndsAtLogout bool   `json:"ends_at_logout"`

	otherLogin bool // had also unlocked the identity
}

func (r unlockResult) Render(p *view.Page) {
	switch {
	case !r.Encrypted:
		p.Line("%s has no passphrase, so it is always unlocked.", p.Identity(r.Name))
		return
	case r.EndsAtLogout:
		p.Line("%s is unlocked until you log out or run ace lock.", p.Identity(r.Name))
	default:
		p.Line("%s is unlocked until you reboot or run ace lock.", p.Identity(r.Name))
		p.Line("%s", "This login has no session keyring, so logging out does not lock it.")
	}
	if r.ExpiresAt != nil {
		p.Line("It locks by itself %s.", p.At(*r.ExpiresAt))
	}
	switch {
	case r.otherLogin && r.ExpiresAt != nil:
		p.Line("%s", "This replaces the unlock of another login.")
	case r.otherLogin:
		p.Line("%s", "Another login has also unlocked it, and that stays in effect after you log out.")
	}
}

func runUnlock(ctx context.Context, a *command.Invocation, timeout time.Duration) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return err
	}
	var keys *keystore.Unlocked
	if encrypted {
		if err := unlock.Check(); err != nil { // before the user types anything
			return unavailable(a, id.Name, err)
		}
		keys, err = a.OpenAgentKey(ctx, id)
	} else {
		keys, err = id.Store.Unlock(nil, a.Now())
	}
	if err != nil {
		return err
	}
	defer keys.Destroy()
	r := unlockResult{Name: id.Name, ACEID: keys.Identity.State().ACEID(), Encrypted: encrypted}
	if !encrypted {
		return a.Print(r)
	}
	key := keys.FileKey()
	defer clear(key)
	effect, err := unlock.Keep(r.ACEID, key, timeout)
	if err != nil {
		return unavailable(a, id.Name, err)
	}
	if err := id.SignIns().SetLocked(false, a.Now()); err != nil {
		a.Warn("the web page stays locked: %v", err)
	}
	r.EndsAtLogout, r.otherLogin = effect.EndsAtLogout, effect.OtherLogin
	if timeout > 0 {
		r.ExpiresAt = new(a.Now() + int64(timeout/time.Second))
	}
	return a.Print(r)
}

func unavailable(a *command.Invocation, name string, err error) error {
	return apperr.SetHint(fault.Wrapf(fault.IdentityUnavailable, err, "cannot keep %s unlocked", name),
		"store the passphrase in the system keyring instead: %s", a.CommandLine(name, "identity passphrase --keyring"))
}
