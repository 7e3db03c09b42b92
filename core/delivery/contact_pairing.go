package delivery

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// The states of a [Pairing]. A link that this identity made goes from waiting through
// confirming, if the owner must decide, and answering to paired. A join goes from
// waiting to paired. The other states are failures.
const (
	PairingWaiting    = "waiting"
	PairingConfirming = "confirming" // the holder's request awaits the owner's decision
	PairingAnswering  = "answering"  // the holder is admitted, but no relay has accepted the reply
	PairingPaired     = "paired"
	PairingExpired    = "expired"
	PairingCancelled  = "cancelled"
	PairingDeclined   = "declined"
	PairingUsed       = "used"   // somebody else joined first
	PairingClosed     = "closed" // the inviter expects no request, so the link is used or cancelled
)

// DefaultLinkLifetime is how many seconds a link lasts unless the owner chooses an expiry.
const DefaultLinkLifetime = 7 * 86400

const (
	// maxOpenLinks limits the links that have been neither used nor cancelled.
	maxOpenLinks = 100
	// pairingIDLength is the number of hex digits in the ID of a pairing.
	pairingIDLength = 12
	// pairingRetention is how many seconds a pairing is kept after its link has expired.
	pairingRetention = wire.MaxPermitLifetime
)

// Pairing is a link that this identity has made, or one with which it is joining.
type Pairing struct {
	ID        string // derived from the secret, so both sides have the same
	Joining   bool
	State     string
	Peer      string // "" for a link that nobody has used
	CreatedAt int64
	ExpiresAt int64
	PairingTerms
}

// PairingTerms is the encrypted part of a [Pairing].
type PairingTerms struct {
	Secret   []byte `json:"secret"`
	Relay    string `json:"relay"`             // the relay in the link
	Code     string `json:"code,omitempty"`    // the registration code in a link that this identity made
	Confirm  bool   `json:"confirm,omitempty"` // the owner decides about the holder's request
	Petname  string `json:"petname,omitempty"` // for the peer
	OwnName  string `json:"own_name,omitempty"`
	PeerName string `json:"peer_name,omitempty"` // untrusted
	// Replaces is the peer from which the owner has agreed to take Petname.
	Replaces string `json:"replaces,omitempty"`
	// Renames is the inviter's petname that the owner has agreed to replace with Petname.
	Renames string `json:"renames,omitempty"`
	// EarlierExpiry is the earliest expiry in the texts of this link that were shown before.
	EarlierExpiry int64 `json:"earlier_expiry,omitempty"`

	ForRoom bool `json:"for_room,omitempty"`
	// Room is the ID of a link's room. For a join, it is the name that the room is to get.
	Room       string `json:"room,omitempty"`
	Places     int    `json:"places,omitempty"`      // of a room's link that are unused
	Link       string `json:"link,omitempty"`        // the ID of the link whose place this is
	WasContact bool   `json:"was_contact,omitempty"` // the peer came for a room, and was already admitted
	// GuardedNames is set if an agent has asked to join a room. It has the names in that agent's
	// policy rules. The room gets its name later, perhaps in the owner's own process, and that
	// must not change their meaning.
	GuardedNames []string `json:"guarded_names,omitempty"`
}

// Unfinished reports whether the pairing can still succeed by itself.
func (p Pairing) Unfinished() bool {
	return p.State == PairingWaiting || p.State == PairingConfirming || p.State == PairingAnswering
}

// asOf returns the pairing with its state at now.
func (p Pairing) asOf(now int64) Pairing {
	switch {
	case !p.Unfinished() || now < p.ExpiresAt:
	case p.State == PairingAnswering: // permit refreshes go on answering
		p.State = PairingPaired
	default:
		p.State = PairingExpired
	}
	return p
}

func (p Pairing) save(tx *store.Tx) error {
	body, err := json.Marshal(p.PairingTerms)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer clear(body)
	return tx.SetPairing(store.Pairing{ID: p.ID, Joining: p.Joining, State: p.State, Peer: p.Peer, CreatedAt: p.CreatedAt, ExpiresAt: p.ExpiresAt, Body: body})
}

