package peers

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/names"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// meanings returns everything that a typed word names. A list counts only in its own case.
func (s *Service) meanings(ctx context.Context, typed string) (all []names.Meaning, err error) {
	scope := names.Scope{Self: s.ACEID(), IsList: func(name string) bool {
		_, isList := s.app.Config().Lists[name]
		return isList
	}}
	err = s.Endpoint().FeatureHost().View(ctx, func(tx *feature.Tx) error {
		all, err = scope.Meanings(tx, userinput.Trim(typed))
		return err
	})
	return all, err
}

// refuseRival fails if a word that has resolved to a peer could also mean another peer.
func (s *Service) refuseRival(ctx context.Context, typed, peer string) error {
	if wire.IsACEID(typed) || strings.Contains(typed, "@") || s.IsPetname(ctx, typed) {
		return nil
	}
	meanings, err := s.meanings(ctx, typed)
	meanings = slices.DeleteFunc(meanings, func(m names.Meaning) bool {
		return m.Kind == names.List || m.Kind == names.Room || m.Kind == names.RoomID // a peer is asked for
	})
	rival, found := names.Rival(meanings, peer)
	if !found {
		return err
	}
	ambiguous := apperr.Usagef("%.80q could mean two peers", typed)
	if rival.Target == "" {
		return apperr.SetHint(undecidedName{ambiguous}, "it is also the name of a link that nobody has used yet; for the other peer, give %s", peer)
	}
	return apperr.SetHint(ambiguous, "it is also the name of %s; give %s for that one, or %s for the other", rival.Kind, rival.Target, peer)
}

// NamesContact reports whether text is a petname in any case, or the start of a contact's ID.
// It asks no relay.
func (s *Service) NamesContact(ctx context.Context, text string) bool {
	meanings, _ := s.meanings(ctx, text) // the caller's next step reports a broken store
	return slices.ContainsFunc(meanings, func(m names.Meaning) bool { return m.Kind == names.Petname || m.Kind == names.IDPrefix })
}
