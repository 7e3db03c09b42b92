package rekey

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/keystore"
)

// RecoveryOptions say which identity to recover and where to find its log.
type RecoveryOptions struct {
	ACEID          string     // of the next root
	NextRootFile   string     // for messages
	FromRelay      string     // a relay to ask instead of the home relay, or ""
	FileLog        *kel.State // a log that the user supplied, or nil
	LogFile        string     // where FileLog came from
	PassphraseLost bool       // do not try to unlock the keys on this machine
	Offline        bool       // do not ask the home relay
	Rehearsal      bool       // nothing will be changed, so an unreachable relay is tolerated
}

// Recovery is what is known about an identity that is to be recovered.
type Recovery struct {
	RecoveryOptions
	Identity *app.Identity // nil if the identity is not on this machine
	Log      *kel.State    // merged from all sources
	Sources  []string

	app   *app.App
	relay string // where the log came from or is to be published, "" for none
	own   core.OwnRecord
}

// FindRecovery gathers the logs of an identity from this machine and its relay.
func FindRecovery(ctx context.Context, a *app.App, o RecoveryOptions) (*Recovery, error) {
	r := &Recovery{RecoveryOptions: o, app: a}
	if err := r.find(); err != nil {
		return nil, err
	}
	return r, r.gather(ctx)
}

// find looks for the identity on this machine.
func (r *Recovery) find() error {
	names, err := keystore.List(r.app.IdentitiesDir())
	if err != nil {
		return err
	}
	for _, name := range names {
		id, err := r.app.FindIdentity(name)
		if err != nil {
			return err
		}
		log, err := id.Store.Log(r.app.Now())
		if err != nil {
			return err
		}
		if log.ACEID() == r.ACEID {
			r.Identity = id
		} else if name == r.app.Options.Identity {
			return apperr.Usagef("%s is the recovery key of %s, not of the identity %s", r.NextRootFile, r.ACEID, name)
		}
	}
	if r.Identity != nil && r.app.Options.Identity != "" && r.app.Options.Identity != r.Identity.Name {
		return apperr.Usagef("%s belongs to the local identity %s; use --as %[2]s", r.NextRootFile, r.Identity.Name)
	}
	return nil
}

// gather merges the logs from all available sources. Any log with the current root
// suffices, because recovery continues from the event that established that root.
func (r *Recovery) gather(ctx context.Context) error {
	if err := r.chooseRelay(); err != nil {
		return err
	}
	if r.Identity != nil {
		log, err := r.Identity.Store.Log(r.app.Now())
		if err == nil {
			err = r.merge(log, "this machine")
		}
		if err != nil {
			return err
		}
	}
	left, err := keystore.DestroyedLog(r.app.IdentitiesDir(), r.ACEID, r.app.Now())
	if err == nil && left != nil {
		err = r.merge(left, "the destroyed copy on this machine")
	}
	if err != nil {
		return err
	}
	if r.FileLog != nil {
		if err := r.merge(r.FileLog, r.LogFile); err != nil {
			return err
		}
	}
	if err := r.fetchLog(ctx); err != nil {
		return err
	}
	if r.Log == nil && r.relay != "" {
		return apperr.SetHint(fault.New(fault.UnknownPeer, "the relay %s serves no log of %s", r.relay, r.ACEID), "pass a copy of the log with --kel FILE, or another relay with --from-relay URL")
	}
	if r.Log == nil {
		return apperr.Usagef("there is no log of %s on this machine; pass --from-relay URL or --kel FILE", r.ACEID)
	}
	return nil
}

func (r *Recovery) chooseRelay() (err error) {
	switch given := r.givenRelay(); {
	case given != "":
		r.relay, err = r.app.RelayURL(given, r.mayLoopback(given))
	case r.Identity != nil:
		r.relay, err = r.app.HomeRelay(r.Identity)
	}
	return err
}

// givenRelay returns the relay that the user named, or "".
func (r *Recovery) givenRelay() string {
	if r.FromRelay == "" && r.Identity == nil {
		return r.app.Options.Relay
	}
	return r.FromRelay
}

// mayLoopback reports whether the relay may be on this machine.
func (r *Recovery) mayLoopback(given string) bool {
	return given == app.RelayDev || r.Identity != nil && r.app.Loopback(r.Identity) || r.app.Options.AllowLoopback
}

// fetchLog gets the log from the relay. A rehearsal that already has a log tolerates
// a failure, unless --from-relay named the relay.
func (r *Recovery) fetchLog(ctx context.Context) error {
	named := r.FromRelay != ""
	if r.relay == "" || !named && r.Offline {
		return nil
	}
	asking, cancel := r.app.Deadline(ctx)
	defer cancel()
	urls := wire.Production
	if r.mayLoopback(r.relay) || app.OnLoopback(r.relay) {
		urls = wire.Development
	}
	var err error
	r.own, err = r.app.LookupOwn(asking, r.relay, r.ACEID, urls, r.app.Now())
	if err != nil && r.Log != nil && !named {
		if r.Rehearsal && ctx.Err() == nil {
			r.app.Warn("could not get the log from the home relay: %v", err)
			return nil
		}
		return apperr.SetHint(err, relayFirstHint)
	}
	if err != nil || r.own.Log == nil {
		return err
	}
	if !r.Rehearsal && !r.Offline {
		if err := checkClock(asking, r.app, r.relay, urls); err != nil {
			return err
		}
	}
	return r.merge(r.own.Log, r.relay)
}

