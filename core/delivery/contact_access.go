package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// This file collects the facts for [access.Decide] and enforces its decisions.

// Access is for ace's own front ends. It returns the decision for a text to or from a peer.
// Code: storage_failed.
func (n *Node) Access(tx *store.Tx, id string, stage access.Stage, now int64) (access.Decision, error) {
	peer, err := n.peers.Load(tx, id, now)
	if err != nil {
		return access.Decision{}, err
	}

	text := feature.Message{Peer: id, Type: profile.TextType}
	facts, _, err := n.accessFacts(tx, peer, stage, text, now)
	if err != nil {
		return access.Decision{}, err
	}

	// Only the advice depends on the last rejection, so accessFacts does not read it.
	if stage == access.Queue {
		facts.Rejected, err = tx.LastRejectedWith(id, string(fault.NotPermitted))
		if err != nil {
			return access.Decision{}, err
		}
	}
	return access.Decide(facts), nil
}

// accessFacts returns the facts for a decision about m, and the peer's permit if that is valid.
// Every message passes through here, so it reads the details of a contact only if the contact
// is incomplete or the message is an incoming one.
func (n *Node) accessFacts(
	tx *store.Tx, p peers.Peer, stage access.Stage, m feature.Message, now int64,
) (access.Facts, *admission.Permit, error) {
	facts := access.Facts{
		Stage:        stage,
		Peer:         p.ID,
		State:        p.State(),
		KeyEnded:     !n.id.State().Usable(now),
		Held:         access.PermitValid,
		Described:    p.Agent != nil,
		Usable:       p.Usable(now),
		PeerKeyEnded: p.Pin != nil && !p.Pin.Usable(now),
	}
	permit, err := n.peers.HeldPermit(tx, p, now)
	if err != nil {
		return facts, nil, err
	}

	incoming := stage == access.Expect
	admitted := facts.State == admission.Admitted
	connected := admitted && permit != nil && p.Agent != nil
	if incoming || !connected {
		if err := n.readContactFacts(tx, p, &facts, now); err != nil {
			return facts, nil, err
		}
	}
	if incoming {
		connected = admitted && facts.Issued == access.PermitValid
	}

	// A feature refuses only new messages, not the attempt of a queued one.
	if stage == access.Attempt && permit != nil {
		return facts, permit, nil
	}

	passage := feature.Passage{Message: m, Incoming: incoming, Connected: connected}
	obstacle, err := n.features.Obstacle(tx, passage, now)
	if err != nil {
		return facts, permit, err
	}
	facts.Feature = access.Obstacle(obstacle)
	return facts, permit, nil
}

// readContactFacts adds to f the stored details that explain an incomplete contact.
func (n *Node) readContactFacts(tx *store.Tx, p peers.Peer, f *access.Facts, now int64) error {
	held, err := n.permitStanding(tx, p.ID, store.PermitHeld, now)
	if err != nil {
		return err
	}
	issued, err := n.permitStanding(tx, p.ID, store.PermitIssued, now)
	if err != nil {
		return err
	}
	f.Held = held.condition(now)
	f.Issued = issued.condition(now)

	// The permit in a request is recorded as issued only when a relay accepts it.
	requestedAt := p.Contact.ExpiresAt - wire.OfflineWindowSeconds
	f.RequestUnsent = f.State == admission.Pending && issued.IssuedAt < requestedAt
	f.LogTooLong = len(n.id.State().Events()) > wire.MaxStrangerKELEvents

	_, f.Revoked, err = tx.Revocation(p.ID)
	if err != nil {
		return err
	}
	_, f.RequestWaiting, err = tx.Request(p.ID, now-wire.ContactRequestTTLSeconds)
	if err != nil {
		return err
	}

	reconnectUntil, err := tx.ReconnectUntil(p.ID)
	if err != nil {
		return err
	}
	f.Reconnect = n.reconnect
	f.GivenUp = reconnectUntil != 0 && reconnectUntil <= now

	return n.readCardFacts(tx, p.ID, f)
}

// readCardFacts adds to f which of the two sides accepts contact requests from strangers.
func (n *Node) readCardFacts(tx *store.Tx, peer string, f *access.Facts) error {
	if f.Stage == access.Expect {
		setting, err := n.settingForStrangers(tx)
		if err != nil {
			return err
		}
		f.Open = setting == admission.Open
	}

	stored, _, err := tx.Card(peer)
	if err != nil {
		return err
	}
	if len(stored.Raw) == 0 {
		return nil
	}

	card, err := descriptor.DecodeStoredCard(stored.Raw)
	if err != nil {
		return err
	}
	f.PeerOpen = card.Contact == admission.Open
	f.PeerClosed = !f.PeerOpen
	return nil
}

func (s PermitStanding) condition(now int64) access.Permit {
	if s.Valid {
		return access.PermitValid
	}
	return access.InvalidPermit(s.IssuedAt, s.ExpiresAt, now)
}

// isAwaited reports whether a feature lets a message wait for the peer's permit.
func (n *Node) isAwaited(ctx context.Context, m feature.Message, now int64) bool {
	decision, _, _, err := n.viewAccess(ctx, access.Queue, m, now)
	if err != nil {
		return false // the caller reports its own error
	}
	return decision.Feature.Waits
}

// ErrClockBehind means that an operation failed because an object in the store or at a
// relay is dated ahead of the local clock.
var ErrClockBehind = access.ErrClockBehind
