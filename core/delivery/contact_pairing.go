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
	Places     int    `json:"places,omitempty"`      // the remaining uses of a room's link
	Link       string `json:"link,omitempty"`        // the ID of the room's link that this peer has used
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
	if !p.Unfinished() || now < p.ExpiresAt {
		return p
	}

	if p.State == PairingAnswering {
		// The holder is admitted, and the next permit refresh serves as the reply.
		p.State = PairingPaired
	} else {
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

	return tx.SetPairing(store.Pairing{
		ID:        p.ID,
		Joining:   p.Joining,
		State:     p.State,
		Peer:      p.Peer,
		CreatedAt: p.CreatedAt,
		ExpiresAt: p.ExpiresAt,
		Body:      body,
	})
}

// decodePairings decodes the result of a query. It skips damaged rows, whose links then admit nobody.
func decodePairings(rows []store.Pairing, err error) ([]Pairing, error) {
	if err != nil {
		return nil, err
	}

	var pairings []Pairing
	for _, row := range rows {
		if row.Damaged != nil {
			continue
		}
		var terms PairingTerms
		if err := json.Unmarshal(row.Body, &terms); err != nil {
			continue
		}

		pairings = append(pairings, Pairing{
			ID:           row.ID,
			Joining:      row.Joining,
			State:        row.State,
			Peer:         row.Peer,
			CreatedAt:    row.CreatedAt,
			ExpiresAt:    row.ExpiresAt,
			PairingTerms: terms,
		})
	}
	return pairings, nil
}

// allPairings returns every pairing with its state at now.
func allPairings(tx *store.Tx, now int64) ([]Pairing, error) {
	pairings, err := decodePairings(tx.Pairings())
	if err != nil {
		return nil, err
	}

	for i, p := range pairings {
		pairings[i] = p.asOf(now)
	}
	return pairings, nil
}

// findPairing returns the pairing with an ID, with its state at now.
func findPairing(tx *store.Tx, id string, now int64) (p Pairing, found bool, err error) {
	pairings, err := allPairings(tx, now)
	if err != nil {
		return Pairing{}, false, err
	}

	for _, p := range pairings {
		if p.ID == id {
			return p, true, nil
		}
	}
	return Pairing{}, false, nil
}

// prunePairings deletes the pairings that are past pairingRetention. It keeps the join of a room
// until the user has learnt its outcome, which may be after a long absence.
func prunePairings(tx *store.Tx, now int64) error {
	pairings, err := decodePairings(tx.Pairings())
	if err != nil {
		return err
	}

	var roomJoins []string
	for _, p := range pairings {
		if p.Joining && p.ForRoom && p.State != PairingCancelled {
			roomJoins = append(roomJoins, p.ID)
		}
	}
	return tx.PrunePairingsExcept(now-pairingRetention, roomJoins)
}

