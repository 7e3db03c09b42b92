package identitycmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/keystore"
)

type initOptions struct {
	name, contact, handle string
	profiles, accept      []string
	listed, keyring       bool
	reconnect             bool
	noPublish, ifMissing  bool
	given                 func(flag string) bool
	nextRootOut           string
	nextRootDigest        string
	nextPass              config.PassphraseSource
	forPairing            bool // ask as little as possible
}

// NewInitCmd returns ace init.
func NewInitCmd(a *command.Invocation) *cobra.Command {
	var o initOptions
	c := &cobra.Command{
		Use:   "init [--name NAME] [--relay URL] [flags]",
		Short: "Create an identity and publish it",
		Long: `Create an identity and publish it at its home relay, where peers leave messages
for it. An existing identity is never replaced.

This also creates a recovery key, called the next root. You need it to get the
identity back after theft or loss, so keep it offline. --next-root-out chooses
its file. The default is in ~/.config/ace-recovery, and ace status reminds you
until you move it. With --next-root, the key never touches this machine.

To set up and connect with somebody in one step, use ace pair or ace join.

--keyring encrypts the keys with a passphrase that the operating system's
keyring holds, so that agents and services start without a prompt. The
passphrase is random unless you pass one.`,
		Example: `  ace init --relay https://relay.example --handle alice
  ace init --yes --relay dev`,
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "default", "local `NAME` of the identity")
	o.addTo(f)
	f.BoolVar(&o.noPublish, "no-publish", false, "do not contact the relay")
	f.BoolVar(&o.ifMissing, "if-missing", false, "succeed without changes if the identity exists")
	return a.Leaf(c, 0, 0, []any{initResult{}}, func(ctx context.Context, _ []string) error { return runInit(ctx, a, o) })
}

// addTo adds the flags that ace init and ace identity new share.
func (o *initOptions) addTo(f *pflag.FlagSet) {
	f.StringVar(&o.contact, "contact", descriptor.ContactClosed, contactUsage)
	f.BoolVar(&o.listed, "listed", false, "list the card in the relay's directory")
	f.BoolVar(&o.reconnect, "reconnect", false, "find contacts again after a long absence (default on a terminal without --yes)")
	f.StringVar(&o.handle, "handle", "", handleUsage)
	f.StringSliceVar(&o.profiles, "profiles", []string{"text"}, "message `PROFILES` to enable; without this flag, file is enabled too")
	o.given = f.Changed
	f.StringSliceVar(&o.accept, "accept", nil, acceptUsage)
	f.StringVar(&o.nextRootOut, "next-root-out", "", "write the recovery key to `FILE`, ideally on removable storage")
	f.StringVar(&o.nextRootDigest, "next-root", "", "commit to the offline recovery key with this `DIGEST` (see ace identity next-root)")
	f.BoolVar(&o.keyring, "keyring", false, keyringUsage)
	command.AddOptions(&o.nextPass, f, "next-root-passphrase", "the recovery key's passphrase")
}

// initResult is the result of ace init.
type initResult struct {
	Created bool `json:"created"`
	identityResult
	NextRoot  *string               `json:"next_root"`
	Published *view.PublishedResult `json:"published"`

	publish string // the command that publishes the identity
}

// identityTitle names an identity at the start of a line.
func identityTitle(p *view.Page, name string) string {
	if shown := p.Identity(name); shown != name {
		return shown
	}
	return "identity " + name
}

func (r initResult) Render(p *view.Page) {
	if !r.Created {
		sentence(p, "%s exists: %s", identityTitle(p, r.Name), r.ACEID)
		return
	}
	sentence(p, "%s: %s", identityTitle(p, r.Name), r.ACEID)
	if r.NextRoot != nil {
		sentence(p, "%s: %s", p.Label("next root", "recovery key"), *r.NextRoot)
	}
	if r.Published != nil {
		r.Published.Render(p)
	}
	if r.Relay == nil {
		sentence(p, "no relay yet, so only mesh neighbours can reach it; to set one: %s --relay URL", r.publish)
	}
}

