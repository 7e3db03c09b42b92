package peers

import (
	"context"
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// suggestPeer adds the members and contacts that an unknown word may mean to its error.
func (s *Service) suggestPeer(ctx context.Context, err error, typed string) error {
	if !errors.Is(err, fault.UnknownPeer) {
		return err
	}

	meant := s.membersLike(ctx, typed, strings.EqualFold)
	if len(meant) == 0 {
		contacts, _ := s.contactsNamed(ctx, strings.TrimPrefix(typed, "@"), spelling.IsTypo) // they only improve a hint
		for _, c := range contacts {
			meant = append(meant, c.Name)
		}
	}
	if len(meant) == 0 {
		meant = s.membersLike(ctx, typed, spelling.IsTypo)
	}
	return apperr.Suggest(err, typed, meant)
}

// SuggestRoom adds the rooms that an unknown word may mean to its error.
func (s *Service) SuggestRoom(ctx context.Context, err error, typed string) error {
	if !errors.Is(err, fault.UnknownPeer) || isUndecidedName(err) {
		return err
	}

	_, meant := apperr.Suggestions(err)
	list, _ := s.Rooms().List(ctx) // they only improve a hint
	for _, in := range list {
		if spelling.IsTypo(userinput.Trim(typed), in.Name) {
			meant = append(meant, in.Name)
		}
	}
	return apperr.Suggest(err, typed, meant)
}

// membersLike returns names such as team/bob for the other members of this identity's rooms who
// match bob, @bob or team/bob.
func (s *Service) membersLike(ctx context.Context, typed string, matches func(word, name string) bool) (found []string) {
	roomName, name := cutMember(typed)
	list, _ := s.Rooms().List(ctx) // they only improve a hint
	for _, in := range list {
		inOtherRoom := roomName != "" && !matches(roomName, in.Name)
		if inOtherRoom || in.State != room.Joined {
			continue
		}

		for _, m := range in.Present() {
			if m.ACEID != s.ACEID() && matches(name, m.Name) {
				found = append(found, in.Name+"/"+m.Name)
			}
		}
	}
	return found
}

// cutMember splits a typed team/bob, bob or @bob, and spells the parts as a roster does.
func cutMember(typed string) (roomName, name string) {
	name = strings.TrimPrefix(roster.Fold(userinput.Trim(typed)), "@")
	if before, after, qualified := strings.Cut(name, "/"); qualified {
		roomName = before
		name = after
	}
	return roomName, strings.Join(strings.Fields(name), "-")
}

// sayOwnRelay says that a word was taken as the handle of a peer at the own relay. It warns if
// another member of a room has that name.
func (s *Service) sayOwnRelay(ctx context.Context, typed, peer string) {
	s.app.Say("%s is %s, at your own relay", termtext.Line(typed), s.atOwnRelay(typed))

	for _, name := range s.membersLike(ctx, typed, strings.EqualFold) {
		if member, err := s.resolveTyped(ctx, name); err == nil && member != peer {
			s.app.Warn("%s is not the member of your room; for that member, write %s", termtext.Line(typed), termtext.Line(name))
		}
	}
}
