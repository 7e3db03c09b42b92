package delivery

import (
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// otherPeer is what a group's name resolves to for a message outside the group.
const otherPeer = "a peer outside the group"

// names resolves the names in the rules for a message: petnames, pinned handles and the groups
// of features. It never asks a relay, so that a relay's answer cannot let a message through.
func (n *Node) names(tx *store.Tx, m feature.Message) policy.Names {
	return func(name string) (string, error) {
		if strings.Contains(name, "@") {
			address, err := descriptor.ParseHandleAddress(name, n.verify.URLs)
			if err != nil {
				return "", err
			}
			return tx.HandlePin(address.Home, address.Name)
		}

		peer, err := tx.PeerKnownAs(name)
		if err != nil {
			return "", err
		}
		if peer != "" {
			return peer, nil
		}

		isGroup, coversMessage, err := n.features.Covers(tx, name, m)
		switch {
		case err != nil:
			return "", err
		case !isGroup:
			return "", nil
		case coversMessage:
			return m.Peer, nil
		default:
			return otherPeer, nil
		}
	}
}

// subjectOf returns what the policy needs to know of an entry.
func subjectOf(e store.OutboxEntry) feature.Message {
	return feature.Message{ID: e.MessageID, Peer: e.Peer, Type: e.Type, ThreadID: e.ThreadID}
}

// count adds a message that is about to leave to the budget, or ends a reply chain if the
// owner has written or approved it.
func (n *Node) count(tx *store.Tx, m feature.Message, automatic bool, now int64) error {
	account, alreadyCounted, err := n.features.Account(tx, m)
	if err != nil {
		return err
	}

	if !automatic {
		return tx.EndReplyChain(account)
	}
	if alreadyCounted {
		return nil
	}
	return tx.AddAutomatic(account, now)
}
