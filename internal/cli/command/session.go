package command

import (
	"cmp"
	"context"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
)

// nameLookupTimeout keeps a busy store from blocking output.
const nameLookupTimeout = time.Second

// OpenLocal is [app.App.OpenLocal]. Output then uses the session's peer names.
func (a *Invocation) OpenLocal(ctx context.Context) (*app.Session, error) {
	return a.useNames(a.App.OpenLocal(ctx))
}

// OpenOnline is [app.App.OpenOnline]. Output then uses the session's peer names.
func (a *Invocation) OpenOnline(ctx context.Context) (*app.Session, error) {
	return a.useNames(a.App.OpenOnline(ctx))
}

// OpenUnattended is [app.App.OpenUnattended]. Output then uses the session's peer
// names.
func (a *Invocation) OpenUnattended(ctx context.Context) (*app.Session, error) {
	return a.useNames(a.App.OpenUnattended(ctx))
}

func (a *Invocation) useNames(s *app.Session, err error) (*app.Session, error) {
	if err == nil {
		a.session.Store(s)
	}
	return s, err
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
	peer, _ := s.PeerNames(ctx, aceID)
	return cmp.Or(peer.Petname, peer.Handle)
}
