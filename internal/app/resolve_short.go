package app

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

// minContactPrefix is the shortest start of a contact's ID that names it. Anyone can
// make an ID that starts with so few digits, so a stranger's needs more.
const minContactPrefix = 4

// resolveShort returns the contact whose ID starts with typed, or the peer for which
// that handle at the own relay is pinned, or "". It refuses a word that fits several.
func (s *Session) resolveShort(ctx context.Context, typed string) (string, error) {
	var ids []string
	if address := s.atOwnRelay(typed); address != "" {
		id, err := s.mailbox().PeerWithHandle(ctx, address)
		if err != nil {
			return "", err
		}
		if id != "" {
			ids = append(ids, id)
		}
	}
	digits := strings.TrimPrefix(userinput.MessageID(typed), wire.ACEID(""))
	if len(digits) >= minContactPrefix && strings.Trim(digits, "0123456789abcdef") == "" {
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
	return "", apperr.Hintf(apperr.Usagef("%.80q names %d peers", typed, len(ids)),
		"give more of the ID, such as %s or %s", view.ShortID(ids[0]), view.ShortID(ids[1]))
}

// bareHandle returns the handle in "bob" or "@bob".
func bareHandle(typed string) (handle string, ok bool) {
	handle, err := userinput.Handle("", typed)
	return handle, err == nil
}

// atOwnRelay returns the address of a handle without a host at the identity's home
// relay, or "" if typed is no such handle or there is no relay.
func (s *Session) atOwnRelay(typed string) string {
	handle, ok := bareHandle(typed)
	if _, host, _ := strings.Cut(s.Relay(), "://"); ok && host != "" && !strings.Contains(host, "/") {
		return "@" + handle + "@" + host
	}
	return ""
}
