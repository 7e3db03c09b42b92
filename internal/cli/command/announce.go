package command

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/news"
)

// announceToOwner announces held messages while a session is open. A shell's completion
// does not, because it must not wait for the network.
func (a *Invocation) announceToOwner(s *app.Session) (stop func()) {
	if strings.Contains(a.Options.Command, "__complete") {
		return func() {}
	}
	return news.AnnounceToOwner(s)
}