func runInit(ctx context.Context, a *command.Invocation, o initOptions) error {
	a.IO.CatchSignals()
	o.name = localName(o.name)
	if err := app.CheckName(o.name); err != nil {
		return err
	}
	if done, err := initExists(a, o); done || err != nil {
		return err
	}
	if err := checkDataFolder(a); err != nil {
		return err
	}
	s, err := newSettings(ctx, a, &o)
	if err != nil {
		return err
	}
	if err := suggestRecovery(ctx, a, o, s); err != nil {
		return err
	}
	id, pass, nextRoot, err := create(ctx, a, o, s)
	if errors.Is(err, fault.InvalidArgument) { // another process may have taken the name
		if done, err := initExists(a, o); done || err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	defer clear(pass)
	answer := initResult{Created: true, NextRoot: view.OrNull(nextRoot), publish: a.CommandLine(id.Name, "publish")}
	var publishErr error
	if !o.noPublish && s.Relay != "" {
		answer.Published, publishErr = publishNew(ctx, a, id, pass)
	}
	if answer.identityResult, err = describe(a, id); err != nil {
		return err
	}
	if err := a.Print(answer); err != nil {
		return err
	}
	return apperr.DefaultHint(publishErr, "the identity was created; to publish it: %s", commandFor(a, id.Name, "publish"))
}

// initExists handles an identity that already exists.
func initExists(a *command.Invocation, o initOptions) (done bool, err error) {
	id, err := a.FindIdentity(o.name)
	if errors.Is(err, fault.IdentityUnavailable) && !errors.Is(err, keystore.ErrDestroyed) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if !o.ifMissing {
		exists := apperr.Usagef("the identity %q exists and is never replaced", o.name)
		if id.Settings.Relay == "" && a.Options.Relay != "" {
			return false, apperr.SetHint(exists, "it has no relay yet; to set one: %s", commandFor(a, id.Name, "publish --relay URL"))
		}
		if relay := a.Options.RegistrationCode.Relay(); relay != "" && relay == id.Settings.Relay {
			return false, apperr.SetHint(exists, "to register it with this code: %s; for another identity, pass --name",
				commandFor(a, id.Name, "publish --registration-code-file -"))
		}
		return false, apperr.SetHint(exists, "choose another name with --name; in a script, use ace init --if-missing")
	}
	answer := initResult{}
	if answer.identityResult, err = describe(a, id); err != nil {
		return false, err
	}
	return true, a.Print(answer)
}

// newSettings validates the flags and prompts for missing values. It creates nothing.
func newSettings(ctx context.Context, a *command.Invocation, o *initOptions) (s config.Settings, err error) {
	s.Listed, s.Reconnect = o.listed, o.reconnect
	if !o.given("reconnect") {
		s.Reconnect = o.forPairing || a.Interactive() && !a.Flags.Yes
	}
	if o.given("next-root") {
		if o.nextRootDigest, err = parseDigest("next-root", o.nextRootDigest, o.nextRootOut, o.nextPass); err != nil {
			return s, err
		}
	}
	if s.Contact, err = parseContact(o.contact); err != nil {
		return s, err
	}
	if s.Handle, err = parseHandle(o.handle); err != nil {
		return s, err
	}
	if !o.given("profiles") {
		o.profiles = append(o.profiles, file.ID)
	}
	profiles, err := config.Official().Named(userinput.List(o.profiles...))
	if err != nil {
		return s, err
	}
	s.Accept = map[string]string{}
	for _, m := range profiles {
		s.Profiles = append(s.Profiles, m.ID)
	}
	accepted, err := config.Official().Named(userinput.List(o.accept...))
	if err != nil {
		return s, err
	}
	for _, m := range accepted {
		s.Accept[m.ID] = m.Digest
	}
	if err := chooseRelay(ctx, a, &s, o.name); err != nil {
		return s, err
	}
	return s, checkHandle(ctx, a, s)
}

// checkHandle asks for confirmation, because a handle is permanent (04#card-record).
func checkHandle(ctx context.Context, a *command.Invocation, s config.Settings) error {
	if s.Handle == "" {
		return nil
	}
	if err := config.CheckHandleRelay(s.Handle, s.Relay); err != nil {
		return apperr.SetHint(err, "leave out --handle, or choose another relay")
	}
	return a.Confirm(ctx, "Claim the permanent handle "+config.HandleAddress(s.Handle, s.Relay)+"?")
}

func chooseRelay(ctx context.Context, a *command.Invocation, s *config.Settings, name string) error {
	given := a.Options.Relay
	if given == "" {
		given = a.Config().Identities[name].Relay
	}
	if given == "" {
		given = cmp.Or(a.Config().Relay, a.Options.RegistrationCode.Relay())
	}
	if given == "" && a.Interactive() && !a.Flags.Yes {
		var err error
		if given, err = a.Ask(ctx, "Home relay URL, such as https://relay.example (empty for none)", ""); err != nil {
			return err
		}
	}
	if given == "" {
		return nil
	}
	s.FollowDev = userinput.Trim(given) == app.RelayDev
	url, err := a.RelayURL(given, a.Options.AllowLoopback)
	s.Relay, s.Dev = url, err == nil && app.OnLoopback(url)
	return err
}

// create creates the identity and returns the path of its next root, or "" for an
// offline one.
func create(ctx context.Context, a *command.Invocation, o initOptions, s config.Settings) (id *app.Identity, pass []byte, nextRoot string, err error) {
	nextRoot, err = nextRootPath(ctx, a, o, &s)
	if err != nil {
		return nil, nil, "", err
	}
	inKeyring := o.keyring || a.WantsKeyring(o.name)
	typed := !hasPassphraseSource(a, o.name) // reading ACE_PASSPHRASE removes it
	choose := newPassphrase
	if o.forPairing { // nextPassphrase does not ask
		choose = newSharedPassphrase
	}
	pass, err = choose(ctx, a, o.name, inKeyring)
	if err != nil {
		return nil, nil, "", err
	}
	next, err := nextPassphrase(ctx, a, o, pass)
	if err != nil {
		return nil, nil, "", err
	}
	id, err = a.CreateIdentity(ctx, app.NewIdentity{
		Name: o.name, Settings: s, Passphrase: pass, Keyring: inKeyring,
		NextRootPath: nextRoot, NextRootDigest: o.nextRootDigest, NextPassphrase: next,
	})
	if err != nil {
		return nil, nil, "", err
	}
	nextRoot = cmp.Or(id.Settings.NextRoot, nextRoot)
	if s.NextRoot != "" && !s.Dev {
		a.Warn("the recovery key is still on this machine: move %s to a safe place", nextRoot)
	}
	if typed {
		offerToStayUnlocked(ctx, a, id, pass)
	}
	return id, pass, nextRoot, nil
}

// nextRootPath chooses the file for the next root. The default path is recorded in
// the settings, so that ace status can warn until the file is moved.
func nextRootPath(ctx context.Context, a *command.Invocation, o initOptions, s *config.Settings) (path string, err error) {
	if o.nextRootDigest != "" {
		return "", nil
	}
	path, byDefault := o.nextRootOut, a.RecoveryPath(o.name)
	if path == "" && a.Interactive() && !a.Flags.Yes && !s.Dev {
		a.Say("%s", recoveryKeyPurpose)
		if path, err = askPath(ctx, a, "File for the recovery key", byDefault); err != nil {
			return "", err
		}
	}
	return nextRootFile(a, "--next-root-out", path, byDefault, s)
}

// nextPassphrase returns the next root's passphrase, which defaults to the identity's.
func nextPassphrase(ctx context.Context, a *command.Invocation, o initOptions, pass []byte) ([]byte, error) {
	if o.nextRootDigest != "" {
		return nil, nil
	}
	if o.nextPass.Given() {
		return o.nextPass.Read(ctx, a.Options.Process)
	}
	if a.Interactive() && !a.Flags.Yes && !o.forPairing && !a.Options.Passphrase.Given() && a.ConfiguredSource(o.name).Source != config.SourceNone {
		return a.AskNewPassphrase(ctx, "the recovery key")
	}
	return defaultNextPassphrase(a, pass, "--next-root-passphrase-file"), nil
}

func publishNew(ctx context.Context, a *command.Invocation, id *app.Identity, pass []byte) (*view.PublishedResult, error) {
	s, err := a.OpenSession(ctx, id, pass)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	answer, err := publish(ctx, a, s, false)
	if app.HandleTaken(err) { // the refusal is permanent, so do not request it again
		err = apperr.SetHint(err, "if the handle was yours before a reinstall, see ace identity recover --help; otherwise choose another one: %s", commandFor(a, id.Name, "publish --handle NAME"))
		return nil, errors.Join(err, a.ChangeSettings(id, func(s *config.Settings) error {
			s.Handle = ""
			return nil
		}))
	}
	if err != nil {
		return nil, err
	}
	return &answer, nil
}
