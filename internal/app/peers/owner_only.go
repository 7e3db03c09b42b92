package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// LeaveLinkToOwner returns an error if an agent is acting and the peer has used a link that
// awaits the owner's decision. Call it before any step that admits, rejects or blocks a peer.
func (s *Service) LeaveLinkToOwner(ctx context.Context, peer string) error {
	if sender, err := s.Sender(); err != nil || sender != policy.Agent {
		return err
	}
	links, err := heldLinks(ctx, s.Endpoint(), peer)
	if err != nil || len(links) == 0 {
		return err
	}
	return apperr.Hintf(fault.New(fault.NotPermitted, "%s has used a link about which only the owner decides", peer),
		"ask the owner to run ace contact accept or ace contact reject for this peer")
}