// decodePairings skips damaged rows, whose links then admit nobody.
func decodePairings(rows []store.Pairing, err error) ([]Pairing, error) {
	var list []Pairing
	for _, r := range rows {
		p := Pairing{ID: r.ID, Joining: r.Joining, State: r.State, Peer: r.Peer, CreatedAt: r.CreatedAt, ExpiresAt: r.ExpiresAt}
		if r.Damaged == nil && json.Unmarshal(r.Body, &p.PairingTerms) == nil {
			list = append(list, p)
		}
	}
	return list, err
}

func allPairings(tx *store.Tx, now int64) ([]Pairing, error) {
	list, err := decodePairings(tx.Pairings())
	for i, p := range list {
		list[i] = p.asOf(now)
	}
	return list, err
}

// prunePairings keeps the join of a room until the user has learnt its outcome, which may
// be after a long absence.
func prunePairings(tx *store.Tx, now int64) error {
	list, err := decodePairings(tx.Pairings())
	if err != nil {
		return err
	}
	var joins []string
	for _, p := range list {
		if p.Joining && p.ForRoom && p.State != PairingCancelled {
			joins = append(joins, p.ID)
		}
	}
	return tx.PrunePairingsExcept(now-pairingRetention, joins)
}

// changePairings saves each pairing with a peer whose state change has changed.
func changePairings(tx *store.Tx, peer string, change func(*Pairing) error) error {
	list, err := decodePairings(tx.PairingsWith(peer))
	for _, p := range list {
		before := p.State
		if err := change(&p); err != nil {
			return err
		}
		if p.State == before {
			continue
		}
		if err := p.save(tx); err != nil {
			return err
		}
	}
	return err
}

// pairingMAC returns 128 bits of HMAC-SHA-256 in hex.
func pairingMAC(secret []byte, fields ...string) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write(wire.EncodePayload(fields...))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

func pairingID(secret []byte) string { return pairingMAC(secret, "ace/pair/id/1")[:pairingIDLength] }

// Pairings returns the pairings, oldest first.
func (n *Node) Pairings(ctx context.Context, now int64) (list []Pairing, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		list, err = allPairings(tx, now)
		return err
	})
	return list, err
}

// AddLink stores a link with a new secret of the given size. If an unused link has the
// same petname, or the same room and unused places, AddLink keeps that link's secret and reports this, so that a repeated
// command does not leave a second link behind. If expiresAt is 0, that link also keeps its
// expiry, and a new link lasts for [DefaultLinkLifetime].
//
// Codes: invalid_argument if too many links are open, and those of [Node.CheckPetname].
func (n *Node) AddLink(ctx context.Context, t PairingTerms, secretBytes int, expiresAt, now int64) (link Pairing, renewed bool, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		list, err := allPairings(tx, now)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(p Pairing) bool { return p.Joining || !p.Unfinished() || p.Link != "" })
		link = Pairing{State: PairingWaiting, CreatedAt: now, ExpiresAt: cmp.Or(expiresAt, now+DefaultLinkLifetime), PairingTerms: t}
		i := slices.IndexFunc(list, func(p Pairing) bool {
			same := t.Petname != "" && p.Petname == t.Petname || t.ForRoom && p.Room == t.Room && p.Places == t.Places
			return same && p.State == PairingWaiting
		})
		switch renewed = i >= 0; {
		case renewed:
			link.Secret, link.CreatedAt = list[i].Secret, list[i].CreatedAt
			link.ExpiresAt = cmp.Or(expiresAt, list[i].ExpiresAt)
			link.EarlierExpiry = min(list[i].ExpiresAt, cmp.Or(list[i].EarlierExpiry, list[i].ExpiresAt))
			link.Confirm = t.Confirm || list[i].Confirm
			link.Replaces = cmp.Or(t.Replaces, list[i].Replaces)
			if link.Code == "" && link.Relay == list[i].Relay {
				link.Code = list[i].Code
			}
		case len(list) >= maxOpenLinks:
			return fault.New(fault.InvalidArgument, "%d links are unused; cancel some of them first", len(list))
		default:
			link.Secret = suite.RandomBytes(secretBytes)
		}
		if err := n.checkPairingName(tx, link); err != nil {
			return err
		}
		link.ID = pairingID(link.Secret)
		if err := tx.AddAudit(store.Audit{At: now, Event: audit.LinkCreated, ExpiresAt: link.ExpiresAt}); err != nil {
			return err
		}
		return link.save(tx)
	})
	return link, renewed, err
}