// merge adds a log. Conflicting logs are acceptable if they have the same root.
func (r *Recovery) merge(log *kel.State, source string) error {
	if log.ACEID() != r.ACEID {
		return apperr.SetHint(fault.New(fault.KELConflict, "%s has the log of %s, but the recovery key belongs to %s", source, log.ACEID(), r.ACEID), "use the log and the recovery key of the same identity")
	}
	r.Sources = append(r.Sources, source)
	_, after, err := kel.Reconcile(r.Log, log)
	if err == nil {
		r.Log = after
		return nil
	}
	if start := r.Log.EpochStart(); start == log.EpochStart() && r.Log.Events()[start].Hash == log.Events()[start].Hash {
		if log.Seq() > r.Log.Seq() {
			r.Log = log // the recovery should pass the longer branch
		}
		return nil
	}
	return apperr.SetHint(err, "the logs from %s and %s have different roots; use an empty --home folder and pass the log that matches your recovery key with --kel", r.Sources[0], source)
}

// lastCard returns the issuedAt of the card that the relay served, or 0. Peers that
// have seen that card refuse an older one (04#card-record).
func (r *Recovery) lastCard() int64 {
	if r.own.Card == nil {
		return 0
	}
	return r.own.Card.IssuedAt
}

// Preview returns the part of the plan that follows from the log alone.
func (r *Recovery) Preview() (p Plan) {
	r.complete(&p)
	return p
}

func (r *Recovery) complete(p *Plan) {
	p.ExtraKeys = extraKeys(r.Log.EpochStart(), r.Log.Seq())
	p.setEvents(r.Log, r.Log.EpochStart(), r.Log.RecoveryBudget(), recoveryEvents(p.ExtraKeys)...)
	p.RelayChecked = r.own.Log != nil
}

// Begin plans the recovery. An identity on this machine keeps its store. Any other gets
// a new folder, with the passphrase of the configured source or none.
func (r *Recovery) Begin(ctx context.Context, o Options) (*Change, error) {
	if r.Identity == nil {
		return r.beginNew(ctx, o)
	}
	c := newChange(r.app, r.Identity, o)
	var err error
	if !r.PassphraseLost {
		err = c.unlock(ctx, func(*app.Session) error { return nil }) // gather has asked the relay
	}
	switch {
	case r.PassphraseLost || isLost(err):
		r.app.Warn("without the passphrase of %s, the recovery keeps its settings, contacts and blocks, but sets its messages aside", r.Identity.Name)
		err = c.planLocked()
	case errors.Is(err, fault.IdentityUnavailable):
		err = apperr.SetHint(err, "pass the passphrase with --passphrase-file, or unlock the keyring; if it is lost, add --passphrase-lost")
	}
	if err != nil {
		return nil, err
	}
	r.complete(&c.Plan)
	return c, nil
}

func (r *Recovery) beginNew(ctx context.Context, o Options) (c *Change, err error) {
	name := cmp.Or(r.app.Options.Identity, "default")
	if err := app.CheckName(name); err != nil {
		return nil, err
	}
	if _, err := keystore.Open(r.app.IdentityDir(name)); !errors.Is(err, fault.IdentityUnavailable) {
		return nil, apperr.Usagef("the name %q is taken; choose a name for the recovered identity with --as", name)
	}
	c = &Change{
		app: r.app, Identity: &app.Identity{Name: name}, options: o, log: r.Log, newFolder: true,
		Plan: Plan{Name: name, ACEID: r.ACEID, KeyExpiresAt: o.NotAfter, ClosedPeers: []ClosedPeer{}},
	}
	r.complete(&c.Plan)
	c.importSettings(r)
	if !c.Plan.RelayChecked {
		r.app.Warn("the log was not checked against a relay, so it may be outdated and peers may reject the recovery; to check it, use --from-relay")
	}
	c.Passphrase, err = r.app.Passphrase(ctx, name)
	return c, err
}

// Apply saves the recovery that [Recovery.Begin] planned.
func (r *Recovery) Apply(ctx context.Context, c *Change, next NextRoots) (err error) {
	c.event, c.Identity.Settings.NextRoot = audit.KeyRecovered, next.Remembered
	if !c.newFolder {
		c.publish = core.PublishOptions{Force: true, Prekey: true}
		if c.PassphraseLost() {
			return r.recoverLocked(ctx, c, next)
		}
		_, err := c.Identity.Store.Recover(c.rotation(next), r.Log, c.options.Now)
		return err
	}
	c.publish = core.PublishOptions{Force: true, After: r.lastCard()}
	name := c.Identity.Name
	c.Identity, err = r.app.CreateRecovered(ctx, app.NewIdentity{
		Name: name, Settings: c.Identity.Settings, Passphrase: c.Passphrase, Keyring: r.app.WantsKeyring(name),
		NextRootPath: next.Path, NextRootDigest: next.Digest, NextPassphrase: next.Passphrase,
	}, app.RecoveredKeys{
		Log:       r.Log,
		NextRoot:  next.Current,
		Now:       c.options.Now,
		NotAfter:  c.options.NotAfter,
		ExtraKeys: c.Plan.ExtraKeys,
	})
	return err
}
