package delivery

import (
	"math"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// featureContacts implements [feature.Contacts].
type featureContacts struct {
	n   *Node
	tx  *store.Tx
	now int64
}

func (n *Node) contactsForFeature(tx *store.Tx, now int64) feature.Contacts {
	return featureContacts{n, tx, now}
}

func (c featureContacts) Pairings() ([]feature.Pairing, error) {
	stored, err := allPairings(c.tx, c.now)
	if err != nil {
		return nil, err
	}

	list := make([]feature.Pairing, len(stored))
	for i, p := range stored {
		list[i] = feature.Pairing{
			ID:           p.ID,
			Link:         p.Link,
			Joining:      p.Joining,
			ForRoom:      p.ForRoom,
			Room:         p.Room,
			Places:       p.Places,
			State:        p.State,
			ExpiresAt:    p.ExpiresAt,
			Peer:         p.Peer,
			PeerName:     p.PeerName,
			OwnName:      p.OwnName,
			WasContact:   p.WasContact,
			GuardedNames: p.GuardedNames,
		}
		if p.Unfinished() {
			list[i].PendingPetname = p.Petname
		}
	}
	return list, nil
}

func (c featureContacts) FinishJoin(id string) error {
	list, err := decodePairings(c.tx.Pairings())
	if err != nil {
		return err
	}

	for _, p := range list {
		if p.ID == id && p.awaitsReply() {
			p.State = PairingPaired
			return p.save(c.tx)
		}
	}
	return nil
}

func (c featureContacts) CancelLinks(room string) (cancelled int, err error) {
	list, err := allPairings(c.tx, c.now)
	if err != nil {
		return 0, err
	}

	for _, p := range list {
		invitesToRoom := !p.Joining && p.Room == room
		isOpen := p.State == PairingWaiting || p.State == PairingConfirming
		if !invitesToRoom || !isOpen {
			continue
		}

		if err := p.cancel(c.tx, c.now); err != nil {
			return cancelled, err
		}
		cancelled++
	}
	return cancelled, nil
}

func (c featureContacts) HoldsPermit(id string) (bool, error) {
	p, err := c.n.peers.Load(c.tx, id, c.now)
	if err != nil {
		return false, err
	}
	permit, err := c.n.peers.HeldPermit(c.tx, p, c.now)
	return permit != nil, err
}

func (c featureContacts) LackPermits() ([]string, error) {
	delegation := c.n.peers.Delegation()
	rows, err := c.tx.ContactsDueARefresh(delegation, c.now)
	if err != nil {
		return nil, err
	}

	var ids []string
	for _, row := range rows {
		due, err := c.tx.ContactDueAPermit(row.Peer, delegation)
		if err != nil {
			return nil, err
		}
		if due {
			ids = append(ids, row.Peer)
		}
	}
	return ids, nil
}

func (c featureContacts) Admit(id string) error {
	row, _, err := c.tx.Contact(id, c.now)
	if err != nil {
		return err
	}
	if row.State == string(admission.Blocked) {
		return fault.New(fault.NotPermitted, "%s is blocked", id)
	}

	_, _, err = c.n.admitInvitee(c.tx, id, c.now)
	return err
}

func (c featureContacts) IssuePermit(id string) ([]byte, error) {
	permit, err := c.n.peers.IssuePermit(id, c.now)
	if err != nil {
		return nil, err
	}
	return permit.Raw(), c.n.peers.RecordIssued(c.tx, id, permit, c.now)
}

func (c featureContacts) HoldPermit(id string, raw []byte) error {
	pin, err := c.n.peers.LoadPin(c.tx, id, c.now)
	if err != nil {
		return err
	}
	if pin == nil {
		return fault.New(fault.InvalidAuthorization, "%s has not been looked up", id)
	}

	invalid := func(cause error) error {
		return fault.New(fault.InvalidAuthorization, "the permit of %s is invalid: %v", id, cause)
	}
	permit, err := peers.DecodePermit(raw)
	if err != nil {
		return invalid(err)
	}
	if err := permit.Verify(pin, id, c.n.id.ACEID(), c.now); err != nil {
		return invalid(err)
	}

	return c.n.peers.HoldPermit(c.tx, id, pin, permit, c.now)
}

func (c featureContacts) CheckNaming(change func() error) error {
	return c.n.checkNaming(c.tx, c.n.guardedNames(), change)
}

func (c featureContacts) CheckNamingFor(join feature.Pairing, change func() error) error {
	return c.n.checkNaming(c.tx, join.GuardedNames, change)
}

func (c featureContacts) End(id string) error {
	revocation, err := c.n.revocation(c.tx, id, c.now)
	if err != nil {
		return err
	}
	revocation.Automatic = true

	if err := c.expireMessagesTo(id); err != nil {
		return err
	}
	if _, err := endContact(c.tx, id, audit.ContactRevoked, ReasonRevoked, c.now); err != nil {
		return err
	}
	return c.n.saveRevocation(c.tx, id, revocation, c.now)
}

// expireMessagesTo expires the pending messages to a peer, except for control messages.
func (c featureContacts) expireMessagesTo(id string) error {
	pending, err := c.tx.OutboxPending(math.MaxInt64)
	if err != nil {
		return err
	}

	for _, entry := range pending {
		if entry.Peer != id || entry.Control {
			continue
		}

		entry.State = store.Expired
		entry.SettledAt = c.now
		entry.Reason = ReasonRevoked
		if err := c.tx.SaveOutbox(entry); err != nil {
			return err
		}
	}
	return nil
}

func (c featureContacts) Sign(action string, payload []byte) (feature.Signature, error) {
	at := c.n.id.SigningTime(c.now)
	signature, err := c.n.id.Sign(action, at, payload)
	return feature.Signature{Signature: signature, At: at}, err
}

func (c featureContacts) Verify(signer, action string, payload []byte, s feature.Signature) ([]byte, error) {
	state, err := c.knownLog(signer)
	if err != nil {
		return nil, err
	}

	invalid := func(cause error) error {
		return fault.New(fault.InvalidSignature, "the signature of %s is invalid: %v", signer, cause)
	}
	if len(s.KEL) > 0 {
		state, err = c.reconcile(state, s.KEL)
		if err != nil {
			return nil, invalid(err)
		}
	}

	hasLog := state != nil && state.ACEID() == signer
	inFuture := s.At > c.now+wire.TimestampWindowSeconds
	if !hasLog || inFuture {
		return nil, fault.New(fault.InvalidSignature,
			"the signature of %s has no key event log, or is dated in the future", signer)
	}

	if err := state.VerifySignature(action, s.Signature, s.At, c.now, payload, fault.InvalidSignature); err != nil {
		return nil, invalid(err)
	}
	return state.Raw(), nil
}

// knownLog returns this identity's own log or a peer's pin. It returns nil for an unknown peer.
func (c featureContacts) knownLog(id string) (*kel.State, error) {
	if own := c.n.id.State(); own.ACEID() == id {
		return own, nil
	}
	return c.n.peers.LoadPin(c.tx, id, c.now)
}

// reconcile returns the state that a log and a pin give together (01#pinning). pin may be nil.
func (c featureContacts) reconcile(pin *kel.State, raw []byte) (*kel.State, error) {
	log, err := wire.Parse(raw, wire.MaxJSONDepth)
	if err != nil {
		return nil, err
	}
	candidate, err := c.n.verify.KELs.Verify(log, c.now)
	if err != nil {
		return nil, err
	}
	_, state, err := kel.Reconcile(pin, candidate)
	return state, err
}
