package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
)

// Block is [core.Endpoint.Block], and also erases the packets that the peer has left in
// custody. A failure to erase them is a warning, because the block is in force.
func (s *Service) Block(ctx context.Context, peer string) (core.BlockDecision, error) {
	decision, failure := s.Endpoint().Block(ctx, peer)
	if decision.ACEID == "" || !s.Identity().Mesh().HasCustodyStore() {
		return decision, failure
	}
	// An unresponsive relay may have used up the caller's time.
	erased, err := s.custody.Erase(context.WithoutCancel(ctx), custody.Selection{Depositor: decision.ACEID})
	switch {
	case err != nil:
		s.app.Warn("could not erase the peer's messages in custody: %v; to try again, run ace custody erase --depositor %s", err, decision.ACEID)
	case erased.Entries > 0:
		s.app.Say("erased %s that the peer had left in custody", view.Count(erased.Entries, "packet"))
	}
	return decision, failure
}

// DepositsOf counts the packets that [Service.Block] would erase. It returns 0 if the
// custody store cannot be read.
func (s *Service) DepositsOf(ctx context.Context, peer string) int {
	records, _ := s.custody.List(ctx, custody.Selection{Depositor: peer})
	return len(records)
}