// AddJoin stores the wish to join the maker of a link, which replaces an unfinished join
// with the same peer unless one is for a room. A link that has already made the peer a contact stays paired.
//
// Codes: invalid_argument for this identity's own link, not_permitted for a blocked peer,
// and those of [Node.CheckPetname].
func (n *Node) AddJoin(ctx context.Context, inviter string, t PairingTerms, expiresAt, now int64) (join Pairing, err error) {
	if err := n.checkOther(inviter); err != nil {
		return join, err
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		join = Pairing{ID: pairingID(t.Secret), Joining: true, State: PairingWaiting, Peer: inviter, CreatedAt: now, ExpiresAt: expiresAt, PairingTerms: t}
		row, _, err := tx.Contact(inviter, now)
		if err != nil {
			return err
		}
		if row.State == string(admission.Blocked) {
			return fault.New(fault.NotPermitted, "you have blocked %s, who made this link", inviter)
		}
		list, err := allPairings(tx, now)
		if err != nil {
			return err
		}
		var earlier Pairing
		if i := slices.IndexFunc(list, func(p Pairing) bool { return p.ID == join.ID }); i >= 0 {
			earlier = list[i]
		}
		if earlier.ID != "" && (!earlier.Joining || earlier.Peer != inviter) {
			return fault.New(fault.InvalidArgument, "this link has the secret of another one")
		}
		if err := n.checkPairingName(tx, join); err != nil {
			return err
		}
		if earlier.State == PairingPaired && row.State == string(admission.Admitted) {
			err := join.bindName(tx)
			if err == nil {
				err = n.choosePaired(tx, earlier, now)
			}
			earlier.Petname = cmp.Or(join.Petname, earlier.Petname)
			join = earlier
			return err
		}
		if join.Petname == "" {
			join.Petname, join.Replaces, join.Renames = earlier.Petname, earlier.Replaces, earlier.Renames
		}
		if join.Room == "" && earlier.Room != "" {
			join.Room, join.GuardedNames = earlier.Room, earlier.GuardedNames
		} else if join.ForRoom {
			join.GuardedNames = n.guardedNames()
		}
		join.WasContact = t.ForRoom && row.State == string(admission.Admitted)
		if earlier.State != PairingWaiting { // the relay does not hold a request for this link
			if err := tx.SetRequestRepeated(inviter, 0); err != nil {
				return err
			}
		}
		err = changePairings(tx, inviter, func(p *Pairing) error {
			if p.Joining && p.Unfinished() && !p.ForRoom && !join.ForRoom {
				p.State = PairingCancelled
			}
			return nil
		})
		if err == nil {
			err = n.features.Changed(tx, inviter, feature.Joining, now)
		}
		if err != nil {
			return err
		}
		return join.save(tx)
	})
	return join.asOf(now), err
}

