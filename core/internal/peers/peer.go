package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
)

// Peer is the stored state of one peer.
type Peer struct {
	ID      string
	Contact store.Contact // zero for a stranger
	Pin     *kel.State    // nil without a pin
	Agent   *descriptor.PublishedAgent
}

// State returns the peer's admission state.
func (p Peer) State() admission.State { return admission.State(p.Contact.State) }

// Usable reports whether packets may be encrypted to the cached descriptor at now. The
// peer's identity must be usable too (04#caching, 01#verifier-rules).
func (p Peer) Usable(now int64) bool {
	return p.Agent != nil && p.Agent.Usable(now, p.Pin) && p.Pin.Usable(now)
}

func (p Peer) hasSeveralRelays() bool { return p.Agent != nil && len(p.Agent.Relays) > 1 }

// Load reads a peer from the store. An unknown peer is a stranger without a pin or descriptor.
func (d *Directory) Load(tx *store.Tx, id string, now int64) (p Peer, err error) {
	p.ID = id
	p.Contact, _, err = tx.Contact(id, now)
	if err != nil {
		return p, err
	}

	p.Pin, err = d.LoadPin(tx, id, now)
	if err != nil {
		return p, err
	}

	raw, err := tx.Descriptor(id)
	if err != nil || raw == nil {
		return p, err
	}
	p.Agent, err = d.DecodeAgent(id, raw)
	return p, err
}

// View is [Directory.Load] in a transaction of its own.
func (d *Directory) View(ctx context.Context, id string, now int64) (p Peer, err error) {
	err = d.store.View(ctx, func(tx *store.Tx) error {
		p, err = d.Load(tx, id, now)
		return err
	})
	return p, err
}

// FirstRelay returns the relay to which messages for the peer go first, or "".
func (p Peer) FirstRelay() string {
	if p.Agent == nil || len(p.Agent.Relays) == 0 {
		return ""
	}
	return p.Agent.Relays[0]
}

// DecodeAgent decodes a peer's stored descriptor. The result is cached, so the caller must not
// modify it.
func (d *Directory) DecodeAgent(id string, raw []byte) (*descriptor.PublishedAgent, error) {
	return d.agents.read(id, raw, descriptor.DecodeStored)
}
