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

// workAhead decodes the entries, and verifies and decrypts the packets of pinned senders.
// It ignores errors, because the pipeline repeats each step that has failed here.
func (c *chunk) workAhead(tx *store.Tx, entries []fetched, now int64) {
	var work []*ahead
	for _, entry := range entries {
		if entry.ahead.started {
			continue
		}
		entry.ahead.entry = entry.Entry
		entry.ahead.started = true
		work = append(work, entry.ahead)
	}
	onAllCores(c.n, work, func(a *ahead) { a.packet, _ = packet.DecodeValue(a.entry.Packet) })

	c.cache.at(now)
	for _, a := range work {
		a.pin = c.senderPin(tx, a.packet, now)
		a.now = now
	}
	work = slices.DeleteFunc(work, func(a *ahead) bool { return a.pin == nil })
	onAllCores(c.n, work, func(a *ahead) {
		if a.packet.VerifySignature(a.pin, now) != nil {
			a.pin = nil
		}
	})

	byPrekey := map[string][]*ahead{}
	for _, a := range work {
		if a.pin != nil {
			byPrekey[a.packet.Prekey] = append(byPrekey[a.packet.Prekey], a)
		}
	}
	for prekeyID, group := range byPrekey {
		if len(group) > 1 {
			c.openAhead(tx, prekeyID, group, now)
		}
	}
}

// senderPin returns the log against which step 4 would verify a packet, or nil if the packet
// would not reach that step.
func (c *chunk) senderPin(tx *store.Tx, p *packet.Packet, now int64) *kel.State {
	if p == nil || p.To != c.n.id.ACEID() {
		return nil
	}

	in := &incoming{n: c.n, now: now, cache: c.cache, packet: p}
	sender, err := in.loadPeer(tx)
	if err != nil {
		return nil
	}

	treatment := admission.Receive(sender.State())
	if treatment == admission.Drop || treatment == admission.Candidate {
		return nil
	}
	return sender.Pin
}

// openAhead decrypts a group of packets that are encrypted to the same prekey.
func (c *chunk) openAhead(tx *store.Tx, prekeyID string, group []*ahead, now int64) {
	stored, found, err := tx.Prekey(prekeyID)
	if err != nil || !found {
		return
	}

	_ = tx.UsePrekey(prekeyID, func(key *suite.DecapsulationKey) error {
		onAllCores(c.n, group, func(a *ahead) {
			if peers.MayOpen(stored, a.packet.From, now) {
				a.plaintext, _ = a.packet.Open(key)
			}
		})
		return nil
	})
}
