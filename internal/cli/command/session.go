package command

import (
	"cmp"
	"context"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
)

// nameLookupTimeout keeps a busy store from blocking output.
const nameLookupTimeout = time.Second

// opened is called for each session. Output uses the peer names of the latest one.
func (a *Invocation) opened(s *app.Session, relay string) {
	a.session.Store(s)
	a.traceOpened(s.Identity(), relay)
}

// peerName returns the petname or pinned handle of a peer. It returns "" if there
// is none or the lookup fails, and the output then shows the ID.
func (a *Invocation) peerName(aceID string) string {
	s := a.session.Load()
	if s == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), nameLookupTimeout)
	defer cancel()
	peer, _ := s.Mailbox().PeerNames(ctx, aceID)
	return cmp.Or(peer.Petname, peer.Handle)
}

// typedName returns the name by which the command line calls a peer, or "".
func (a *Invocation) typedName(aceID string) string {
	if s := a.session.Load(); s != nil {
		return s.TypedName(aceID)
	}
	return ""
}
