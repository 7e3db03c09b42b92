package identitycmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/keystore"
)

type initOptions struct {
	name, contact, handle string
	profiles, accept      []string
	listed                bool
	noPublish, ifMissing  bool
	nextRootOut           string
	nextPass              config.PassphraseSource
}

// signingKeyLifetime is that of a new identity's signing key in seconds: half a
// year, after which it has to be delegated anew.
const signingKeyLifetime = 180 * 86400

func NewInitCmd(a *command.Invocation) *cobra.Command {
	var o initOptions
	c := &cobra.Command{
		Use:   "init [--name NAME] [--relay URL] [flags]",
		Short: "Create an identity and publish it",
		Long: `Create an identity and publish it at its home relay. An identity is never
replaced.

The next root, with which the identity is taken back after everything else was
stolen, is kept apart from the rest: --next-root-out says where. Without it and
without a terminal it is written to ace-recovery in the configuration folder,
and ace status keeps saying so until it has been moved.`,
		Example: `  ace init --relay https://relay.example --handle alice
  ace init --yes --relay dev`,
	}
	f := c.Flags()
	f.StringVar(&o.name, "name", "default", "local `NAME` of the identity")
	o.addTo(f)
	f.BoolVar(&o.noPublish, "no-publish", false, "do not contact the relay")
	f.BoolVar(&o.ifMissing, "if-missing", false, "do nothing when the identity exists")
	return a.Leaf(c, 0, 0, []any{initResult{}}, func(ctx context.Context, _ []string) error { return runInit(ctx, a, o) })
}

// addTo adds the options that say what a new identity is to be.
func (o *initOptions) addTo(f *pflag.FlagSet) {
	f.StringVar(&o.contact, "contact", descriptor.ContactClosed, "whether strangers may ask for contact: `open` or closed")
	f.BoolVar(&o.listed, "listed", false, "show the card in the relay's directory")
	f.StringVar(&o.handle, "handle", "", "`NAME` at the relay, for good")
	f.StringSliceVar(&o.profiles, "profiles", []string{"text"}, "message `PROFILES` to enable")
	f.StringSliceVar(&o.accept, "accept", nil, "accept contact requests for this `PROFILE` by themselves")
	f.StringVar(&o.nextRootOut, "next-root-out", "", "`FILE` for the next root, best on another medium")
	command.AddOptions(&o.nextPass, f, "next-root-passphrase", "the passphrase of the next root")
}

// initResult is the answer of ace init.
type initResult struct {
	Created bool `json:"created"`
	identityResult
	NextRoot  *string               `json:"next_root"`
	Published *view.PublishedResult `json:"published"`
}

func (r initResult) Render(p *view.Page) {
	if !r.Created {
		p.Line("identity %s exists: %s", r.Name, r.ACEID)
		return
	}
	p.Line("identity %s: %s", r.Name, r.ACEID)
	if r.NextRoot != nil {
		p.Line("next root: %s", *r.NextRoot)
	}
	if r.Published != nil {
		r.Published.Render(p)
	}
	if r.Relay == nil {
		p.Line("no relay yet, so nobody can reach it: set one later with ace --as %s publish --relay URL", r.Name)
	}
}

func runInit(ctx context.Context, a *command.Invocation, o initOptions) error {
	a.IO.CatchSignals()
	if err := app.CheckName(o.name); err != nil {
		return err
	}
	if done, err := initExists(a, o); done || err != nil {
		return err
	}
	s, err := newSettings(ctx, a, &o)
	if err != nil {
		return err
	}
	id, pass, nextRoot, err := create(ctx, a, o, s)
	if err != nil {
		return err
	}
	defer clear(pass)
	answer := initResult{Created: true, NextRoot: &nextRoot}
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
	return apperr.WithHint(publishErr, "the identity is kept; publish it with ace --as %s publish", id.Name)
}

// initExists answers for an identity that is there already.
func initExists(a *command.Invocation, o initOptions) (done bool, err error) {
	id, err := a.FindIdentity(o.name)
	if errors.Is(err, fault.IdentityUnavailable) && !errors.Is(err, keystore.ErrDestroyed) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if !o.ifMissing {
		return false, apperr.Hintf(apperr.Usagef("the identity %q exists and is never replaced", o.name), "choose another --name, or give --if-missing")
	}
	answer := initResult{}
	if answer.identityResult, err = describe(a, id); err != nil {
		return false, err
	}
	return true, a.Print(answer)
}

