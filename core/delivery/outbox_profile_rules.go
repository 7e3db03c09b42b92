package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// checkSend runs the profile checks of Enqueue: the thread must not be busy, and the
// type's rule must accept the message (08#sender-state-and-busy-threads step 1). It
// sees only committed state.
func (n *Node) checkSend(tx *store.Tx, entry store.OutboxEntry, body wire.Value, now int64) error {
	rule, governed := n.profiles.Rule(entry.Type)
	if !governed {
		return nil
	}

	if err := n.checkBusy(tx, entry.Peer, entry.ThreadID, now); err != nil {
		return err
	}

	state := n.ruleState(tx, entry.Type, nil, now)
	return rule.Check(state, n.sendEvent(entry), body)
}

// commitSent commits a sent message to its profile rule. It runs when the "delivered"
// receipt arrives, even a late one (08#sender-state-and-busy-threads steps 2 and 4).
func (n *Node) commitSent(tx *store.Tx, entry store.OutboxEntry, now int64) error {
	rule, profileID, governed := n.profiles.CommitRule(entry.Type)
	if !governed {
		return nil
	}

	content, err := StoredContent(entry)
	if err != nil {
		return err
	}

	local := n.id.ACEID()
	state := profile.State{Local: local, Now: now, Threads: Threads(tx, profileID, local)}
	return rule.Commit(state, n.sendEvent(entry), content.Body)
}

// sendEvent describes an outgoing message to its profile rule.
func (n *Node) sendEvent(entry store.OutboxEntry) profile.Event {
	return profile.Event{
		Direction: profile.Send,
		From:      n.id.ACEID(),
		To:        entry.Peer,
		MessageID: entry.MessageID,
		Timestamp: entry.CreatedAt,
		Type:      entry.Type,
		ThreadID:  entry.ThreadID,
	}
}

// ruleState returns the state that a message type's rule may access in tx. sender is
// the log that authenticates the packet, or nil when sending.
func (n *Node) ruleState(tx *store.Tx, messageType string, sender *kel.State, now int64) profile.State {
	state := profile.State{Local: n.id.ACEID(), Now: now}
	if installed, ok := n.profiles.Type(messageType); ok {
		state.Threads = Threads(tx, installed.Profile, state.Local)
	}

	if sender != nil {
		state.VerifySender = func(action string, sig wire.Signature, signedAt int64, payload []byte) error {
			return sender.VerifySignature(action, sig, signedAt, now, payload, fault.InvalidAuthorization)
		}
	}
	return state
}
