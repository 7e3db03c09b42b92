package identitycmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/keystore"
)

type importOptions struct {
	initOptions // only the name and what concerns the keys
	offline     bool
}

func newIdentityImportCmd(a *command.Invocation) *cobra.Command {
	var o importOptions
	c := &cobra.Command{
		Use:   "import FILE [--name NAME] [--relay URL] [flags]",
		Short: "Import an identity from the official ACE SDKs",
		Long: `Import an identity that an official ACE SDK has exported: a JSON object with
rootSeed, signingSeed, an optional nextRootSeed and kel. FILE may be "-".

Stop using the other program first: two copies of an identity can sign
conflicting logs, which peers reject.

The import is refused if the seeds do not match the log, or if the relay has a
newer log. It keeps the handle, card and profiles that are published at the
relay, and then publishes a new prekey. An export has no contacts or messages.
The identity is closed to strangers until you run ace card set --contact open.

A recovery key in the export is saved to its own file, as ace init does. Delete
the export afterwards. If someone else has seen it, run ace identity rotate.`,
		Example: "  ace identity import agent.json --relay https://relay.example",
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "default", "local `NAME` of the identity")
	f.BoolVar(&o.offline, "offline", false, "do not contact the relay; its card and handle are then not kept")
	f.StringVar(&o.nextRootOut, "next-root-out", "", "write the recovery key to `FILE`, ideally on removable storage")
	f.BoolVar(&o.keyring, "keyring", false, keyringUsage)
	command.AddOptions(&o.nextPass, f, "next-root-passphrase", "the recovery key's passphrase")
	return a.Leaf(c, 1, 1, []any{importedResult{}}, func(ctx context.Context, args []string) error { return runIdentityImport(ctx, a, args[0], o) })
}

// importedResult is the result of ace identity import.
type importedResult struct {
	identityResult
	// RelayCheck is how the log compares with the relay's: same, behind, unknown, no_relay
	// or offline.
	RelayCheck string  `json:"relay_check"`
	NextRoot   *string `json:"next_root"` // null if the export has none
	Published  bool    `json:"published"`

	publish string // the command line that publishes the identity
}

func (r importedResult) Render(p *view.Page) {
	sentence(p, "imported %s: %s", r.Name, r.ACEID)
	if r.NextRoot != nil {
		sentence(p, "%s: %s", p.Label("next root", "recovery key"), *r.NextRoot)
	}
	switch {
	case r.Published && r.Handle != nil:
		sentence(p, "published at %s as %s", view.OrDash(r.Relay), *r.Handle)
	case r.Published:
		sentence(p, "published at %s", view.OrDash(r.Relay))
	case r.Relay == nil:
		sentence(p, "no relay yet; to set one: %s --relay URL", r.publish)
	default:
		sentence(p, "next: publish it, which is required before any key change: %s", r.publish)
	}
	sentence(p, "contacts are not part of an export, so connect to your peers again")
	sentence(p, "rooms are not part of it either, so ask each owner for a new link; for a room that you own, a member runs ace room create NAME --members-of OLD")
}

func runIdentityImport(ctx context.Context, a *command.Invocation, path string, o importOptions) error {
	a.IO.CatchSignals()
	o.name = localName(o.name)
	if err := app.CheckName(o.name); err != nil {
		return err
	}
	export, err := readExport(a, path)
	if err != nil {
		return err
	}
	defer export.Destroy()
	if _, err := keystore.Open(a.IdentityDir(o.name)); !errors.Is(err, fault.IdentityUnavailable) {
		return apperr.SetHint(apperr.Usagef("the identity %q exists and is never replaced", o.name), "choose another name with --name")
	}
	i := &rekey.Import{Export: export, Settings: config.Settings{Contact: descriptor.ContactClosed, Profiles: []string{profile.TextID, file.ID}}}
	if err := chooseRelay(ctx, a, &i.Settings, o.name); err != nil {
		return err
	}
	if err := i.Check(ctx, a.App, o.offline); err != nil {
		return err
	}
	typed := !hasPassphraseSource(a, o.name) // reading ACE_PASSPHRASE removes it
	n, err := protectImport(ctx, a, o, i)
	defer clear(n.Passphrase)
	if err != nil {
		return err
	}
	id, err := i.Save(ctx, a.App, n)
	if err != nil {
		return app.AsUsage(err)
	}
	if typed {
		offerToStayUnlocked(ctx, a, id, n.Passphrase)
	}
	result := importedResult{RelayCheck: i.RelayCheck, NextRoot: view.OrNull(n.NextRootPath), publish: commandFor(a, id.Name, "publish")}
	var failed error
	if i.Checked() {
		failed = publishImport(ctx, a, i, id, n.Passphrase)
		result.Published = failed == nil
	}
	if result.identityResult, err = describe(a, id); err != nil {
		return err
	}
	for _, missing := range i.MissingProfiles {
		a.Warn("the profile %s is not enabled; to add it: %s", termtext.Line(missing), commandFor(a, id.Name, "profile install FILE"))
	}
	if i.WasOpen {
		a.Warn("%s is now closed to strangers, because its card may have been open only for a link or a reconnection; to open it: %s",
			id.Name, a.CommandLine(id.Name, rekey.ReopenCommand))
	}
	if path != "-" {
		a.Warn("%s holds the keys unencrypted; delete it", path)
	}
	if err := a.Print(result); err != nil {
		return err
	}
	return apperr.DefaultHint(failed, "the identity was imported; to publish it: %s", commandFor(a, id.Name, "publish"))
}

func readExport(a *command.Invocation, path string) (*keystore.Export, error) {
	text, err := a.ReadArg(path, keystore.MaxExportBytes, fault.InvalidArgument)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	export, err := keystore.DecodeExport(text, a.Now())
	return export, apperr.SetHint(err, "use an unchanged export from an official SDK or from ace identity export --secret; for a backup, use ace identity backup restore")
}

// protectImport chooses the passphrases, and the file for the export's next root.
func protectImport(ctx context.Context, a *command.Invocation, o importOptions, i *rekey.Import) (n app.NewIdentity, err error) {
	n = app.NewIdentity{Name: o.name, Keyring: o.keyring || a.WantsKeyring(o.name)}
	if n.Passphrase, err = newPassphrase(ctx, a, o.name, n.Keyring); err != nil {
		return n, err
	}
	if i.Export.NextRoot == nil {
		a.Warn("the export has no recovery key; a rotation or recovery needs the file in which you keep it")
		return n, nil
	}
	if n.NextRootPath, err = nextRootPath(ctx, a, o.initOptions, &i.Settings); err != nil {
		return n, err
	}
	n.NextPassphrase, err = nextPassphrase(ctx, a, o.initOptions, n.Passphrase)
	return n, err
}

func publishImport(ctx context.Context, a *command.Invocation, i *rekey.Import, id *app.Identity, pass []byte) error {
	s, err := a.OpenSession(ctx, id, pass)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	_, err = i.Publish(ctx, s)
	return err
}
