package peers

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/names"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// resolveShort returns the contact whose ID starts with typed, or the peer for which
// that handle at the own relay is pinned, or "". It refuses a word that fits several.
func (s *Service) resolveShort(ctx context.Context, typed string) (string, error) {
	var ids []string
	if address := s.atOwnRelay(typed); address != "" {
		id, err := s.Mailbox().PeerWithHandle(ctx, address)
		if err != nil {
			return "", err
		}
		if id != "" {
			other, err := s.namesake(ctx, typed, id)
			if err != nil {
				return "", err
			}
			if other != "" {
				return "", apperr.SetHint(apperr.Usagef("%.80q could mean two peers", typed), namesakeHint, other, address)
			}
			ids = append(ids, id)
		}
	}
	digits := strings.TrimPrefix(userinput.MessageID(typed), wire.ACEID(""))
	if len(digits) >= names.MinContactPrefix && strings.Trim(digits, "0123456789abcdef") == "" {
		contacts, err := s.Endpoint().Contacts(ctx)
		if err != nil {
			return "", err
		}
		for _, c := range contacts {
			if strings.HasPrefix(c.ACEID, wire.ACEID(digits)) && !slices.Contains(ids, c.ACEID) {
				ids = append(ids, c.ACEID)
			}
		}
	}
	switch len(ids) {
	case 0:
		return "", nil
	case 1:
		return ids[0], nil
	}
	return "", apperr.SetHint(apperr.Usagef("%.80q names %d peers", typed, len(ids)),
		"give more of the ID, such as %s or %s", view.ShortID(ids[0]), view.ShortID(ids[1]))
}

// namesake returns the name or address of a contact other than holder that a bare handle
// could also mean, or "". That contact has the handle at another relay, or as its petname
// in another case. Anyone can take a free handle at the own relay, so its holder must
// not receive what the user meant for that contact.
func (s *Service) namesake(ctx context.Context, typed, holder string) (string, error) {
	handle, _ := bareHandle(typed)
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return "", err
	}
	sameHandle, err := s.Mailbox().PeersWithShortHandle(ctx, handle)
	if err != nil {
		return "", err
	}
	for _, c := range contacts {
		switch i := slices.IndexFunc(sameHandle, func(p mailbox.Peer) bool { return p.ID == c.ACEID }); {
		case c.ACEID == holder || c.State == view.StateBlocked:
		case strings.EqualFold(c.Name, handle):
			return c.Name, nil
		case i >= 0:
			return sameHandle[i].Handle, nil
		}
	}
	return "", nil
}

// contactsNamed returns the contacts whose petname matches typed, except blocked ones. A
// word with "@" is a handle and matches none.
func (s *Service) contactsNamed(ctx context.Context, typed string, matches func(word, petname string) bool) ([]core.Contact, error) {
	if strings.Contains(typed, "@") {
		return nil, nil
	}
	contacts, err := s.Endpoint().Contacts(ctx)
	return slices.DeleteFunc(contacts, func(c core.Contact) bool {
		return c.Name == "" || c.State == view.StateBlocked || !matches(userinput.Trim(typed), c.Name)
	}), err
}

// refuseTypo fails if a bare handle could be a mistyped petname. Anyone can take such a
// handle, so it must not name a stranger.
func (s *Service) refuseTypo(ctx context.Context, typed string) error {
	similar, err := s.contactsNamed(ctx, typed, spelling.IsTypo)
	if err != nil || len(similar) == 0 {
		return err
	}
	return apperr.SetHint(fault.New(fault.UnknownPeer, "no contact is named %.80q", typed), namesakeHint, similar[0].Name, s.atOwnRelay(typed))
}

// isStrangersHandle reports whether typed names id only as a handle at the own relay,
// and that peer is not an admitted contact.
func (s *Service) isStrangersHandle(ctx context.Context, typed, id string) bool {
	p, err := s.Mailbox().PeerNames(ctx, id)
	if err != nil || id == s.ACEID() || p.Handle != s.atOwnRelay(typed) || strings.EqualFold(p.Petname, userinput.Trim(typed)) {
		return false
	}
	c, _, err := s.Endpoint().Contact(ctx, id)
	return err != nil || c.State != view.StateAdmitted
}

// namesakeHint says how to name either meaning of a bare handle.
const namesakeHint = "give %s for your contact, or %s for the handle at your own relay"

// bareHandle returns the handle in "bob" or "@bob".
func bareHandle(typed string) (handle string, ok bool) {
	handle, err := userinput.Handle("", typed)
	return handle, err == nil
}

// atOwnRelay returns the address of a handle without a host at the identity's home
// relay, or "" if typed is no such handle or there is no relay.
func (s *Service) atOwnRelay(typed string) string {
	handle, ok := bareHandle(typed)
	if _, host, _ := strings.Cut(s.Relay(), "://"); ok && host != "" && !strings.Contains(host, "/") {
		return "@" + handle + "@" + host
	}
	return ""
}
