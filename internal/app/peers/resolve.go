package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Resolve turns a typed ACE ID, ID prefix, handle or petname into an ACE ID. A
// malformed address or an unknown prefix is a usage error.
//
// A handle without a host is one at the identity's own relay. It never names a peer at
// another relay, where anyone could have taken the same handle.
func (s *Service) Resolve(ctx context.Context, typed string) (string, error) {
	id, err := s.resolveName(ctx, typed)
	address := s.atOwnRelay(typed)
	if address != "" && err == nil && s.isStrangersHandle(ctx, typed, id) {
		if err := s.refuseTypo(ctx, typed); err != nil {
			return "", err
		}
		s.sayOwnRelay(ctx, typed, id)
	}
	if address == "" || !errors.Is(err, fault.UnknownPeer) || isUndecidedName(err) {
		return id, err
	}
	if elsewhere, _ := s.Mailbox().PeersWithShortHandle(ctx, typed); len(elsewhere) > 0 { // a failing store has been reported above
		return "", apperr.SetHint(err, "you know that handle only at another relay; give %s, or %s for your own relay", elsewhere[0].Handle, address)
	}
	if other, _ := s.namesake(ctx, typed, ""); other != "" {
		return "", apperr.SetHint(err, namesakeHint, other, address)
	}
	if err := s.refuseTypo(ctx, typed); err != nil {
		return "", err
	}
	id, failed := s.resolveName(ctx, address)
	switch {
	case failed == nil:
		s.sayOwnRelay(ctx, typed, id)
		return id, nil
	case strings.Contains(typed, "@"):
		return "", s.suggestPeer(ctx, failed, typed)
	}
	return "", err // the word is more likely a mistyped petname
}

// IsNameOrID reports whether typed is the petname of a peer in any case, or its ACE ID or
// the start of that. It does not use the network.
func (s *Service) IsNameOrID(ctx context.Context, typed string) bool {
	if strings.Contains(typed, "@") {
		return false
	}
	if s.NamesContact(ctx, typed) {
		return true
	}
	id, err := s.resolveName(ctx, typed)
	if err != nil {
		return false
	}
	p, err := s.Mailbox().PeerNames(ctx, id)
	return err == nil && (p.Petname == userinput.Trim(typed) || p.Handle == "" || p.Handle != s.atOwnRelay(typed))
}

// resolveName is [Service.Resolve], but uses the network only for a whole address.
func (s *Service) resolveName(ctx context.Context, typed string) (string, error) {
	id, err := s.firstMeaning(ctx, typed)
	if err == nil {
		err = s.refuseRival(ctx, typed, id)
	}
	if err != nil {
		return "", err
	}
	return id, nil
}

// firstMeaning tries the kinds of names in turn.
func (s *Service) firstMeaning(ctx context.Context, typed string) (string, error) {
	id, err := s.resolveTyped(ctx, typed)
	if errors.Is(err, fault.UnknownPeer) {
		if peer, err := s.resolvePairing(ctx, typed); peer != "" || err != nil {
			return peer, err
		}
	}
	_, isBare := bareHandle(typed)
	if isBare && strings.Contains(typed, "@") {
		err = fault.New(fault.UnknownPeer, "a handle needs its host here: @name@host")
	}
	if errors.Is(err, fault.UnknownPeer) {
		if short, err := s.resolveShort(ctx, typed); short != "" || err != nil {
			return short, err
		}
		if named, err := s.contactsNamed(ctx, typed, strings.EqualFold); err != nil {
			return "", err
		} else if len(named) == 1 {
			if peer, err := s.resolvePairing(ctx, named[0].Name); peer != "" || err != nil {
				return peer, err
			}
			return named[0].ACEID, nil
		}
	}
	if !isBare && strings.Contains(typed, "@") && (errors.Is(err, fault.UnknownPeer) || errors.Is(err, fault.StaleDescriptor)) {
		if moved := s.movedContact(ctx, userinput.Peer(typed)); moved != "" {
			return moved, nil
		}
	}
	switch {
	case errors.Is(err, fault.InvalidArgument):
		return "", app.AsUsage(err)
	case errors.Is(err, fault.UnknownPeer) && userinput.IsIDPrefix(typed):
		return "", apperr.SetHint(apperr.Usagef("%q is not the start of a known peer's ID", typed), "give the full ACE ID, or @name@host")
	case errors.Is(err, fault.UnknownPeer) && !strings.Contains(typed, "@"):
		err = apperr.SetHint(err, "a peer is an ACE ID, @name@host, a handle at your relay, or a name given with ace contact name")
		return "", s.suggestPeer(ctx, err, typed)
	case errors.Is(err, fault.UnknownPeer):
		return "", fmt.Errorf("cannot find %.80q: %w", userinput.Peer(typed), err)
	case strings.Contains(typed, "@") && fault.CodeOf(err).Category() == fault.Transient:
		return "", apperr.SetHint(err, "nothing was queued or changed, because only that relay can resolve the handle; try again later, or give the ACE ID")
	}
	return id, err
}

