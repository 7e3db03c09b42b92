package delivery

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/store"
)

// Route returns the relays of a peer's cached descriptor as one string, or "" if none
// is cached. Peers with the same route are affected by the same relay failures.
func (n *Node) Route(ctx context.Context, aceID string) (route string, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		raw, err := tx.Descriptor(aceID)
		if err != nil || raw == nil {
			return err
		}
		agent, err := n.agents.read(aceID, raw, descriptor.DecodeStored)
		if err == nil {
			route = strings.Join(agent.Relays, " ")
		}
		return err
	})
	return route, err
}

// Batches reports whether a relay of a [Node.Route] is known to accept batches.
func (n *Node) Batches(route string) bool {
	return n.router.Capacity(strings.Fields(route)).Entries > 0
}