// CancelPairing cancels an unused link or an unfinished join. Cancelling again succeeds.
//
// Code: invalid_argument if there is no such pairing, or if it has admitted a peer.
func (n *Node) CancelPairing(ctx context.Context, id string, now int64) (p Pairing, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		list, err := allPairings(tx, now)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(list, func(p Pairing) bool { return p.ID == id })
		if i < 0 {
			return fault.New(fault.InvalidArgument, "there is no link with the ID %.80q", id)
		}
		if p = list[i]; p.State == PairingPaired || p.State == PairingAnswering {
			return fault.New(fault.InvalidArgument, "the link was already used, and %s is a contact", p.Peer)
		}
		if !p.Unfinished() {
			return nil
		}
		return p.cancel(tx, now)
	})
	return p, err
}

func (p *Pairing) cancel(tx *store.Tx, now int64) error {
	p.State = PairingCancelled
	if err := p.withdraw(tx, now); err != nil {
		return err
	}
	if err := note(tx, audit.LinkCancelled, p.Peer, now); err != nil {
		return err
	}
	return p.save(tx)
}

// withdraw removes what could still complete a cancelled pairing.
func (p Pairing) withdraw(tx *store.Tx, now int64) error {
	if !p.Joining {
		return tx.DeleteRequest(p.Peer)
	}
	row, _, err := tx.Contact(p.Peer, now)
	if err != nil || row.State != string(admission.Pending) {
		return err
	}
	return tx.DeleteContact(p.Peer)
}

// FailJoin ends the unfinished join with a peer in the given state. A reply that is
// already on its way still completes it.
func (n *Node) FailJoin(ctx context.Context, peer, state string) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return failJoins(tx, peer, state) })
}

func failJoins(tx *store.Tx, peer, state string) error {
	return changePairings(tx, peer, func(p *Pairing) error {
		if p.Joining && p.Unfinished() {
			p.State = state
		}
		return nil
	})
}

// endPairings stops the pairings with a peer that the owner forgets, revokes or blocks.
func endPairings(tx *store.Tx, peer string) error {
	return changePairings(tx, peer, func(p *Pairing) error {
		if p.Unfinished() {
			p.State = PairingCancelled
		}
		return nil
	})
}

// openLinks counts the links that keep the card open. One that is answering does, so that
// a closed card tells a joiner without a reply that none is coming.
func (n *Node) openLinks(tx *store.Tx, now int64) (count int, err error) {
	list, err := allPairings(tx, now)
	for _, p := range list {
		if !p.Joining && p.Unfinished() {
			count++
		}
	}
	return count, err
}

// pairingPeers returns the inviters that have not answered, and the joiners whose reply
// was lost. A joiner accepts a request of its inviter like a reply.
func (n *Node) pairingPeers(tx *store.Tx, now int64) (peers []string, err error) {
	list, err := allPairings(tx, now)
	for _, p := range list {
		if p.Joining && p.State == PairingWaiting || p.State == PairingAnswering {
			peers = append(peers, p.Peer)
		}
	}
	return peers, err
}

// A room's link has several places. Each holder who takes one gets a pairing of its own, with
// the link's secret, which then goes through the states of an ordinary link.

// takePlace spends one place of a room's link and returns the holder's pairing, unsaved. row
// is the holder's.
func (p Pairing) takePlace(tx *store.Tx, holder string, row store.Contact, now int64) (Pairing, error) {
	place := p
	place.ID, place.CreatedAt = pairingMAC(p.Secret, "ace/pair/place/1", holder)[:pairingIDLength], now
	place.Link, place.Places, place.Code = p.ID, 0, ""
	place.WasContact = row.State == string(admission.Admitted)
	if p.Places--; p.Places == 0 {
		p.State = PairingUsed
	}
	return place, p.save(tx)
}

// pairedWord is the word in the reply that completes a pairing. For a room it names the link,
// because one contact can join several rooms of an owner, and a permit renewal answers none.
func (p Pairing) pairedWord() string {
	if p.ForRoom {
		return PairingPaired + "-" + pairingID(p.Secret)
	}
	return PairingPaired
}

// awaitsReply reports whether the inviter's reply can still complete a join.
func (p Pairing) awaitsReply() bool {
	return p.Joining && (p.State == PairingWaiting || p.State == PairingClosed)
}