// changePairings calls change for each pairing with a peer, and saves those that get a new state.
func changePairings(tx *store.Tx, peer string, change func(*Pairing) error) error {
	pairings, err := decodePairings(tx.PairingsWith(peer))
	if err != nil {
		return err
	}

	for _, p := range pairings {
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
	return nil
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

// AddLink stores a link with a new secret of the given size. If an unused link has the same
// petname, or the same room and number of remaining uses, AddLink renews that link and keeps its
// secret, so that a repeated command does not leave a second link behind. If expiresAt is 0, a
// renewed link keeps its expiry, and a new link lasts for [DefaultLinkLifetime].
//
// Codes: invalid_argument if too many links are open, and those of [Node.CheckPetname].
func (n *Node) AddLink(
	ctx context.Context, t PairingTerms, secretBytes int, expiresAt, now int64,
) (link Pairing, renewed bool, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		pairings, err := allPairings(tx, now)
		if err != nil {
			return err
		}
		open := slices.DeleteFunc(pairings, func(p Pairing) bool {
			isOwnLink := !p.Joining && p.Link == ""
			return !isOwnLink || !p.Unfinished()
		})

		link = Pairing{
			State:        PairingWaiting,
			CreatedAt:    now,
			ExpiresAt:    cmp.Or(expiresAt, now+DefaultLinkLifetime),
			PairingTerms: t,
		}
		i := slices.IndexFunc(open, link.renews)
		renewed = i >= 0
		switch {
		case renewed:
			link.inheritLink(open[i])
			link.ExpiresAt = cmp.Or(expiresAt, open[i].ExpiresAt)
		case len(open) >= maxOpenLinks:
			return fault.New(fault.InvalidArgument, "%d links are unused; cancel some of them first", len(open))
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

// renews reports whether earlier is an unused link with the same purpose as p.
func (p Pairing) renews(earlier Pairing) bool {
	samePetname := p.Petname != "" && p.Petname == earlier.Petname
	sameRoom := p.ForRoom && p.Room == earlier.Room && p.Places == earlier.Places
	return (samePetname || sameRoom) && earlier.State == PairingWaiting
}

// inheritLink copies the secret and the owner's choices from the link that p renews.
func (p *Pairing) inheritLink(earlier Pairing) {
	p.Secret = earlier.Secret
	p.CreatedAt = earlier.CreatedAt
	p.Confirm = p.Confirm || earlier.Confirm
	p.Replaces = cmp.Or(p.Replaces, earlier.Replaces)

	p.EarlierExpiry = earlier.ExpiresAt
	if earlier.EarlierExpiry != 0 {
		p.EarlierExpiry = min(earlier.ExpiresAt, earlier.EarlierExpiry)
	}

	if p.Code == "" && p.Relay == earlier.Relay {
		p.Code = earlier.Code
	}
}

// AddJoin records that this identity is joining with the inviter's link. The join replaces an
// unfinished one with the same peer, unless either is for a room. A link that has already made
// the peer a contact stays paired.
//
// Codes: invalid_argument for this identity's own link, not_permitted for a blocked peer,
// and those of [Node.CheckPetname].
func (n *Node) AddJoin(
	ctx context.Context, inviter string, t PairingTerms, expiresAt, now int64,
) (join Pairing, err error) {
	if err := n.checkOther(inviter); err != nil {
		return Pairing{}, err
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		join = Pairing{
			ID:           pairingID(t.Secret),
			Joining:      true,
			State:        PairingWaiting,
			Peer:         inviter,
			CreatedAt:    now,
			ExpiresAt:    expiresAt,
			PairingTerms: t,
		}

		row, _, err := tx.Contact(inviter, now)
		if err != nil {
			return err
		}
		if row.State == string(admission.Blocked) {
			return fault.New(fault.NotPermitted, "you have blocked %s, who made this link", inviter)
		}

		earlier, found, err := findPairing(tx, join.ID, now)
		if err != nil {
			return err
		}
		sameJoin := earlier.Joining && earlier.Peer == inviter
		if found && !sameJoin {
			return fault.New(fault.InvalidArgument, "this link has the secret of another one")
		}
		if err := n.checkPairingName(tx, join); err != nil {
			return err
		}

		admitted := row.State == string(admission.Admitted)
		if admitted && earlier.State == PairingPaired {
			return n.repeatPairedJoin(tx, &join, earlier, now)
		}
		join.WasContact = join.ForRoom && admitted
		return n.startJoin(tx, &join, earlier, now)
	})
	return join.asOf(now), err
}

// repeatPairedJoin handles a link that has already made the inviter a contact. It binds the
// petname that join asks for, and replaces join with the finished pairing.
func (n *Node) repeatPairedJoin(tx *store.Tx, join *Pairing, paired Pairing, now int64) error {
	if err := join.bindName(tx); err != nil {
		return err
	}
	if err := n.choosePaired(tx, paired, now); err != nil {
		return err
	}

	paired.Petname = cmp.Or(join.Petname, paired.Petname)
	*join = paired
	return nil
}

// startJoin saves a waiting join. earlier is the previous attempt with the same link, or the
// zero value. It supplies the names that join does not give.
func (n *Node) startJoin(tx *store.Tx, join *Pairing, earlier Pairing, now int64) error {
	if join.Petname == "" {
		join.Petname = earlier.Petname
		join.Replaces = earlier.Replaces
		join.Renames = earlier.Renames
	}
	if join.Room == "" && earlier.Room != "" {
		join.Room = earlier.Room
		join.GuardedNames = earlier.GuardedNames
	} else if join.ForRoom {
		join.GuardedNames = n.guardedNames()
	}

	if earlier.State != PairingWaiting {
		// The relay holds no request for this link, so one is due at once.
		if err := tx.SetRequestRepeated(join.Peer, 0); err != nil {
			return err
		}
	}

	err := changePairings(tx, join.Peer, func(other *Pairing) error {
		involvesRoom := other.ForRoom || join.ForRoom
		if other.Joining && other.Unfinished() && !involvesRoom {
			other.State = PairingCancelled
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := n.features.Changed(tx, join.Peer, feature.Joining, now); err != nil {
		return err
	}
	return join.save(tx)
}

// CancelPairing cancels an unused link or an unfinished join. Cancelling again succeeds.
//
// Code: invalid_argument if there is no such pairing, or if it has admitted a peer.
func (n *Node) CancelPairing(ctx context.Context, id string, now int64) (p Pairing, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		var found bool
		p, found, err = findPairing(tx, id, now)
		if err != nil {
			return err
		}

		switch {
		case !found:
			return fault.New(fault.InvalidArgument, "there is no link with the ID %.80q", id)
		case p.State == PairingPaired || p.State == PairingAnswering:
			return fault.New(fault.InvalidArgument, "the link was already used, and %s is a contact", p.Peer)
		case p.Unfinished():
			return p.cancel(tx, now)
		default:
			return nil
		}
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
	if err != nil {
		return err
	}
	if row.State != string(admission.Pending) {
		return nil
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

// openLinks counts the links that keep the card open. A link whose reply is still unsent counts
// too, so that a joiner who finds the card closed knows that no reply is coming.
func (n *Node) openLinks(tx *store.Tx, now int64) (count int, err error) {
	pairings, err := allPairings(tx, now)
	if err != nil {
		return 0, err
	}

	for _, p := range pairings {
		if !p.Joining && p.Unfinished() {
			count++
		}
	}
	return count, nil
}

// pairingPeers returns the inviters that have not answered, and the joiners whose reply
// was lost. A joiner accepts a request of its inviter like a reply.
func (n *Node) pairingPeers(tx *store.Tx, now int64) (peers []string, err error) {
	pairings, err := allPairings(tx, now)
	if err != nil {
		return nil, err
	}

	for _, p := range pairings {
		awaitsInviter := p.Joining && p.State == PairingWaiting
		if awaitsInviter || p.State == PairingAnswering {
			peers = append(peers, p.Peer)
		}
	}
	return peers, nil
}

// A room's link can be used several times. Each holder who uses it gets a pairing of its own, with
// the link's secret, which then goes through the states of an ordinary link.

// takePlace spends one use of a room's link and saves the link. It returns the holder's own
// pairing, which the caller saves. row is the holder's contact row.
func (p Pairing) takePlace(tx *store.Tx, holder string, row store.Contact, now int64) (Pairing, error) {
	place := p
	place.ID = pairingMAC(p.Secret, "ace/pair/place/1", holder)[:pairingIDLength]
	place.CreatedAt = now
	place.Link = p.ID
	place.Places = 0
	place.Code = ""
	place.WasContact = row.State == string(admission.Admitted)

	p.Places--
	if p.Places == 0 {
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