// resolveTyped tries text as a petname, whose case matters, and then as an ID prefix.
func (s *Service) resolveTyped(ctx context.Context, typed string) (string, error) {
	id, err := s.Endpoint().Resolve(ctx, userinput.Peer(typed))
	if errors.Is(err, fault.UnknownPeer) && userinput.IsIDPrefix(typed) {
		id, err = s.Endpoint().Resolve(ctx, userinput.Peer(userinput.Word(typed)))
		if errors.Is(err, fault.UnknownPeer) { // a link pins no identity
			if neighbour, failed := userinput.CompleteID(typed, s.Neighbours(ctx)); failed == nil {
				return neighbour, nil
			}
		}
	}
	return id, err
}

// ResolveOther is [Service.Resolve], but rejects the session's own identity.
func (s *Service) ResolveOther(ctx context.Context, typed string) (string, error) {
	id, err := s.Resolve(ctx, typed)
	if err == nil && id == s.ACEID() {
		return "", apperr.Usagef("%q is your own identity (%s); name another peer", typed, s.Identity().Name)
	}
	return id, err
}

// ResolveRequester is [Service.Resolve], but first matches an ID prefix against
// pending contact requests, whose senders are not pinned yet. It resolves the peer of
// every decision about a request, so it refuses a peer about which an agent may not decide.
func (s *Service) ResolveRequester(ctx context.Context, typed string) (string, error) {
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, r := range requests {
		ids = append(ids, r.From)
	}
	id, err := userinput.CompleteID(typed, ids)
	if errors.Is(err, userinput.ErrNoMatch) {
		id, err = s.Resolve(ctx, typed)
	} else {
		err = app.AsUsage(err)
	}
	if err != nil {
		return "", err
	}
	return id, s.LeaveLinkToOwner(ctx, id)
}

// IsPetname reports whether text is exactly the petname of a peer. It asks no relay.
func (s *Service) IsPetname(ctx context.Context, text string) bool {
	named := false
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error { // a broken store is reported by the send
		id, err := tx.PeerNamed(userinput.Peer(text))
		named = id != ""
		return err
	})
	return named
}

// movedContact returns the contact that had a handle before it moved to another relay,
// or "". The handle no longer resolves, but its binding is permanent and pinned
// (04#card-record), so it still identifies the contact.
func (s *Service) movedContact(ctx context.Context, handle string) string {
	id, err := s.Mailbox().PeerWithHandle(ctx, handle)
	if err != nil || id == "" {
		return ""
	}
	k, err := s.Endpoint().KnownPeer(ctx, id)
	if err != nil || k.State != view.StateAdmitted || k.Descriptor == nil {
		return ""
	}
	_, host, _ := strings.Cut(strings.TrimPrefix(handle, "@"), "@")
	atHost := func(relay string) bool { return strings.HasSuffix(relay, "://"+host) }
	relays := k.Descriptor.Relays
	if slices.ContainsFunc(relays, atHost) { // its announcement may not have been fetched yet
		peer, err := s.Endpoint().Lookup(ctx, id)
		if err != nil || slices.ContainsFunc(peer.Descriptor.Relays, atHost) {
			return ""
		}
		relays = peer.Descriptor.Relays
	}
	s.app.Say("%s has moved to %s", handle, relays[0])
	return id
}
