// Package rekey holds the rules for changing an identity's keys: renewal, rotation,
// recovery with the next root, and restoring from a backup. It never prompts; a front
// end supplies the secrets and confirms the plan.
package rekey

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/keystore"
)

// Options are common to all key changes.
type Options struct {
	// Now is the time of the new events, and NotAfter is when the new signing key
	// expires. Both must come from one clock reading (01#verifier-rules rule 4).
	Now, NotAfter int64
	// Offline neither asks the relay for a newer log nor publishes the change.
	Offline bool
}

// Change is a key change in progress. The caller plans it, may show the plan, applies it
// and then calls [Change.Finish] and [Change.Close].
type Change struct {
	Plan     Plan
	Identity *app.Identity
	// Passphrase is the identity's, or nil for keys that are not encrypted.
	Passphrase []byte
	// Keyring stores Passphrase in the keyring; see [Change.PassphraseLost].
	Keyring bool

	app        *app.App
	options    Options
	log        *kel.State          // the log that the new events continue
	event      audit.Event         // set once the change is saved
	publish    core.PublishOptions // how Finish publishes it
	newFolder  bool                // a recovery creates the folder, so no peers are known
	lockedHome string              // where a recovery without the passphrase puts the old data, or ""
}

// Begin unlocks an identity and checks that its log is the newest.
func Begin(ctx context.Context, a *app.App, id *app.Identity, o Options) (*Change, error) {
	c := newChange(a, id, o)
	if err := c.unlock(ctx, func(s *app.Session) error { return checkNewest(ctx, a, s) }); err != nil {
		return nil, err
	}
	return c, nil
}

func newChange(a *app.App, id *app.Identity, o Options) *Change {
	return &Change{app: a, Identity: id, options: o, Plan: Plan{Name: id.Name, KeyExpiresAt: o.NotAfter, NotTakenOver: []Omitted{}}}
}

// unlock opens the identity and adds what it knows to the plan.
func (c *Change) unlock(ctx context.Context, checkRelay func(*app.Session) error) (err error) {
	a, id, o := c.app, c.Identity, c.options
	if c.Passphrase, err = a.PassphraseIfEncrypted(ctx, id); err != nil {
		return err
	}
	s, err := a.OpenSession(ctx, id, c.Passphrase)
	if err != nil {
		return err
	}
	defer s.Close()
	c.log = s.Keys().Identity.State()
	c.Plan.ACEID = c.log.ACEID()
	if ahead := c.log.LastTS() - o.Now; ahead > 0 {
		a.Warn("the clock is %d s behind the last key event, so the new event gets that event's time", ahead)
	}
	if !o.Offline && s.Relay() != "" {
		if err := checkRelay(s); err != nil {
			return err
		}
		c.Plan.RelayChecked = true
	}
	return c.addEffects(ctx, s)
}

// Close erases the passphrase.
func (c *Change) Close() { clear(c.Passphrase) }

// Log returns the log of the identity before the change.
func (c *Change) Log() *kel.State { return c.log }

// ace returns a command line that acts as the identity.
func (c *Change) ace(args string) string { return c.app.CommandLine(c.Identity.Name, args) }

func (c *Change) addEffects(ctx context.Context, s *app.Session) error {
	effects, err := s.Endpoint().NewKeyEffects(ctx)
	if err != nil {
		return err
	}
	c.Plan.PermitsVoided, c.Plan.Refreshes = &effects.Permits, effects.Refreshes
	c.Plan.ClosedPeers = []ClosedPeer{}
	for _, peer := range effects.Closed {
		d, _ := peers.Of(s).Decide(ctx, peer.ACEID, access.Queue) // only advice depends on it
		sealed := !d.GivenUp
		c.Plan.ClosedPeers = append(c.Plan.ClosedPeers, ClosedPeer{peer.ACEID, view.OrNull(peer.Name), peer.Known, peer.Lost, c.Identity.Settings.Reconnect, sealed})
	}
	return nil
}

// PlanDelegation plans a new signing key.
func (c *Change) PlanDelegation() {
	c.Plan.setEvents(c.log, c.log.Seq(), c.log.Budget(), kel.Delegation)
	c.Plan.ShortensKeyLife = c.shortensKeyLife()
}

func (c *Change) shortensKeyLife() bool {
	current := c.log.Delegated()
	return current != nil && (current.NotAfter == 0 || current.NotAfter > c.options.NotAfter)
}

// RenewalDue reports whether the signing key is missing, has expired, or is in the period in
// which commands warn of its expiry.
func RenewalDue(log *kel.State, now int64) bool {
	current := log.Delegated()
	return current == nil || (current.NotAfter != 0 && current.NotAfter-now < app.KeyEndsSoon)
}

// Delegate saves a new signing key.
func (c *Change) Delegate() error {
	_, err := c.Identity.Store.Delegate(c.renewal(), c.options.Now)
	if errors.Is(err, fault.InvalidArgument) && c.log.Budget().Emergency() {
		return apperr.SetHint(err, "the remaining room is reserved for emergencies; ace identity recover frees the room used under the current root")
	}
	c.event = audit.KeyDelegated
	return err
}

func (c *Change) renewal() keystore.Renewal {
	return keystore.Renewal{After: c.log.LastHash(), Passphrase: c.Passphrase, NotAfter: c.options.NotAfter, Command: c.app.Options.Command}
}

// CheckRoutine refuses a rotation that would use the room reserved for emergencies.
func (c *Change) CheckRoutine() error {
	if c.log.Budget().Routine() {
		return nil
	}
	return apperr.SetHint(fault.New(fault.InvalidArgument, "the log has room for only %s, reserved for emergencies", view.Count(c.log.Budget().Appends(), "more event")),
		"ace identity recover frees the room used under the current root; to use the reserve instead, pass --emergency")
}

// PlanRotation plans a new root, next root and signing key.
func (c *Change) PlanRotation() {
	c.Plan.setEvents(c.log, c.log.Seq(), c.log.Budget(), kel.Rotation, kel.Delegation)
	c.Plan.ShortensKeyLife = c.shortensKeyLife()
}

// NextRoots holds the recovery key that becomes the root, and describes its successor.
type NextRoots struct {
	Current    *suite.Seed
	Path       string // the file to create for the new next root
	Digest     string // instead of Path: the new next root is held elsewhere
	Passphrase []byte // of that file, or nil
	// Remembered is Path if the settings are to record it, and otherwise "".
	Remembered string
}

// Destroy erases the secrets.
func (n NextRoots) Destroy() {
	n.Current.Destroy()
	clear(n.Passphrase)
}

// Rotate saves the rotation.
func (c *Change) Rotate(next NextRoots) error {
	_, err := c.Identity.Store.Rotate(c.rotation(next), c.options.Now)
	c.event, c.Identity.Settings.NextRoot = audit.KeyRotated, next.Remembered
	return err
}

func (c *Change) rotation(next NextRoots) keystore.Rotation {
	r := keystore.Rotation{
		Renewal:          c.renewal(),
		NextRoot:         next.Current,
		NextRootPath:     next.Path,
		NextRootDigest:   next.Digest,
		NextPassphrase:   next.Passphrase,
		ExtraDelegations: c.Plan.ExtraKeys,
	}
	r.Files = func() (map[string][]byte, error) { // runs under the identity's lock
		s, err := config.ReadSettings(c.Identity.Store.Dir())
		if err != nil {
			return nil, err
		}
		s.NextRoot = next.Remembered
		text, err := s.Encode()
		return map[string][]byte{config.SettingsFile: text}, err
	}
	return r
}
