package identitycmd

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
)

// SetUp opens the identity to act as for ace pair and ace join, and makes sure that it is
// published. It creates an identity that does not exist with as few questions as possible.
// needRelay, if not nil, is called first if the identity has no relay yet, and may set
// Options.Relay.
func SetUp(ctx context.Context, a *command.Invocation, nextRootOut string, needRelay func() error) (s *app.Session, err error) {
	a.IO.CatchSignals()
	names, err := a.Identities()
	if err != nil {
		return nil, err
	}
	name := cmp.Or(a.Options.Identity, a.Config().DefaultIdentity, "default")
	if len(names) == 0 || a.Options.Identity != "" && !slices.Contains(names, name) {
		s, err = createForPairing(ctx, a, name, nextRootOut, len(names), needRelay)
	} else {
		s, err = openForPairing(ctx, a, needRelay)
	}
	if err != nil {
		return nil, err
	}
	if err := register(ctx, a, s); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func createForPairing(ctx context.Context, a *command.Invocation, name, nextRootOut string, others int, needRelay func() error) (*app.Session, error) {
	o := initOptions{
		name: name, contact: descriptor.ContactClosed, profiles: []string{"text"}, nextRootOut: nextRootOut, forPairing: true,
		given: func(string) bool { return false },
	}
	if err := checkNewIdentity(a, name); err != nil {
		return nil, err
	}
	if others > 0 {
		if err := a.Confirm(ctx, "There is no identity "+name+". Create it?"); err != nil {
			return nil, err
		}
	}
	if needRelay != nil {
		if err := needRelay(); err != nil {
			return nil, err
		}
	}
	settings, err := newSettings(ctx, a, &o)
	if err != nil {
		return nil, err
	}
	if err := checkRelay(ctx, a, settings); err != nil {
		return nil, err
	}
	if err := suggestRecovery(ctx, a, o, settings); err != nil {
		return nil, err
	}
	a.Say("Creating your identity at %s.", settings.Relay)
	o.keyring = hasKeyring(ctx, a, name)
	id, pass, _, err := create(ctx, a, o, settings)
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	return a.OpenSession(ctx, id, pass)
}

// checkNewIdentity fails if an identity cannot be created under a name.
func checkNewIdentity(a *command.Invocation, name string) error {
	if err := app.CheckName(name); err != nil {
		return err
	}
	if _, err := initExists(a, initOptions{name: name}); err != nil {
		return err
	}
	return checkDataFolder(a)
}

func checkDataFolder(a *command.Invocation) error {
	return apperr.SetHint(fault.Wrap(fault.StorageFailed, checkCreatable(a.IdentitiesDir())), "choose a writable data folder with --home DIR or ACE_HOME")
}

// hasKeyring reports whether a keyring accepts entries, unless the user has chosen another
// source of the passphrase.
func hasKeyring(ctx context.Context, a *command.Invocation, name string) bool {
	if a.Options.Passphrase.Given() || a.ConfiguredSource(name).Source != "" || a.IO.Env("ACE_PASSPHRASE") != "" {
		return false
	}
	// A command that runs outside the user's session must not write to that session's keyring.
	inSession := a.IO.Env("DBUS_SESSION_BUS_ADDRESS") != ""
	if runtime.GOOS == "darwin" {
		inSession = a.IO.Env("HOME") == app.AccountHome()
	}
	if !inSession {
		return false
	}
	probe, err := keyring.Add(ctx, keyring.Generate(), a.ConfiguredSource(name).KeyringTimeout())
	if err == nil {
		a.DeleteKeyringEntry(ctx, name, probe)
	}
	return err == nil
}

// checkRelay fails unless the chosen relay answers. On a terminal, it asks for the code
// that identifies a self-signed relay.
func checkRelay(ctx context.Context, a *command.Invocation, s config.Settings) error {
	if s.Relay == "" {
		return apperr.SetHint(apperr.Usagef("a link needs a relay, where others leave messages for you"),
			"pass --relay URL; to run a relay for your own network, see ace relay serve --help")
	}
	ask := func() error {
		ctx, cancel := a.Deadline(ctx)
		defer cancel()
		_, err := a.AskHealth(ctx, s.Relay, a.URLPolicy(&app.Identity{Settings: s}))
		return err
	}
	err := ask()
	if relayclient.IsUntrusted(err) && a.Interactive() && !a.Flags.Yes && len(a.Codes) == 0 {
		a.Say("No certificate authority vouches for %s. A code from its operator identifies it.", s.Relay)
		codes, failed := a.AskCodes(ctx, "Paste the output of ace relay invite")
		if failed != nil || len(codes) == 0 {
			return cmp.Or(failed, err)
		}
		a.Options.RegistrationCode = codes[0]
		err = ask()
	}
	if code := a.Options.RegistrationCode.Relay(); code != "" && code != s.Relay {
		return apperr.SetHint(apperr.Usagef("the registration code is for %s, not for %s", code, s.Relay), "pass --relay %s", code)
	}
	if err != nil && apperr.NetworkHint(err) == "" {
		return apperr.DefaultHint(err, "nothing was created; check the URL %s, and try again", s.Relay)
	}
	return err
}

// openForPairing opens the existing identity. One without a relay gets the chosen one.
func openForPairing(ctx context.Context, a *command.Invocation, needRelay func() error) (*app.Session, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	if id.Settings.Relay != "" || a.Config().Identities[id.Name].Relay != "" {
		return a.OpenAs(ctx, id)
	}
	if needRelay != nil {
		if err := needRelay(); err != nil {
			return nil, err
		}
	}
	chosen := id.Settings
	if err := chooseRelay(ctx, a, &chosen, id.Name); err != nil {
		return nil, err
	}
	if err := checkRelay(ctx, a, chosen); err != nil {
		return nil, err
	}
	if err := checkHandle(ctx, a, chosen); err != nil {
		return nil, err
	}
	err = a.ChangeSettings(id, func(s *config.Settings) error {
		s.Relay, s.Dev, s.FollowDev = chosen.Relay, chosen.Dev, chosen.FollowDev
		return nil
	})
	if err != nil {
		return nil, err
	}
	a.Say("%s is now your home relay.", chosen.Relay)
	return a.OpenAs(ctx, id)
}

// register publishes an identity that has never been published at its relay. If the relay
// is private, it uses the given code, or asks for one on a terminal.
func register(ctx context.Context, a *command.Invocation, s *app.Session) error {
	err := app.Register(ctx, s, a.Options.RegistrationCode)
	if !errors.Is(err, relayclient.ErrPrivateRelay) && !errors.Is(err, relayclient.ErrCodeRefused) || !a.Interactive() || a.Flags.Yes {
		return err
	}
	a.Say("%s refused to register you: %v", s.Relay(), err)
	codes, failed := a.AskCodes(ctx, "Paste a code from the operator's ace relay invite")
	if failed != nil || len(codes) == 0 {
		return cmp.Or(failed, err)
	}
	if err := s.UseCode(ctx, codes[0]); err != nil {
		return err
	}
	_, err = s.Publish(ctx, core.PublishOptions{Unasked: true})
	return err
}
