package peers

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// ParseFilter parses a filter such as "from:bob type:rfq is:unread before:2d" and
// resolves its names. It does not use the network.
func (s *Service) ParseFilter(ctx context.Context, text string) (f mailbox.Filter, warnings []string, err error) {
	if f, warnings, err = mailbox.ParseFilter(text, time.Unix(s.Now(), 0)); err != nil {
		return f, nil, &apperr.StatusError{Status: apperr.ExitUsage, Err: err}
	}

	if f.Received && f.Peer != "" {
		if f, err = s.selectOwnPosts(ctx, f); err != nil {
			return f, nil, err
		}
	}

	f, more, err := s.ResolveFilter(ctx, f)
	return f, append(warnings, more...), err
}

// selectOwnPosts turns a filter whose typed sender is this identity's name in a room into one for
// its posts there. The name may lack its room if it means nothing else.
func (s *Service) selectOwnPosts(ctx context.Context, f mailbox.Filter) (mailbox.Filter, error) {
	roomName, name := cutMember(f.Peer)
	peer, unknown := s.resolveOffline(ctx, f.Peer)
	isOwnMember := roomName != "" && peer == s.ACEID()
	if !isOwnMember && !errors.Is(unknown, fault.UnknownPeer) {
		return f, nil
	}

	list, err := s.Rooms().List(ctx)
	if err != nil {
		return f, err
	}

	var address string
	var meant []string
	for _, in := range list {
		own, known := in.Member(s.ACEID())
		if known && own.Name == name && (roomName == "" || roomName == in.Name) {
			address = room.Address(in.ID)
			meant = append(meant, in.Name+"/"+name)
		}
	}
	if len(meant) > 1 {
		return f, apperr.Suggest(unknown, f.Peer, meant)
	}

	if address != "" {
		f.Peer = address
		f.Received = false
		f.Sent = true
	}
	return f, nil
}

// ResolveFilter replaces the typed peer, type and thread of f with their full forms.
// An unknown type is only a warning, because messages outlive their profile.
func (s *Service) ResolveFilter(ctx context.Context, f mailbox.Filter) (_ mailbox.Filter, warnings []string, err error) {
	typed := f.Peer
	if f.Agent = s.OwnAgent(ctx, f.Peer); f.Agent != "" {
		f.Peer = s.ACEID()
	} else if f.Peer, err = s.resolveOffline(ctx, f.Peer); err != nil {
		return f, nil, err
	}
	s.NoteTypedName(f.Peer, typed)

	if f.Thread, err = s.Mailbox().ResolveThreadLabel(ctx, f.Thread); err != nil || f.Type == "" {
		return f, nil, err
	}
	known, err := s.Identity().Settings.Vocabulary()
	if err != nil {
		return f, nil, err
	}
	var types []string
	for _, manifest := range known {
		for _, m := range manifest.Messages {
			if manifest.ID != profile.CoreID {
				types = append(types, m.Type)
			}
		}
	}
	if f.Type, err = userinput.TypeName("type", f.Type, types); err != nil {
		warnings = append(warnings, apperr.NewReport(err, "").Message)
	}
	return f, warnings, nil
}

// OwnAgent returns NAME if typed is +NAME and names no contact, and otherwise "".
func (s *Service) OwnAgent(ctx context.Context, typed string) string {
	peer, name, addressed := s.CutAgent(ctx, typed)
	if name, err := agents.ParseName(name); addressed && peer == "" && err == nil {
		return name
	}
	return ""
}

// ResolveSource is [Service.Resolve] for a filter, where a room can stand for a peer.
func (s *Service) ResolveSource(ctx context.Context, typed string) (string, error) {
	if address, err := s.storedRoom(ctx, typed); address != "" || err != nil {
		return address, err
	}

	id, err := s.Resolve(ctx, typed)
	s.NoteTypedName(id, typed)
	return id, s.SuggestRoom(ctx, err, typed)
}

// storedRoom returns the address of the room with a name or an address, or "". A contact
// with the same petname takes precedence.
func (s *Service) storedRoom(ctx context.Context, typed string) (string, error) {
	r, found, err := s.Rooms().Find(ctx, strings.TrimPrefix(userinput.Trim(typed), room.Address("")))
	if err != nil || !found || s.IsPetname(ctx, typed) {
		return "", err
	}
	if strings.Contains(typed, "/") {
		return room.Address(r.ID), nil
	}
	return s.RoomAddress(ctx, typed)
}

// resolveOffline is like ResolveSource, but takes a handle only from an earlier lookup.
// Such a handle may lack its host, unless that makes it ambiguous.
func (s *Service) resolveOffline(ctx context.Context, typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	if address, err := s.storedRoom(ctx, typed); address != "" || err != nil {
		return address, err
	}
	id, unknown := s.resolveKnown(ctx, userinput.Peer(typed))
	if unknown == nil || isUndecidedName(unknown) || s.NamesContact(ctx, typed) { // a handle must not settle a conflict
		return id, unknown
	}
	switch peers, err := s.Mailbox().PeersWithShortHandle(ctx, typed); {
	case err != nil:
		return "", err
	case len(peers) == 0:
		return "", s.SuggestRoom(ctx, unknown, typed)
	case len(peers) > 1:
		ambiguous := apperr.Usagef("%.80q names %d peers", typed, len(peers))
		return "", apperr.SetHint(ambiguous, "give the whole handle, such as %s or %s", peers[0].Handle, peers[1].Handle)
	default:
		return peers[0].ID, s.refuseRival(ctx, typed, peers[0].ID)
	}
}

func (s *Service) resolveKnown(ctx context.Context, typed string) (string, error) {
	if !strings.Contains(typed, "@") {
		return s.resolveName(ctx, typed)
	}
	id, err := s.Mailbox().PeerWithHandle(ctx, typed)
	if id == "" && err == nil {
		unknown := fault.New(fault.UnknownPeer, "the handle %.80q has not been looked up yet", typed)
		err = apperr.SetHint(unknown, "run ace lookup with it once, or use the peer's name from ace contact list")
		return "", s.suggestPeer(ctx, err, typed)
	}
	return id, err
}
