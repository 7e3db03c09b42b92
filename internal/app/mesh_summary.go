package app

import (
	"context"
	"os"

	"github.com/ace-toolkit/ace/internal/meshctl"
	"github.com/ace-toolkit/ace/internal/view"
)

// MeshSummary returns the mesh's part of ace status, or nil if the identity uses
// neither the mesh nor custody. The warnings are for that command too.
func (s *Session) MeshSummary(ctx context.Context) (summary *view.MeshSummary, warnings []string) {
	state, err := s.Custody().State(ctx)
	for _, problem := range []error{err, state.Config.Check()} {
		if problem != nil {
			warnings = append(warnings, "mesh: "+problem.Error())
		}
	}
	if state.Node == nil && !state.Config.On() && state.Usage.Entries == 0 {
		return nil, warnings
	}
	summary = &view.MeshSummary{Running: state.Node != nil, Custody: state.Config.Custody.Enabled, InCustody: state.Usage.Entries}
	if summary.Running {
		summary.Neighbours = len(state.Node.Peers.Peers)
	}
	return summary, warnings
}

// UsesMesh reports whether an identity has the mesh configured or has started a node. Such
// an identity can send and receive without a relay.
func (a *App) UsesMesh(id *Identity) bool {
	_, err := os.Lstat(id.MeshLockPath()) // it outlasts the node
	return err == nil || a.Config().MeshOf(id.Name).On()
}

// MeshOnly reports whether the identity uses the mesh and has no relay.
func (s *Session) MeshOnly() bool { return s.Relay() == "" && s.app.UsesMesh(s.Identity()) }

// neighbours returns the ACE IDs that have a link to the identity's node.
func (s *Session) neighbours(ctx context.Context) (ids []string) {
	r, _ := meshctl.Call(ctx, s.Identity().Store.Dir(), meshctl.Request{Op: meshctl.Status}) // without a node there are none
	for _, p := range r.State.Peers.Peers {
		ids = append(ids, p.Peer)
	}
	return ids
}
