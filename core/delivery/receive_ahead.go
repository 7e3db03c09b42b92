package delivery

import (
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

// ahead holds the successful results of steps 1, 4 and 6 of 06#receive-pipeline for an
// entry, computed on all cores before its turn. The pipeline still makes every decision in
// order. It uses a result only if the inputs are unchanged, and repeats a step that failed.
type ahead struct {
	entry     Entry
	started   bool
	packet    *packet.Packet
	pin       *kel.State // the signature is valid under this log
	now       int64      // at this time
	plaintext []byte
}

// verified reports whether the packet's signature is known to be valid.
func (a *ahead) verified(state *kel.State, now int64) bool {
	return a.pin != nil && a.pin.LastHash() == state.LastHash() && a.now == now
}

// workAhead fills in the entries' results for the packets of pinned senders. It ignores
// errors, which the pipeline meets again.
func (c *chunk) workAhead(tx *store.Tx, entries []fetched, now int64) {
	var list []*ahead
	for _, e := range entries {
		if !e.ahead.started {
			e.ahead.entry, e.ahead.started = e.Entry, true
			list = append(list, e.ahead)
		}
	}
	onAllCores(c.n, list, func(a *ahead) { a.packet, _ = packet.DecodeValue(a.entry.Packet) })
	c.cache.at(now)
	list = slices.DeleteFunc(list, func(a *ahead) bool {
		if a.packet == nil || a.packet.To != c.n.id.ACEID() {
			return true
		}
		sender, err := (&incoming{n: c.n, now: now, cache: c.cache, packet: a.packet}).loadPeer(tx)
		if how := admission.Receive(sender.State()); err == nil && how != admission.Drop && how != admission.Candidate {
			a.pin, a.now = sender.Pin, now
		}
		return a.pin == nil
	})
	onAllCores(c.n, list, func(a *ahead) {
		if a.packet.VerifySignature(a.pin, now) != nil {
			a.pin = nil
		}
	})
	byPrekey := map[string][]*ahead{}
	for _, a := range list {
		if a.pin != nil {
			byPrekey[a.packet.Prekey] = append(byPrekey[a.packet.Prekey], a)
		}
	}
	for id, list := range byPrekey {
		if len(list) > 1 {
			c.openAhead(tx, id, list, now)
		}
	}
}

func (c *chunk) openAhead(tx *store.Tx, prekeyID string, list []*ahead, now int64) {
	k, ok, err := tx.Prekey(prekeyID)
	if err != nil || !ok {
		return
	}
	_ = tx.UsePrekey(prekeyID, func(key *suite.DecapsulationKey) error {
		onAllCores(c.n, list, func(a *ahead) {
			if peers.MayOpen(k, a.packet.From, now) {
				a.plaintext, _ = a.packet.Open(key)
			}
		})
		return nil
	})
}
