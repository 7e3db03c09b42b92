package delivery

import (
	"cmp"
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
	list := make([]feature.Pairing, len(stored))
	for i, p := range stored {
		list[i] = feature.Pairing{
			ID: p.ID, Link: p.Link, Joining: p.Joining, ForRoom: p.ForRoom, Room: p.Room, Places: p.Places,
			State: p.State, ExpiresAt: p.ExpiresAt, Peer: p.Peer, PeerName: p.PeerName, WasContact: p.WasContact,
			GuardedNames: p.GuardedNames,
		}
		if p.Unfinished() {
			list[i].PendingPetname = p.Petname
		}
	}
	return list, err
}

func (c featureContacts) FinishJoin(id string) error {
	list, err := decodePairings(c.tx.Pairings())
	for _, p := range list {
		if p.ID == id && p.awaitsReply() {
			p.State = PairingPaired
			return p.save(c.tx)
		}
	}
	return err
}

func (c featureContacts) CancelLinks(room string) (cancelled int, err error) {
	list, err := allPairings(c.tx, c.now)
	for _, p := range list {
		if err == nil && !p.Joining && p.Room == room && (p.State == PairingWaiting || p.State == PairingConfirming) {
			cancelled, err = cancelled+1, p.cancel(c.tx, c.now)
		}
	}
	return cancelled, err
}

func (c featureContacts) HoldsPermit(id string) (bool, error) {
	p, err := c.n.peers.Load(c.tx, id, c.now)
	if err != nil {
		return false, err
	}
	permit, err := c.n.peers.HeldPermit(c.tx, p, c.now)
	return permit != nil, err
}

func (c featureContacts) LackPermits() (peers []string, err error) {
	rows, err := c.tx.ContactsDueARefresh(c.n.peers.Delegation(), c.now)
	for _, row := range rows {
		if due, failed := c.tx.ContactDueAPermit(row.Peer, c.n.peers.Delegation()); due || failed != nil {
			peers, err = append(peers, row.Peer), cmp.Or(err, failed)
		}
	}
	return peers, err
}

func (c featureContacts) Admit(id string) error {
	row, _, err := c.tx.Contact(id, c.now)
	if err == nil && row.State == string(admission.Blocked) {
		err = fault.New(fault.NotPermitted, "%s is blocked", id)
	}
	if err == nil {
		_, _, err = c.n.admitInvitee(c.tx, id, c.now)
	}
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
	if err != nil || pin == nil {
		return cmp.Or[error](err, fault.New(fault.InvalidAuthorization, "%s has not been looked up", id))
	}
	permit, err := peers.DecodePermit(raw)
	if err == nil {
		err = permit.Verify(pin, id, c.n.id.ACEID(), c.now)
	}
	if err != nil {
		return fault.New(fault.InvalidAuthorization, "the permit of %s is invalid: %v", id, err)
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
	r, err := c.n.revocation(c.tx, id, c.now)
	if err != nil {
		return err
	}
	pending, err := c.tx.OutboxPending(math.MaxInt64)
	for _, e := range pending {
		if err == nil && e.Peer == id && !e.Control {
			e.State, e.SettledAt, e.Reason = store.Expired, c.now, ReasonRevoked
			err = c.tx.SaveOutbox(e)
		}
	}
	if err == nil {
		_, err = endContact(c.tx, id, audit.ContactRevoked, ReasonRevoked, c.now)
	}
	if err != nil {
		return err
	}
	r.Automatic = true
	return c.n.saveRevocation(c.tx, id, r, c.now)
}

func (c featureContacts) Sign(action string, payload []byte) (feature.Signature, error) {
	at := c.n.id.SigningTime(c.now)
	signature, err := c.n.id.Sign(action, at, payload)
	return feature.Signature{Signature: signature, At: at}, err
}

func (c featureContacts) Verify(signer, action string, payload []byte, s feature.Signature) ([]byte, error) {
	state, err := c.n.id.State(), error(nil)
	if signer != state.ACEID() {
		if state, err = c.n.peers.LoadPin(c.tx, signer, c.now); err != nil {
			return nil, err
		}
	}
	if len(s.KEL) > 0 {
		state, err = c.reconcile(state, s.KEL)
	}
	switch {
	case err != nil:
	case state == nil || state.ACEID() != signer || s.At > c.now+wire.TimestampWindowSeconds:
		return nil, fault.New(fault.InvalidSignature, "the signature of %s has no key event log, or is dated in the future", signer)
	default:
		err = state.VerifySignature(action, s.Signature, s.At, c.now, payload, fault.InvalidSignature)
	}
	if err != nil {
		return nil, fault.New(fault.InvalidSignature, "the signature of %s is invalid: %v", signer, err)
	}
	return state.Raw(), nil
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
