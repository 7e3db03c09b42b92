package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/safety"
)

// OwnProfile is the identity's status with the safety words that its peers see.
type OwnProfile struct {
	core.Status
	SafetyWords []string
}

// OwnProfile reads the store and does not ask the relay.
func (s *Session) OwnProfile(ctx context.Context) (OwnProfile, error) {
	status, err := s.Status(ctx, core.StatusOptions{Offline: true})
	log := s.Keys().Identity.State()
	return OwnProfile{status, safety.Of(log.ACEID(), log.LastHash()).Words}, err
}
