package app

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature"
)

// features lists what is attached to each endpoint of a session.
func (s *Session) features() []func(*core.Endpoint) feature.Hooks {
	return []func(*core.Endpoint) feature.Hooks{}
}