// newSettings decides what the new identity is to be, asking where there is
// somebody to ask, before anything is made.
func newSettings(ctx context.Context, a *command.Invocation, o *initOptions) (config.Settings, error) {
	s := config.Settings{Contact: o.contact, Listed: o.listed, Handle: o.handle}
	if s.Contact != descriptor.ContactOpen && s.Contact != descriptor.ContactClosed {
		return s, apperr.Usagef("--contact is open or closed, not %q", o.contact)
	}
	profiles, err := config.Official().Named(o.profiles)
	if err != nil {
		return s, err
	}
	s.Accept = map[string]string{}
	for _, m := range profiles {
		s.Profiles = append(s.Profiles, m.ID)
	}
	accepted, err := config.Official().Named(o.accept)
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

// checkHandle asks before a handle is claimed: it is never renamed and never
// given to somebody else (04#card-record).
func checkHandle(ctx context.Context, a *command.Invocation, s config.Settings) error {
	if s.Handle == "" {
		return nil
	}
	if !wire.IsHandle(s.Handle) {
		return apperr.Usagef("%q is no handle: that is 3 to 32 of a-z, 0-9 and single hyphens, a letter first", s.Handle)
	}
	return a.Confirm(ctx, "The handle "+config.HandleAddress(s.Handle, s.Relay)+" is for good: claim it?")
}

func chooseRelay(ctx context.Context, a *command.Invocation, s *config.Settings, name string) error {
	given := a.Options.Relay
	if given == "" {
		given = a.Config().Identities[name].Relay
	}
	if given == "" {
		given = a.Config().Relay
	}
	if given == "" && a.Interactive() && !a.Flags.Yes {
		var err error
		if given, err = a.Ask(ctx, "Home relay, as https://HOST (empty for none yet)", ""); err != nil {
			return err
		}
	}
	if given == "" {
		return nil
	}
	s.FollowDev = given == app.RelayDev
	url, err := a.RelayURL(given, a.Options.AllowLoopback)
	s.Relay, s.Dev = url, err == nil && app.OnLoopback(url)
	return err
}

// create makes the identity and returns where its next root is.
func create(ctx context.Context, a *command.Invocation, o initOptions, s config.Settings) (id *app.Identity, pass []byte, nextRoot string, err error) {
	nextRoot, err = nextRootPath(ctx, a, o, &s)
	if err != nil {
		return nil, nil, "", err
	}
	pass, err = newPassphrase(ctx, a, o.name)
	if err != nil {
		return nil, nil, "", err
	}
	next, err := nextPassphrase(ctx, a, o, pass)
	if err != nil {
		return nil, nil, "", err
	}
	text, err := s.Encode()
	if err != nil {
		return nil, nil, "", err
	}
	store, err := keystore.Create(keystore.CreateOptions{
		Dir: a.IdentityDir(o.name), NextRootPath: nextRoot,
		Passphrase: pass, NextPassphrase: next,
		Files:    map[string][]byte{config.SettingsFile: text},
		Lifetime: signingKeyLifetime, Command: a.Options.Command,
	}, a.Now())
	if err != nil {
		return nil, nil, "", err
	}
	if s.NextRoot != "" && !s.Dev {
		a.Warn("the next root is still on this machine: move %s to a safe place", nextRoot)
	}
	return &app.Identity{Name: o.name, Store: store, Settings: s}, pass, nextRoot, nil
}

// nextRootPath says where the next root goes. A place that nobody chose is
// noted in the settings, for the warning of ace status.
func nextRootPath(ctx context.Context, a *command.Invocation, o initOptions, s *config.Settings) (string, error) {
	path := o.nextRootOut
	if path == "" && a.Interactive() && !a.Flags.Yes && !s.Dev {
		var err error
		if path, err = a.Ask(ctx, "File for the next root, best on another medium", a.RecoveryPath(o.name)); err != nil {
			return "", err
		}
	}
	if path == "" || path == a.RecoveryPath(o.name) {
		s.NextRoot = a.RecoveryPath(o.name)
		return s.NextRoot, checkApart(a, "--next-root-out", "next root", filepath.Dir(s.NextRoot))
	}
	return nextRootFile(a, "--next-root-out", path)
}

// nextRootFile returns the whole path of a file for a next root that an option
// names.
func nextRootFile(a *command.Invocation, option, path string) (string, error) {
	return newFileApart(a, option, "next root", path)
}

// newFileApart returns the whole path of a file that an option names and that is to
// be made outside the folder of all state.
func newFileApart(a *command.Invocation, option, what, path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	folder, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return "", apperr.Usagef("%s: %v", option, err)
	}
	if _, err := os.Lstat(path); err == nil {
		return "", apperr.Usagef("%s: %s is there already, and no %s is ever replaced", option, path, what)
	}
	return path, checkApart(a, option, what, folder)
}

// checkApart refuses a place inside the folder of all state. A next root would be
// lost or stolen together with the rest there (01#rotation-and-recovery), and a
// backup removed with what it is a backup of.
func checkApart(a *command.Invocation, option, what, folder string) error {
	home, err := filepath.Abs(a.DataDir())
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if real, err := filepath.EvalSymlinks(home); err == nil {
		home = real
	}
	if below, err := filepath.Rel(home, folder); err == nil && filepath.IsLocal(below) {
		return apperr.Usagef("%s: the %s is kept apart from the rest, not in %s", option, what, home)
	}
	return nil
}

func newPassphrase(ctx context.Context, a *command.Invocation, name string) ([]byte, error) {
	pass, err := a.Passphrase(ctx, name)
	if err != nil || pass != nil {
		return pass, err
	}
	if a.Interactive() && !a.Flags.Yes && a.ConfiguredSource(name).Source != config.SourceNone {
		if pass, err = a.AskNewPassphrase(ctx, "the identity "+name); err != nil || pass != nil {
			return pass, err
		}
	}
	a.Warn("no passphrase: the keys of %s are protected by the mode of their files alone", name)
	return nil, nil
}

// nextPassphrase returns the passphrase of the next root: its own where one is
// given, else that of the identity.
func nextPassphrase(ctx context.Context, a *command.Invocation, o initOptions, pass []byte) ([]byte, error) {
	if o.nextPass.Given() {
		return o.nextPass.Read(ctx, a.Options.Process)
	}
	if a.Interactive() && !a.Flags.Yes && !a.Options.Passphrase.Given() && a.ConfiguredSource(o.name).Source != config.SourceNone {
		return a.AskNewPassphrase(ctx, "the next root")
	}
	return pass, nil
}

func publishNew(ctx context.Context, a *command.Invocation, id *app.Identity, pass []byte) (*view.PublishedResult, error) {
	s, err := a.OpenSession(ctx, id, pass)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	answer, err := publish(ctx, a, s, false)
	if app.HandleTaken(err) { // it is never to be had, so it is not asked for again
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
