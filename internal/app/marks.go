package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/token"
)

// HasAutomaticReader reports whether an agent or a handler reads this identity's mail. Only
// then does the handled mark mean anything to a person. It reports true if that is unknown.
func (s *Session) HasAutomaticReader(ctx context.Context) bool {
	id := s.Identity()
	if _, held, err := ownerfile.Held(id.StorePath() + HandlersLock); held || err != nil {
		return true
	}
	if tokens, err := token.In(id.Store.Dir()).List(); len(tokens) > 0 || err != nil {
		return true
	}
	if agents, err := s.Agents().List(ctx); len(agents) > 0 || err != nil {
		return true
	}
	var attempts []core.Handling
	err := s.Use(func(e *core.Endpoint) (err error) {
		attempts, err = e.Handlings(ctx)
		return err
	})
	return len(attempts) > 0 || err != nil
}
