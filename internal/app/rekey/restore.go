package rekey

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/keystore"
)

// The values of Restore.RelayCheck, in addition to those of core.LogAtRelay.
const (
	CheckNone    = "no_relay"  // the identity has no relay
	checkOffline = "offline"   // --offline was given
	checkFailed  = "no_answer" // the relay was unreachable
)

// RestoreOptions configure [RestoreBackup].
type RestoreOptions struct {
	Name         string // the local name; "" selects the one in the backup
	Passphrase   []byte // of the backup
	Offline      bool   // do not compare the log with the relay's now
	ReplaceStore bool   // replace the store of an existing identity even if it is intact
}

// Restore is the result of [RestoreBackup].
type Restore struct {
	RestoreOptions
	Identity   *app.Identity
	Backup     *keystore.BackupContents
	Contents   *store.Contents // nil if the backup has no store
	RelayCheck string          // how the log compares with the relay's
	OldStore   string          // the folder that keeps a replaced store, or ""

	app         *app.App
	now         int64
	settings    config.Settings
	closedSince bool // the owner has closed the identity since the backup
}

// RestoreBackup restores the backup that info describes. If its identity is already on
// this machine, only the store is restored: two copies could sign conflicting events.
func RestoreBackup(ctx context.Context, a *app.App, backup io.Reader, info keystore.BackupInfo, o RestoreOptions) (r *Restore, err error) {
	r = &Restore{RestoreOptions: o, app: a, now: a.Now()}
	id := findByID(a, info.ACEID)
	switch {
	case id == nil:
		id, r.Backup, err = r.restoreIdentity(ctx, backup, cmp.Or(o.Name, info.Name))
	case o.Name != "" && o.Name != id.Name:
		err = apperr.SetHint(apperr.Usagef("the identity in the backup already exists as %s: two copies could sign conflicting key events", id.Name),
			"to restore the messages and contacts of %s, omit --name", id.Name)
	case !info.Store:
		err = apperr.SetHint(apperr.Usagef("the identity already exists as %s, and the backup has no messages or contacts to restore", id.Name),
			"use a backup made with --include store; to restore the keys, first move the folder %s out of the ace data folder", id.Store.Dir())
	default:
		r.Backup, err = r.restoreStore(ctx, backup, id)
	}
	if err != nil {
		return nil, err
	}
	r.Identity = id
	a.Note(id, core.Note{Event: audit.BackupRestored, KELSeq: r.Backup.Seq})
	return r, nil
}

// restoreIdentity creates a new local identity from a backup.
func (r *Restore) restoreIdentity(ctx context.Context, backup io.Reader, name string) (*app.Identity, *keystore.BackupContents, error) {
	if err := app.CheckName(name); err != nil {
		return nil, nil, apperr.SetHint(err, "choose another name with --name")
	}
	if err := r.app.KeepDefault(name); err != nil {
		return nil, nil, err
	}
	s, c, err := keystore.Restore(backup, keystore.RestoreOptions{
		Dir: r.app.IdentityDir(name), Passphrase: r.Passphrase, Command: r.app.Options.Command,
		Check: func(c *keystore.BackupContents, path string) (bool, error) { return r.check(ctx, c, path) },
	}, r.now)
	if errors.Is(err, fault.InvalidArgument) {
		return nil, nil, apperr.SetHint(app.AsUsage(err), "choose another name with --name, or another --home")
	}
	if err != nil {
		return nil, nil, WithBackupHint(err)
	}
	if r.closedSince {
		if err := r.settings.Write(s.Dir()); err != nil {
			return nil, nil, apperr.SetHint(err, "the identity is restored, but open to strangers; to close it: %s", r.app.CommandLine(name, "card set --contact closed"))
		}
		r.app.Warn("the backup is open to strangers, but the published card is closed, so %s stays closed; to open it: %s", name, r.app.CommandLine(name, ReopenCommand))
	}
	return &app.Identity{Name: name, Store: s, Settings: r.settings}, c, nil
}

// check inspects a backup before it is installed. An identity with a relay stays
// unsettled until it has registered there.
func (r *Restore) check(ctx context.Context, c *keystore.BackupContents, path string) (unsettled bool, err error) {
	if r.settings, err = config.ParseSettings(config.SettingsFile, c.Settings()); err != nil {
		return false, apperr.SetHint(fault.Wrapf(fault.StorageFailed, err, "cannot read the settings in the backup"), "the backup may come from a newer release; update ace")
	}
	r.app.TrustRelays(r.settings.RelayKeys)
	if r.Contents, err = CheckCopy(ctx, c, path); err != nil {
		return false, err
	}
	if c.Encrypted && c.OpenKeys(r.Passphrase) == nil {
		r.app.Say("the keys have the backup's passphrase; to put it into the keyring afterwards: ace identity passphrase --keyring")
	}
	if r.RelayCheck, err = r.compare(ctx, c.Log()); err != nil {
		return false, err
	}
	return r.RelayCheck != CheckNone, r.checkStillOpen(ctx, c.Log().ACEID())
}

// checkStillOpen compares the contact setting of an open backup with the published card,
// if the relay has answered.
func (r *Restore) checkStillOpen(ctx context.Context, aceID string) error {
	served := r.RelayCheck == string(core.LogSame) || r.RelayCheck == string(core.LogBehind)
	if !served || r.settings.Contact != descriptor.ContactOpen {
		return nil
	}
	ctx, cancel := r.app.Deadline(ctx)
	defer cancel()
	own, err := r.app.LookupOwn(ctx, r.settings.Relay, aceID, r.urlPolicy(), r.now)
	if err != nil {
		return apperr.DefaultHint(err, "nothing was restored; try again, or pass --offline")
	}
	r.settings.Contact, r.closedSince = contactSetting(r.settings.Contact, own.Card)
	return nil
}

func (r *Restore) urlPolicy() wire.URLPolicy {
	if r.settings.Dev || r.app.Options.AllowLoopback {
		return wire.Development
	}
	return wire.Production
}

// compare checks the log against the home relay's. An unreachable relay is not an
// error, because the identity signs no event before the check is repeated.
func (r *Restore) compare(ctx context.Context, log *kel.State) (string, error) {
	switch {
	case r.settings.Relay == "":
		return CheckNone, nil
	case r.Offline:
		return checkOffline, nil
	}
	ctx, cancel := r.app.Deadline(ctx)
	defer cancel()
	found, err := r.app.CompareLog(ctx, r.settings.Relay, log, r.urlPolicy(), r.now)
	switch {
	case errors.Is(err, fault.KELConflict):
		return "", apperr.SetHint(err, "%s", app.BehindHint)
	case err != nil && (fault.CodeOf(err).Category() == fault.Transient || ctx.Err() != nil):
		r.app.Warn("the relay %s is unreachable: %s", r.settings.Relay, termtext.Line(err.Error()))
		return checkFailed, nil
	}
	return string(found), err
}
