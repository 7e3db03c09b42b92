package delivery

import (
	"fmt"
	"slices"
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
	if err != nil || name == "" || holder != "" && holder == peer {
		return nil, err
	}
	old, err := tx.Petname(peer)
	if err != nil || holder == "" && old == "" {
		return nil, err
	}
	return &NameConflict{Name: name, Holder: holder, OldName: old}, nil
}

// RefuseRoomName fails if a room has the name that a peer is to get. Code: invalid_argument.
func RefuseRoomName(tx *store.Tx, name string) error {
	isRoom, err := tx.IsRoomName(name)
	if err == nil && isRoom {
		return fault.New(fault.InvalidArgument, "%s is the name of a room; choose another name for the peer", name)
	}
	return err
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
	row, _, err := tx.Contact(peer, 0) // only a pending row depends on the time
	if err != nil {
		return err
	}
	list, err := decodePairings(tx.Pairings())
	if err != nil {
		return err
	}
	for _, p := range list {
		switch samePeer, sameName := p.Peer == peer, p.Petname == name; {
		case !p.Unfinished():
			continue
		case samePeer != sameName:
			p.Petname, p.Replaces, p.Renames = "", "", ""
		case samePeer && p.State == PairingConfirming && row.State == string(admission.Admitted):
			p.State = PairingAnswering // the name was all that remained to be decided
		default:
			continue
		}
		if err := p.save(tx); err != nil {
			return err
		}
	}
	return tx.SetName(peer, name)
}

// NameIsUndecided reports whether a link for a petname awaits the owner's decision, or
// whether the owner has agreed that an unanswered link or join takes the name from its
// holder. Such a name resolves to nobody, even if a peer still has it.
func NameIsUndecided(tx *store.Tx, name string, now int64) (bool, error) {
	list, err := allPairings(tx, now)
	name = store.NormalName(name)
	return slices.ContainsFunc(list, func(p Pairing) bool {
		return p.Petname == name && (p.State == PairingWaiting && p.Replaces != "" || p.State == PairingConfirming)
	}), err
}

// mayBind reports whether the owner has agreed to all that naming the peer would change.
func (p Pairing) mayBind(tx *store.Tx) (bool, error) {
	if isRoom, err := tx.IsRoomName(p.Petname); err != nil || isRoom {
		return false, err
	}
	c, err := FindNameConflict(tx, p.Peer, p.Petname)
	return c == nil || (c.OldName == "" || c.OldName == p.Renames) && (c.Holder == "" || c.Holder == p.Replaces), err
}

// bindName names the peer of a pairing that has succeeded. If that would change a petname
// without the owner's agreement, the pairing loses its name instead. The caller saves p.
func (p *Pairing) bindName(tx *store.Tx) error {
	switch agreed, err := p.mayBind(tx); {
	case err != nil || p.Petname == "":
		return err
	case !agreed:
		p.Petname = ""
		return nil
	}
	return BindName(tx, p.Peer, p.Petname)
}

// needsDecision reports whether the owner must decide about the peer that has used a link.
// row is that peer's.
func (p Pairing) needsDecision(tx *store.Tx, row store.Contact) (bool, error) {
	r, revoked, err := tx.Revocation(p.Peer)
	admitted := row.State == string(admission.Admitted)
	if err != nil || p.Confirm || revoked && !r.Automatic && !admitted {
		return true, err
	}
	if p.Petname == "" {
		return false, nil
	}
	if agreed, err := p.mayBind(tx); err != nil || !agreed || revoked {
		return true, err
	}
	holder, err := tx.PeerNamed(p.Petname)
	return admitted && holder != p.Peer, err
}
