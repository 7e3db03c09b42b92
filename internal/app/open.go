package app

import (
	"context"
	"errors"
	"sync"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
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
func (a *App) Open(ctx context.Context, name string, mode Mode) (s *Session, err error) {
	if name == "" {
		if name, err = a.IdentityName(); err != nil {
			return nil, err
		}
	}
	id, err := a.FindIdentity(name)
	if err != nil {
		return nil, err
	}
	latest, faults := a.ParseConfig()
	if len(faults) > 0 {
		return nil, faults[0]
	}
	a.loaded.Store(new(a.Config().Rules(latest, name)))
	if mode == Online {
		return a.OpenAs(ctx, id)
	}
	if s, err = a.Unlock(ctx, id); err != nil || mode == Local {
		return s, err
	}
	return a.settled(ctx, s, true)
}

// settled returns s once it has settled with its relay, and closes it otherwise.
func (a *App) settled(ctx context.Context, s *Session, unasked bool) (*Session, error) {
	err := a.settleRestored(ctx, s, unasked)
	if err == nil {
		err = s.trustFirstKey(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// OpenOnline opens the identity to act as, for a command that needs its relay.
func (a *App) OpenOnline(ctx context.Context) (*Session, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	return a.OpenAs(ctx, id)
}

// Unattended returns open for a service that nobody watches: it retries for as long as
// the passphrase source fails.
func (a *App) Unattended(open func(context.Context) (*Session, error)) func(context.Context) (*Session, error) {
	return func(ctx context.Context) (s *Session, err error) {
		err = a.retrySource(ctx, func() (err error) {
			s, err = open(ctx)
			return err
		})
		return s, err
	}
}

// OpenAs is [App.OpenOnline] for the given identity.
func (a *App) OpenAs(ctx context.Context, id *Identity) (*Session, error) {
	return a.OpenSettled(ctx, id, true)
}

// OpenSettled opens an identity that has a relay or the mesh, and first checks a restored one
// against that relay. See [core.PublishOptions] for unasked.
func (a *App) OpenSettled(ctx context.Context, id *Identity, unasked bool) (*Session, error) {
	// Finding a development relay costs a request, which Unlock makes anyway.
	if !id.Settings.FollowDev || id.Settings.Relay == "" {
		relay, err := a.HomeRelay(id)
		if err != nil {
			return nil, err
		}
		if relay == "" && !a.UsesMesh(id) {
			return nil, a.ErrNoRelay(id)
		}
	}
	s, err := a.Unlock(ctx, id)
	if err != nil {
		return nil, err
	}
	return a.settled(ctx, s, unasked)
}

// ErrNoRelay returns the error for an identity without a home relay.
func (a *App) ErrNoRelay(id *Identity) error {
	return apperr.SetHint(apperr.Usagef("%s has no relay", view.Identity(id.Name)),
		"set one with %s, or configure [mesh] to use direct links; see ace help config", a.CommandLine(id.Name, "publish --relay URL"))
}

// OpenLocal opens the identity to act as, for a command that needs no relay.
func (a *App) OpenLocal(ctx context.Context) (*Session, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	return a.Unlock(ctx, id)
}

// OpenSigning is OpenLocal for a command that signs objects for others. It settles a
// restored identity first, because signatures under an outdated log are invalid and
// reveal a second installation.
func (a *App) OpenSigning(ctx context.Context) (*Session, error) {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return nil, err
	}
	return a.settled(ctx, s, true)
}

// Unlock opens an identity, asking for its passphrase if necessary.
func (a *App) Unlock(ctx context.Context, id *Identity) (*Session, error) {
	if a.Options.BeforeUnlock != nil {
		a.Options.BeforeUnlock()
	}
	return a.openSession(ctx, id, func() (*keystore.Unlocked, error) { return a.agentKeys(ctx, id) })
}

// OpenSession opens an identity with a passphrase, which is nil for plain keys.
func (a *App) OpenSession(ctx context.Context, id *Identity, pass []byte) (*Session, error) {
	return a.openSession(ctx, id, func() (*keystore.Unlocked, error) {
		keys, err := id.Store.Unlock(pass, a.Now())
		return keys, a.WrongPassphrase(id, err, pass)
	})
}

// keySource opens an identity's agent key.
type keySource func() (*keystore.Unlocked, error)

func (a *App) openSession(ctx context.Context, id *Identity, open keySource) (*Session, error) {
	s := &Session{app: a, lease: &lease{}}
	s.mesh = s.newMeshHost(id)
	if err := s.load(ctx, id, nil, open); err != nil {
		s.Close()
		// A process that is stopped within a transaction keeps the store locked.
		if errors.Is(err, fault.LockBusy) {
			if reason := a.ReceiverOf(id).Fault(); reason != "" {
				err = apperr.SetHint(err, "%s", reason)
			}
		}
		return nil, err
	}
	s.removePause = a.Options.Suspend.BeforeStop(s.pauseStore)
	if start := a.Options.Background; start != nil {
		s.stopBackground = sync.OnceFunc(start(s))
	}
	return s, nil
}

// load opens an endpoint for id and makes it the session's current one. It uses
// keys, or calls open if keys is nil.
func (s *Session) load(ctx context.Context, id *Identity, keys *keystore.Unlocked, open keySource) error {
	a := s.app
	c, origin, err := a.endpointConfig(id)
	if err != nil {
		return err
	}
	if c.Policy.Sender, err = s.Sender(); err != nil {
		return err
	}
	if c.Network, err = a.networkFor(ctx, id.Settings, append(ownRelays(id.Settings), s.movingTo)...); err != nil {
		return err
	}
	c.Network.RegistrationCode = a.registrationCode(id)
	fresh := keys == nil
	if fresh {
		if keys, err = open(); err != nil {
			return err
		}
	}
	if a.Options.AllowLoopback && !id.Settings.Dev {
		a.Warn("--allow-loopback lets the identity %s use relays on this machine; use it only for development", id.Name)
	}
	c.Identity, c.VaultKey, c.Heard = keys.Identity, keys.Vault, s.reportAlive
	c.Features = s.features()
	c.Mesh = s.mesh.Hooks()
	c.TemporaryRelay = c.Relay != s.movingTo && a.IsTemporary(id, c.Relay)
	endpoint, err := a.openEndpoint(ctx, id, c)
	if err != nil {
		if fresh {
			keys.Destroy()
		}
		return err
	}
	if err := a.saveFollowedRelay(ctx, endpoint, id, c.Relay); err != nil {
		a.Warn("cannot save %s as the relay of %s: %v", c.Relay, id.Name, err)
	}
	endpoint.AlsoWithhold(a.savedPolicy(id))
	s.Policy.Store(&sessionPolicy{c.Policy, origin})
	s.replace(opened{endpoint, id, keys, c.Relay})
	if a.Options.OnOpen != nil {
		a.Options.OnOpen(s, c.Relay)
	}
	return a.nameEcho(ctx, s)
}

// endpointConfig translates settings and configuration into the configuration of
// an endpoint, without keys. It also returns where the policy's rules are written.
func (a *App) endpointConfig(id *Identity) (c core.Config, origin string, err error) {
	own := a.Config().OwnerRules(id.Settings)
	c = core.Config{
		StorePath:     id.StorePath(),
		Accept:        own.Accept,
		Card:          id.Settings.CardRecord(),
		Loopback:      a.Loopback(id),
		Clock:         a.Now,
		ReceiveBy:     a.Options.Command,
		Trace:         a.Options.OnRequest,
		KeepHandled:   own.KeepHandled,
		KeepSent:      own.KeepSent,
		Lifetime:      own.Lifetime,
		PostLifetime:  own.PostLifetime,
		Reconnect:     id.Settings.Reconnect,
		MessageTimes:  true,
		MaxFileBytes:  own.MaxFileBytes,
		MaxFilesBytes: own.MaxFilesBytes,
		AuditSeconds:  own.AuditSeconds,
		AuditRows:     own.AuditRows,
	}
	if c.Relay, err = a.HomeRelay(id); err != nil {
		return c, "", err
	}
	if c.MoreRelays, err = a.moreRelays(id); err != nil {
		return c, "", err
	}
	if c.Profiles, err = id.Settings.Enabled(); err != nil {
		return c, "", err
	}
	if c.Ext, err = id.Settings.Ext(); err != nil {
		return c, "", fault.Wrap(fault.StorageFailed, err)
	}
	c.Policy, origin, err = a.Config().PolicyOf(id.Name, id.Settings)
	return c, origin, err
}
