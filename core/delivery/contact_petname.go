package delivery

import (
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// NameConflict describes the petnames that would change their meaning if a peer got Name.
// Such a change needs the owner's decision.
type NameConflict struct {
	Name    string
	Holder  string // the ACE ID of another peer that has Name, or ""
	OldName string // the other petname that the peer has, or ""
}

func (c *NameConflict) Error() string {
	var facts []string
	if c.Holder != "" {
		facts = append(facts, fmt.Sprintf("the name %s belongs to %s", c.Name, c.Holder))
	}
	if c.OldName != "" {
		facts = append(facts, "this peer is already named "+c.OldName)
	}
	return strings.Join(facts, ", and ")
}

// FindNameConflict returns nil if giving a peer the name would change no existing petname.
// peer is "" if it is not known yet.
func FindNameConflict(tx *store.Tx, peer, name string) (*NameConflict, error) {
	holder, err := tx.PeerNamed(name)
	if err != nil {
		return nil, err
	}
	peerHasName := holder != "" && holder == peer
	if name == "" || peerHasName {
		return nil, nil
	}

	oldName, err := tx.Petname(peer)
	if err != nil {
		return nil, err
	}
	if holder == "" && oldName == "" {
		return nil, nil
	}
	return &NameConflict{Name: name, Holder: holder, OldName: oldName}, nil
}

// RefuseRoomName fails if a room has the name that a peer is to get. Code: invalid_argument.
func RefuseRoomName(tx *store.Tx, name string) error {
	isRoom, err := tx.IsRoomName(name)
	if err != nil {
		return err
	}
	if isRoom {
		return fault.New(fault.InvalidArgument, "%s is the name of a room; choose another name for the peer", name)
	}
	return nil
}

// BindName gives a peer a petname, and takes it from any other peer. An empty name removes
// the peer's petname. Every binding goes through this function, after the owner has
// decided. The decision overrides the unfinished pairings: one that would give this peer
// another name, or this name to another peer, no longer gives a name.
func BindName(tx *store.Tx, peer, name string) error {
	if name == "" {
		return tx.SetName(peer, "")
	}

	name = store.NormalName(name)
	holder, err := tx.PeerNamed(name)
	if err != nil {
		return err
	}
	if err := RefuseRoomName(tx, name); err != nil {
		return err
	}

	if err := tx.SetName(holder, ""); err != nil {
		return err
	}
	if err := applyNameToPairings(tx, peer, name); err != nil {
		return err
	}
	return tx.SetName(peer, name)
}

// applyNameToPairings updates the unfinished pairings after the owner has named a peer.
func applyNameToPairings(tx *store.Tx, peer, name string) error {
	row, _, err := tx.Contact(peer, 0) // only a pending row depends on the time
	if err != nil {
		return err
	}
	admitted := row.State == string(admission.Admitted)

	pairings, err := decodePairings(tx.Pairings())
	if err != nil {
		return err
	}

	for _, p := range pairings {
		if !p.Unfinished() {
			continue
		}

		samePeer := p.Peer == peer
		sameName := p.Petname == name
		contradictsOwner := samePeer != sameName
		awaitedOnlyName := samePeer && admitted && p.State == PairingConfirming
		switch {
		case contradictsOwner:
			p.Petname = ""
			p.Replaces = ""
			p.Renames = ""
		case awaitedOnlyName:
			p.State = PairingAnswering
		default:
			continue
		}

		if err := p.save(tx); err != nil {
			return err
		}
	}
	return nil
}

// NameIsUndecided reports whether a link for a petname awaits the owner's decision, or
// whether the owner has agreed that an unanswered link or join takes the name from its
// holder. Such a name resolves to nobody, even if a peer still has it.
func NameIsUndecided(tx *store.Tx, name string, now int64) (bool, error) {
	pairings, err := allPairings(tx, now)
	if err != nil {
		return false, err
	}

	name = store.NormalName(name)
	for _, p := range pairings {
		willTakeName := p.State == PairingWaiting && p.Replaces != ""
		awaitsOwner := p.State == PairingConfirming
		if p.Petname == name && (willTakeName || awaitsOwner) {
			return true, nil
		}
	}
	return false, nil
}

// mayBind reports whether the owner has agreed to all that naming the peer would change.
func (p Pairing) mayBind(tx *store.Tx) (bool, error) {
	isRoom, err := tx.IsRoomName(p.Petname)
	if err != nil {
		return false, err
	}
	if isRoom {
		return false, nil
	}

	conflict, err := FindNameConflict(tx, p.Peer, p.Petname)
	if err != nil {
		return false, err
	}
	if conflict == nil {
		return true, nil
	}

	mayRenamePeer := conflict.OldName == "" || conflict.OldName == p.Renames
	mayTakeName := conflict.Holder == "" || conflict.Holder == p.Replaces
	return mayRenamePeer && mayTakeName, nil
}

// bindName names the peer of a pairing that has succeeded. If that would change a petname
// without the owner's agreement, the pairing loses its name instead. The caller saves p.
func (p *Pairing) bindName(tx *store.Tx) error {
	agreed, err := p.mayBind(tx)
	if err != nil {
		return err
	}
	if !agreed {
		p.Petname = ""
	}

	if p.Petname == "" {
		return nil
	}
	return BindName(tx, p.Peer, p.Petname)
}

// needsDecision reports whether the owner must decide about the peer that has used a link.
// row is that peer's contact row.
func (p Pairing) needsDecision(tx *store.Tx, row store.Contact) (bool, error) {
	revocation, revoked, err := tx.Revocation(p.Peer)
	if err != nil {
		return true, err
	}

	admitted := row.State == string(admission.Admitted)
	revokedByOwner := revoked && !revocation.Automatic && !admitted
	if p.Confirm || revokedByOwner {
		return true, nil
	}
	if p.Petname == "" {
		return false, nil
	}

	agreed, err := p.mayBind(tx)
	if err != nil {
		return true, err
	}
	if !agreed || revoked {
		return true, nil
	}

	holder, err := tx.PeerNamed(p.Petname)
	if err != nil {
		return true, err
	}
	namesExistingContact := admitted && holder != p.Peer
	return namesExistingContact, nil
}
