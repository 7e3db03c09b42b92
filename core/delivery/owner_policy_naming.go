package delivery

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// ErrChangesPolicy means that an agent has asked for a change of names that would change
// to whom a rule of the policy applies. The error that wraps it has the code not_permitted.
var ErrChangesPolicy = errors.New("an agent cannot change the policy")

// unknownPeer stands for a peer that is not known yet, such as the future user of a link.
const unknownPeer = "a peer that is not known yet"

// CheckPetname fails if this endpoint acts for an agent, and giving a peer a petname would
// change to whom a rule applies. An empty name stands for removing the petname. It changes
// nothing, but tx must be a write transaction.
//
// Codes: not_permitted with [ErrChangesPolicy], and those of [BindName].
func (n *Node) CheckPetname(tx *store.Tx, peer, name string) error {
	holder, err := tx.PeerNamed(name)
	if err != nil {
		return err
	}

	bind := func() error { return BindName(tx, peer, name) }
	return n.checkNaming(tx, n.guardedNames(), bind, peer, holder)
}

// checkPairingName is [Node.CheckPetname] for the name that a pairing gives later, perhaps in
// the owner's own process. A name that still needs the owner's agreement is not checked.
func (n *Node) checkPairingName(tx *store.Tx, p Pairing) error {
	mayBind, err := p.mayBind(tx)
	if err != nil {
		return err
	}

	needsOwner := !mayBind || p.Confirm
	if needsOwner || p.Petname == "" {
		return nil
	}
	return n.CheckPetname(tx, cmp.Or(p.Peer, unknownPeer), p.Petname)
}

// checkNaming is the one decision on an agent's change of names. It runs change, compares
// what names resolve to before and after, and undoes change. names are the [Node.guardedNames]
// of the endpoint that asked for the change. peers are those whose petnames change.
func (n *Node) checkNaming(tx *store.Tx, names []string, change func() error, peers ...string) error {
	if len(names) == 0 {
		return nil
	}

	peers = append(peers, unknownPeer)
	before, err := n.resolveForPeers(tx, names, peers)
	if err != nil {
		return err
	}

	// Try rolls back when its function fails, so the function fails on purpose.
	errUndo := errors.New("undo the change")
	var after [][]string
	err = tx.ForFeature().Try(func() (err error) {
		if err := change(); err != nil {
			return err
		}
		after, err = n.resolveForPeers(tx, names, peers)
		if err != nil {
			return err
		}
		return errUndo
	})
	if !errors.Is(err, errUndo) {
		return err
	}

	for i, name := range names {
		if !slices.Equal(before[i], after[i]) {
			return fault.Wrapf(fault.NotPermitted, ErrChangesPolicy,
				"this would change to whom the policy's rule for %.80q applies", name)
		}
	}
	return nil
}

// guardedNames returns the names whose meaning this endpoint may not change. For an agent,
// they are the petnames and the names of groups that the rules use, including the rules of the
// saved policy. A handler is the owner's own program, and may change the policy.
func (n *Node) guardedNames() (names []string) {
	if n.policy().Sender != policy.Agent {
		return nil
	}

	rules := n.policy().Rules
	if saved, ok := n.loadSavedPolicy(); ok {
		rules = slices.Concat(rules, saved.Rules)
	}

	for _, rule := range rules {
		isHandle := strings.Contains(rule.Peer, "@")
		isLocalName := rule.Peer != "" && !wire.IsACEID(rule.Peer) && !isHandle
		if isLocalName && !slices.Contains(names, rule.Peer) {
			names = append(names, rule.Peer)
		}
	}
	return names
}

// resolveForPeers returns what each name resolves to in a private message with each peer.
func (n *Node) resolveForPeers(tx *store.Tx, names, peers []string) ([][]string, error) {
	resolved := make([][]string, len(names))
	for i, name := range names {
		for _, peer := range peers {
			id, err := n.resolveForPeer(tx, name, peer)
			if err != nil {
				return nil, err
			}
			resolved[i] = append(resolved[i], id)
		}
	}
	return resolved, nil
}

// resolveForPeer returns what a name resolves to in a private message with a peer, or "". A name
// ROOM/MEMBER that no peer has resolves to its room, whose next roster can list the member.
func (n *Node) resolveForPeer(tx *store.Tx, name, peer string) (string, error) {
	resolve := n.names(tx, feature.Message{Peer: peer})
	id, err := resolve(name)
	if err != nil {
		return "", err
	}

	room, _, namesMember := strings.Cut(name, "/")
	if id != "" || !namesMember {
		return id, nil
	}

	roomExists, err := tx.IsRoomName(room)
	if err != nil {
		return "", err
	}
	if !roomExists {
		return "", nil
	}
	return room, nil
}
