package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/keystore"
)

// NewIdentityCmd returns ace identity.
func NewIdentityCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "identity", Aliases: []string{"id"}, Short: "Manage identities, keys and backups"},
		newIdentityNewCmd(a), newIdentityShowCmd(a), newIdentityListCmd(a), newIdentityLogCmd(a), newIdentitySafetyCmd(a),
		newIdentityUseCmd(a), newIdentityRenameCmd(a), newIdentityMoveCmd(a), newIdentityRelayCmd(a), newIdentityExportCmd(a), newIdentityImportCmd(a), newIdentityBackupCmd(a), newIdentityPassphraseCmd(a),
		newIdentityNextRootCmd(a), newIdentityDelegateCmd(a), newIdentityRotateCmd(a), newIdentityRecoverCmd(a), newIdentityDestroyCmd(a))
}

func newIdentityShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "show [NAME]", Short: "Show an identity (needs no passphrase)", ValidArgsFunction: a.Complete(1, command.IdentityValues)}
	return a.Leaf(c, 0, 1, []any{identityResult{}}, func(_ context.Context, args []string) error {
		return runIdentityShow(a, args)
	})
}

func newIdentityListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List your identities"}
	return a.Leaf(c, 0, 0, []any{identityList{}}, func(context.Context, []string) error { return runIdentityList(a) })
}

// identityResult describes an identity without unlocking it.
type identityResult struct {
	Name      string  `json:"name"`
	ACEID     string  `json:"ace_id"`
	Relay     *string `json:"relay"`
	Handle    *string `json:"handle"`
	Contact   string  `json:"contact"`
	Listed    bool    `json:"listed"`
	Dev       bool    `json:"dev"`
	Encrypted bool    `json:"encrypted"`
	KELSeq    int64   `json:"kel_seq"`
	CreatedAt int64   `json:"created_at"`
	// KeyExpiresAt is when the signing key expires, or null if it never does.
	KeyExpiresAt *int64 `json:"key_expires_at"`
	Folder       string `json:"folder"`
}

func (r identityResult) Render(p *view.Page) {
	p.IdentityRow("name", r.Name)
	p.Row("ace id", r.ACEID)
	p.Row("relay", view.OrDash(r.Relay))
	p.Row("handle", view.OrDash(r.Handle))
	p.ContactRow(r.Contact)
	p.Row("created", p.Time(r.CreatedAt))
	if r.KeyExpiresAt != nil {
		p.Row(p.Label("signing key until", "key expires"), p.Time(*r.KeyExpiresAt))
	}
	p.Row("passphrase", view.YesNo(r.Encrypted))
	if r.Dev {
		p.Row("for development", "yes")
	}
	p.Row("folder", r.Folder)
}

// describe reads an identity's public files.
func describe(a *command.Invocation, id *app.Identity) (identityResult, error) {
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return identityResult{}, err
	}
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return identityResult{}, err
	}
	s := id.Settings
	r := identityResult{
		Name: id.Name, ACEID: log.ACEID(), Relay: view.OrNull(s.Relay), Handle: view.OrNull(config.HandleAddress(s.Handle, s.Relay)),
		Contact: s.Contact, Listed: s.Listed, Dev: s.Dev, Encrypted: encrypted,
		KELSeq: log.Seq(), CreatedAt: log.Events()[0].TS, Folder: id.Store.Dir(),
	}
	if d := log.Delegated(); d != nil {
		r.KeyExpiresAt = view.TimeOrNull(d.NotAfter)
	}
	return r, nil
}

// named returns the identity that an optional argument names, or the current one.
func named(a *command.Invocation, args []string) (*app.Identity, error) {
	if len(args) == 1 {
		a.Options.Identity = localName(args[0])
	}
	return a.CurrentIdentity()
}

func runIdentityShow(a *command.Invocation, args []string) error {
	id, err := named(a, args)
	if err != nil {
		return err
	}
	answer, err := describe(a, id)
	if err != nil {
		return err
	}
	return a.Print(answer)
}

// identityList is the result of ace identity list.
type identityList []identityResult

func (r identityList) Render(p *view.Page) {
	p.Head("NAME", "ACE ID", "RELAY", "HANDLE")
	for _, id := range r {
		p.Row(id.Name, p.ID(id.ACEID), view.OrDash(id.Relay), view.OrDash(id.Handle))
	}
}

func runIdentityList(a *command.Invocation) error {
	names, err := keystore.List(a.IdentitiesDir())
	if err != nil {
		return err
	}
	answer := identityList{}
	for _, name := range names {
		id, err := a.FindIdentity(name)
		if err != nil {
			return err
		}
		one, err := describe(a, id)
		if err != nil {
			return err
		}
		answer = append(answer, one)
	}
	return a.Print(answer)
}
