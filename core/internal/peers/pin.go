package peers

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// LoadPin returns a peer's pinned log, or nil. The pin is verified each time it is
// loaded (01#pinning). If the clock is behind the time when the pin was fetched, that
// time is used instead, so that a slow clock does not make the pin look corrupt. Code:
// storage_failed.
func (d *Directory) LoadPin(tx *store.Tx, id string, now int64) (*kel.State, error) {
	pin, ok, err := tx.Pin(id)
	if err != nil || !ok {
		return nil, err
	}

	log, err := d.logs.read(id, pin.KEL, parseJSON)
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "pin of %s", id)
	}
	state, err := d.verify.KELs.Verify(log, max(now, pin.FetchedAt))
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "pin of %s", id)
	}

	if state.ACEID() != id {
		return nil, fault.New(fault.StorageFailed, "pin of %s is the log of %s", id, state.ACEID())
	}
	return state, nil
}

func parseJSON(raw []byte) (wire.Value, error) { return wire.Parse(raw, wire.MaxJSONDepth) }

// Adopted is the result of adopting a verified PublishedAgent.
type Adopted struct {
	Agent   *descriptor.PublishedAgent
	Pin     *kel.State // the pin afterwards
	Outcome kel.Outcome
	Refused error // why the descriptor did not replace the cached one, or nil
}

// Adopt verifies a peer's PublishedAgent against its pin and updates the pin. tx must
// be exclusive, so that the pin cannot change between reading and writing it
// (01#pinning). 04#caching decides which descriptor is kept.
//
// Codes: those of 04#verification, and invalid_authorization if the agent names another
// identity.
func (d *Directory) Adopt(tx *store.Tx, id string, published wire.Value, now int64) (Adopted, error) {
	pin, err := d.LoadPin(tx, id, now)
	if err != nil {
		return Adopted{}, err
	}
	agent, err := d.VerifySource(id, published, pin, now)
	if err != nil {
		return Adopted{}, err
	}
	outcome, state, err := kel.Reconcile(pin, agent.State())
	if err != nil {
		return Adopted{}, err
	}

	adopted := Adopted{Agent: agent, Pin: state, Outcome: outcome}
	if err := d.noteAdopted(tx, id, pin, adopted, now); err != nil {
		return adopted, err
	}
	if err := tx.SetPin(id, store.Pin{KEL: state.Raw(), FetchedAt: now}); err != nil {
		return adopted, err
	}

	cached, err := storedAgent(tx, id)
	if err != nil {
		return adopted, err
	}
	adopted.Refused = descriptor.Replaces(cached, agent, state)
	if adopted.Refused != nil {
		return adopted, nil
	}

	if err := tx.SetDescriptor(id, agent.Raw()); err != nil {
		return adopted, err
	}
	if err := d.takeSealedPermit(tx, agent, state, now); err != nil {
		return adopted, err
	}

	if cached != nil && bytes.Equal(cached.Raw(), agent.Raw()) {
		return adopted, nil
	}
	news := NewDescriptor{
		Peer:  Peer{ID: id, Pin: state, Agent: agent},
		Moved: cached != nil && !slices.Equal(cached.Relays, agent.Relays),
	}
	return adopted, d.onNewDescriptor(tx, news, now)
}

// storedAgent returns a peer's stored descriptor, or nil.
func storedAgent(tx *store.Tx, id string) (*descriptor.PublishedAgent, error) {
	raw, err := tx.Descriptor(id)
	if err != nil || raw == nil {
		return nil, err
	}
	return descriptor.DecodeStored(raw)
}

// VerifySource verifies a PublishedAgent naming the given peer under a pin.
func (d *Directory) VerifySource(id string, published wire.Value, pin *kel.State, now int64) (*descriptor.PublishedAgent, error) {
	o := d.verify
	o.Pin = pin
	agent, err := descriptor.VerifyValue(published, now, o)
	if err != nil {
		return nil, err
	}

	if agent.ACEID != id {
		return nil, fault.New(fault.InvalidAuthorization, "descriptor names %s, not %s", agent.ACEID, id)
	}
	return agent, nil
}

// pinEvents maps the changes of a pin to audit events.
var pinEvents = map[kel.Outcome]audit.Event{
	kel.Adopted:   audit.PinAdopted,
	kel.Extended:  audit.PinExtended,
	kel.Recovered: audit.PinRecovered,
}

// noteAdopted logs how a PublishedAgent changed a peer's pin, and whether the change
// voids the permit held from that peer. A change also allows another refresh of the pin.
func (d *Directory) noteAdopted(tx *store.Tx, id string, before *kel.State, a Adopted, now int64) error {
	event, changed := pinEvents[a.Outcome]
	if !changed {
		return nil
	}
	if err := tx.AddAudit(store.Audit{At: now, Event: event, Peer: id, KELSeq: a.Pin.Seq()}); err != nil {
		return err
	}

	// 06#receive-pipeline step 3 limits refreshes because anyone can forge a greater seq. Only the
	// peer can advance its log, so a real change lifts the limit for the next one.
	if before != nil {
		if err := tx.SetPinRefreshed(id, 0); err != nil {
			return err
		}
	}

	held, err := d.HeldPermit(tx, Peer{ID: id, Pin: before}, now)
	if err != nil || held == nil {
		return err
	}
	stillValid := held.Verify(a.Pin, id, d.id.ACEID(), now) == nil
	if stillValid {
		return nil
	}
	return tx.AddAudit(store.Audit{At: now, Event: audit.PermitVoided, Peer: id, ExpiresAt: held.ExpiresAt})
}

// NoteConflict logs failure if it is a kel_conflict, and returns it. It uses a new
// transaction, because the one that failed was rolled back.
func (d *Directory) NoteConflict(ctx context.Context, id string, failure error, now int64) error {
	if !errors.Is(failure, fault.KELConflict) {
		return failure
	}

	err := d.store.Update(ctx, func(tx *store.Tx) error {
		return tx.AddAudit(store.Audit{At: now, Event: audit.PinConflict, Code: string(fault.KELConflict), Peer: id})
	})
	if err != nil {
		return errors.Join(failure, err)
	}
	return failure
}
