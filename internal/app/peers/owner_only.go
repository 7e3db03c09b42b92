package peers

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// LeaveLinkToOwner returns an error if an agent is acting and the peer has used a
// link that awaits the owner's decision. Call it before any step that admits, rejects or
// blocks a peer. It also reports an agent's step for a contact that the owner has ended to
// [app.Options.OnEndedContact].
func (s *Service) LeaveLinkToOwner(ctx context.Context, peer string) error {
	refusal := s.LeaveToOwner(app.DecideLink)
	if !errors.Is(refusal, fault.NotPermitted) {
		return refusal
	}
	if report := s.app.Options.OnEndedContact; report != nil {
		if d, err := s.Endpoint().Access(ctx, peer, access.Queue); err == nil && d.EndedByOwner() { // the step reports a broken store
			report()
		}
	}
	links, err := heldLinks(ctx, s.Endpoint(), peer)
	if err != nil || len(links) == 0 {
		return err
	}
	return apperr.SetHint(fmt.Errorf("%s has used a link about which only the owner decides: %w", peer, refusal),
		"ask the owner to run ace contact accept or ace contact reject for this peer")
}
