package cli

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/keystore"
)

// Mode says what a session is opened for.
type Mode int

const (
	// Local needs no relay. [Session.Run] settles a restored identity by itself.
	Local Mode = iota
	// Signing first settles an identity that was restored from a backup.
	Signing
	// Online is Signing for an identity that must have a relay.
	Online
)

// Open opens the named identity, or the default one if name is "". It reads the
// identity's rules from the configuration again, so that a long-running front end
// does not start from an outdated policy.
func (a *App) Open(ctx context.Context, name string, mode Mode) (s *session, err error) {
	if name == "" {
		if name, err = a.identityName(); err != nil {
			return nil, err
		}
	}
	id, err := a.openIdentity(name)
	if err != nil {
		return nil, err
	}
	latest, faults := a.parseConfig()
	if len(faults) > 0 {
		return nil, faults[0]
	}
	a.loaded.Store(new(a.Config().rules(latest, name)))
	if mode == Online {
		return a.openAs(ctx, id)
	}
	if s, err = a.unlock(ctx, id); err != nil || mode == Local {
		return s, err
	}
	return a.settled(ctx, s, true)
}

// settled returns s once it has settled with its relay, and closes it otherwise.
func (a *App) settled(ctx context.Context, s *session, unasked bool) (*session, error) {
	if err := a.settleRestored(ctx, s, unasked); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// open opens the identity to act as, for a command that needs its relay.
func (a *App) open(ctx context.Context) (*session, error) {
	id, err := a.identity()
	if err != nil {
		return nil, err
	}
	return a.openAs(ctx, id)
}

// openAs is open for the given identity.
func (a *App) openAs(ctx context.Context, id *identity) (*session, error) {
	return a.openSettled(ctx, id, true)
}

// openSettled opens an identity that has settled with its relay: see
// settleRestored.
func (a *App) openSettled(ctx context.Context, id *identity, unasked bool) (*session, error) {
	relay, err := a.homeRelay(id)
	if err != nil {
		return nil, err
	}
	if relay == "" {
		return nil, errNoRelay(id)
	}
	s, err := a.unlock(ctx, id)
	if err != nil {
		return nil, err
	}
	return a.settled(ctx, s, unasked)
}

func errNoRelay(id *identity) error {
	return hintf(usagef("the identity %q has no relay", id.name), "set one with ace --as %s publish --relay URL", id.name)
}

// openStore opens the identity to act as, for a command that needs no relay.
func (a *App) openStore(ctx context.Context) (*session, error) {
	id, err := a.identity()
	if err != nil {
		return nil, err
	}
	return a.unlock(ctx, id)
}

// openToSign is openStore for a command that signs what others believe. One that was
// restored settles first: what is signed under a log that lacks events is worth
// nothing, and says that there are two installations.
func (a *App) openToSign(ctx context.Context) (*session, error) {
	s, err := a.openStore(ctx)
	if err != nil {
		return nil, err
	}
	return a.settled(ctx, s, true)
}

// unlock opens an identity, asking for its passphrase if necessary.
func (a *App) unlock(ctx context.Context, id *identity) (*session, error) {
	if a.Options.BeforeUnlock != nil {
		a.Options.BeforeUnlock()
	}
	pass, err := a.passphraseIfEncrypted(ctx, id)
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	return a.openSession(ctx, id, pass)
}

func (a *App) passphraseIfEncrypted(ctx context.Context, id *identity) ([]byte, error) {
	encrypted, err := id.store.Encrypted()
	if err != nil || !encrypted {
		return nil, err
	}
	return a.unlockPassphrase(ctx, id.name)
}

// openSession opens an identity with a passphrase, which is nil for plain keys.
func (a *App) openSession(ctx context.Context, id *identity, pass []byte) (*session, error) {
	s := &session{app: a}
	if err := s.load(ctx, id, nil, pass); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// load opens an endpoint for id and makes it the session's current one. It uses
// keys, or unlocks the identity with pass if keys is nil.
func (s *session) load(ctx context.Context, id *identity, keys *keystore.Unlocked, pass []byte) error {
	a := s.app
	c, origin, err := a.endpointConfig(id)
	if err != nil {
		return err
	}
	fresh := keys == nil
	if fresh {
		if keys, err = id.store.Unlock(pass, a.Now()); err != nil {
			return a.wrongPassphrase(id, err, pass)
		}
	}
	if a.Options.AllowLoopback && !id.settings.Dev {
		a.warn("--allow-loopback: the identity %s takes relays on this machine, which is for development only", id.name)
	}
	c.Identity, c.VaultKey, c.Heard = keys.Identity, keys.Vault, s.reportAlive
	if previous := s.Endpoint(); previous != nil {
		c.ListensSince = previous.ListensSince()
	}
	endpoint, err := core.Open(ctx, c)
	if err != nil {
		if fresh {
			keys.Destroy()
		}
		return err
	}
	if a.Options.OnOpen != nil {
		a.Options.OnOpen(id, c.Relay)
	}
	s.policy.Store(&sessionPolicy{c.Policy, origin})
	s.replace(opened{endpoint, id, keys, c.Relay})
	return a.nameEcho(ctx, s)
}

// endpointConfig translates settings and configuration into the configuration of
// an endpoint, without keys. It also returns where the policy's rules are written.
func (a *App) endpointConfig(id *identity) (c core.Config, origin string, err error) {
	own := a.Config().ownerRules(id.settings)
	c = core.Config{
		StorePath:    id.storePath(),
		Accept:       own.Accept,
		Card:         id.settings.cardRecord(),
		Loopback:     a.loopback(id),
		Clock:        a.Now,
		ReceiveBy:    a.Options.Command,
		Trace:        a.Options.OnRequest,
		KeepHandled:  own.KeepHandled,
		AuditSeconds: own.AuditSeconds,
		AuditRows:    own.AuditRows,
	}
	if c.Relay, err = a.homeRelay(id); err != nil {
		return c, "", err
	}
	if c.Profiles, err = id.settings.enabled(); err != nil {
		return c, "", err
	}
	if c.Ext, err = id.settings.ext(); err != nil {
		return c, "", fault.Wrap(fault.StorageFailed, err)
	}
	c.Policy, origin, err = a.Config().policyOf(id.name, id.settings)
	return c, origin, err
}
