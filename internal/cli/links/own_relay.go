package links

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

const (
	// statusTimeout keeps an unresponsive relay on this machine from blocking a link elsewhere.
	statusTimeout = 5 * time.Second
	// ownCodeLifetime is how long the code lasts with which the user registers.
	ownCodeLifetime = 24 * time.Hour
)

// ownRelay is a running relay whose admin socket this account can use.
type ownRelay struct {
	admin       *relayadmin.Client
	url         string
	fingerprint string
	private     bool
}

// findOwnRelay returns nil if no relay answers. The caller closes the result.
func (h Host) findOwnRelay(ctx context.Context, a *command.Invocation) *ownRelay {
	socket := h.AdminSocket(a)
	if socket == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	admin := relayadmin.NewClient(socket)
	status, err := admin.Status(ctx)
	if err != nil {
		admin.Close()
		return nil
	}
	r := &ownRelay{admin: admin, url: status.PublicURL, private: status.Registration == relayadmin.RegistrationClosed}
	if status.Certificate != nil {
		r.fingerprint = status.Certificate.Fingerprint
	}
	return r
}

// privateHome is findOwnRelay for a private relay that is the session's home relay.
func (h Host) privateHome(ctx context.Context, a *command.Invocation, s *app.Session) *ownRelay {
	r := h.findOwnRelay(ctx, a)
	if r != nil && (!r.private || r.url != s.Relay()) {
		r.close()
		return nil
	}
	return r
}

func (r *ownRelay) close() {
	if r != nil {
		r.admin.Close()
	}
}

func (r *ownRelay) newCode() relayapi.RegistrationCode {
	code := relayapi.NewRegistrationCode(r.url)
	if r.fingerprint != "" {
		code = code.WithFingerprint(r.fingerprint)
	}
	return code
}

// Open opens the identity that makes a link, and creates it if necessary. An identity without
// a relay gets the one that runs under this account, unless the user has chosen another.
func (h Host) Open(ctx context.Context, a *command.Invocation, o Options) (*app.Session, error) {
	own := h.findOwnRelay(ctx, a)
	if own == nil {
		return h.SetUp(ctx, a, o.NextRootOut, nil)
	}
	defer own.close()
	s, err := h.SetUp(ctx, a, o.NextRootOut, func() error { return own.adopt(ctx, a) })
	if !errors.Is(err, relayclient.ErrPrivateRelay) {
		return s, err
	}
	// The identity had chosen the relay before, but has never registered.
	if id, _ := a.CurrentIdentity(); id == nil || id.Settings.Relay != own.url {
		return nil, err
	}
	if err := own.admitUser(ctx, a); err != nil {
		return nil, err
	}
	return h.SetUp(ctx, a, o.NextRootOut, nil)
}

// adopt prepares an identity without a relay for registering at r.
func (r *ownRelay) adopt(ctx context.Context, a *command.Invocation) error {
	name, _ := a.IdentityName() // fails if there is no identity yet
	name = cmp.Or(name, a.Options.Identity, a.Config().DefaultIdentity, "default")
	chosen := cmp.Or(a.Options.Relay, a.Config().Identities[name].Relay, a.Config().Relay, a.Options.RegistrationCode.Relay())
	if chosen == "" && strings.HasPrefix(r.url, "https://") { // a development relay is never a default
		a.Options.Relay = app.RelayAddress(r.url, r.fingerprint)
	} else if url, _ := a.RelayURL(chosen, true); chosen == "" || url != r.url {
		return nil
	}
	if !r.private || a.Options.RegistrationCode.Relay() != "" {
		return nil
	}
	return r.admitUser(ctx, a)
}

// admitUser gets the code with which the user's own identity registers.
func (r *ownRelay) admitUser(ctx context.Context, a *command.Invocation) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	a.Options.RegistrationCode = r.newCode()
	_, err := r.admin.Invite(ctx, a.Options.RegistrationCode, "the operator", ownCodeLifetime)
	return err
}

// noteFor is the note by which the relay's records of a link's code are found again.
func noteFor(linkID string) string { return "link " + linkID }

// createWithCode makes a link whose code admits as many people as the link, and expires with it.
func (r *ownRelay) createWithCode(ctx context.Context, a *command.Invocation, s *app.Session, o core.LinkOptions, q Request) (made core.CreatedLink, err error) {
	if q.Exists { // its earlier copies must keep working, so it keeps its code
		if made, err = q.Create(ctx, o); err != nil {
			return made, err
		}
	}
	if made.Link.Code.Relay() == "" {
		o.Code = r.newCode()
		if made, err = q.Create(ctx, o); err != nil {
			return made, err
		}
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	life := time.Duration(made.ExpiresAt-s.Now()+1) * time.Second
	if o.Code.Relay() == "" {
		return made, r.extend(ctx, made.Pairing, life)
	}
	if _, err = r.admin.InviteSeveral(ctx, o.Code, q.Places, noteFor(made.ID), life); err != nil {
		_, _ = s.Endpoint().CancelPairing(context.WithoutCancel(ctx), made.ID) // otherwise it expires unused
	}
	return made, apperr.WithHint(err, "the relay did not store the link's registration code; check ace relay status, and try again")
}

// extend makes the unused places of a link's code last as long as the link.
func (r *ownRelay) extend(ctx context.Context, link core.Pairing, life time.Duration) error {
	all, err := r.admin.Invitations(ctx)
	for _, i := range all {
		if err == nil && i.Note == noteFor(link.ID) && i.UsedBy == nil && i.ExpiresAt < link.ExpiresAt {
			err = r.admin.Extend(ctx, i, life)
		}
	}
	return err
}

// WithdrawCodes withdraws the unused codes that this account's relay has issued for links
// that no longer work. A failure is a warning.
func (h Host) WithdrawCodes(ctx context.Context, a *command.Invocation, s *app.Session) {
	own := h.privateHome(ctx, a, s)
	if own == nil {
		return
	}
	defer own.close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	links, err := s.Endpoint().Pairings(ctx)
	all, failed := own.admin.Invitations(ctx)
	err = cmp.Or(err, failed)
	for _, i := range all {
		ended := slices.ContainsFunc(links, func(p core.Pairing) bool { return !p.Joining && !p.Unfinished() && i.Note == noteFor(p.ID) })
		if ended && i.UsedBy == nil {
			err = cmp.Or(err, own.admin.Uninvite(ctx, i.ID))
		}
	}
	if err != nil {
		a.Warn("the registration code of a link still works: %v; see ace relay invite --list", err)
	}
}

// IsPrivate reports whether the session's home relay is known to be private, and whether it
// runs under this account.
func (h Host) IsPrivate(ctx context.Context, a *command.Invocation, s *app.Session) (private, own bool) {
	r := h.privateHome(ctx, a, s)
	defer r.close()
	return r != nil || s.Identity().Settings.RegisteredWith != "", r != nil
}
