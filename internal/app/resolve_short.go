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

// resolveShort returns the known peer that a short ID prefix or a handle without a host
// names, or "" if there is none. It refuses a word that fits several peers.
func (s *Session) resolveShort(ctx context.Context, typed string) (string, error) {
	var ids []string
	if digits := strings.TrimPrefix(userinput.MessageID(typed), wire.ACEID("")); len(digits) >= minContactPrefix && strings.Trim(digits, "0123456789abcdef") == "" {
		contacts, err := s.Endpoint().Contacts(ctx)
		if err != nil {
			return "", err
		}
		for _, c := range contacts {
			if strings.HasPrefix(c.ACEID, wire.ACEID(digits)) {
				ids = append(ids, c.ACEID)
			}
		}
	}
	if handle, ok := bareHandle(typed); ok {
		peers, err := s.mailbox().PeersWithShortHandle(ctx, handle)
		if err != nil {
			return "", err
		}
		for _, p := range peers {
			if !slices.Contains(ids, p.ID) {
				ids = append(ids, p.ID)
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
		"give the whole handle or more of the ID, such as %s or %s", s.addressOf(ctx, ids[0]), s.addressOf(ctx, ids[1]))
}

// addressOf returns the pinned handle of a peer, or else the start of its ID.
func (s *Session) addressOf(ctx context.Context, id string) string {
	if p, err := s.mailbox().PeerNames(ctx, id); err == nil && p.Handle != "" {
		return p.Handle
	}
	return view.ShortID(id)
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
