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
	rule, ok := n.profiles.Rule(entry.Type)
	if !ok {
		return nil
	}
	if err := n.checkBusy(tx, entry.Peer, entry.ThreadID, now); err != nil {
		return err
	}
	return rule.Check(n.ruleState(tx, entry.Type, nil, now), n.sendEvent(entry), body)
}

// commitSent commits a sent message to its profile rule. It runs when the "delivered"
// receipt arrives, even a late one (08#sender-state-and-busy-threads steps 2 and 4).
func (n *Node) commitSent(tx *store.Tx, entry store.OutboxEntry, now int64) error {
	rule, profileID, ok := n.profiles.CommitRule(entry.Type)
	if !ok {
		return nil
	}
	content, err := StoredContent(entry)
	if err != nil {
		return err
	}
	state := profile.State{Local: n.id.ACEID(), Now: now, Threads: Threads(tx, profileID, n.id.ACEID())}
	return rule.Commit(state, n.sendEvent(entry), content.Body)
}

func (n *Node) sendEvent(entry store.OutboxEntry) profile.Event {
	return profile.Event{
		Direction: profile.Send, From: n.id.ACEID(), To: entry.Peer, MessageID: entry.MessageID,
		Timestamp: entry.CreatedAt, Type: entry.Type, ThreadID: entry.ThreadID,
	}
}

// checkRule is the first half of step 10 for a message: the busy-thread check, then the
// type's rule (06#receive-pipeline).
//
// It skips a message that is already stored, which can arrive again after the seen
// store has evicted it. That message has passed once, and would now be checked against
// the state that it has itself changed.
func (in *incoming) checkRule(tx *store.Tx) error {
	rule, ok := in.n.profiles.Rule(in.content.Type)
	if !ok {
		return nil
	}
	if stored, err := in.isStored(tx); err != nil || stored {
		return err
	}
	if err := in.n.checkBusy(tx, in.packet.From, in.content.ThreadID, in.now); err != nil {
		return refusal(err)
	}
	return refusal(rule.Check(in.n.ruleState(tx, in.content.Type, in.state, in.now), in.event(), in.content.Body))
}

// refusal turns thread_busy and a rule's permanent codes into a reject. Any other error
// means that the state could not be read. It is returned unchanged, so that the packet
// is processed again.
func refusal(err error) error {
	switch code := fault.CodeOf(err); {
	case code == "", code.Retryable() && code != fault.ThreadBusy:
		return err
	}
	return reject(err)
}

// commitRule commits a received message to its profile rule, in the same transaction as
// the delivery record (step 10).
func (in *incoming) commitRule(tx *store.Tx) error {
	rule, ok := in.n.profiles.Rule(in.content.Type)
	if !ok {
		return nil
	}
	state := in.n.ruleState(tx, in.content.Type, in.state, in.now)
	state.EndContact = func() error { return in.endedBySender(tx) }
	return rule.Commit(state, in.event(), in.content.Body)
}

func (in *incoming) event() profile.Event {
	return profile.Event{
		Direction: profile.Receive, From: in.packet.From, To: in.packet.To, MessageID: in.packet.MessageID,
		Timestamp: in.packet.Timestamp, Type: in.content.Type, ThreadID: in.content.ThreadID,
	}
}

// ruleState returns the state that a message type's rule may access in tx. sender is
// the log that authenticates the packet, or nil when sending.
func (n *Node) ruleState(tx *store.Tx, messageType string, sender *kel.State, now int64) profile.State {
	s := profile.State{Local: n.id.ACEID(), Now: now}
	if msg, ok := n.profiles.Type(messageType); ok {
		s.Threads = Threads(tx, msg.Profile, s.Local)
	}
	if sender != nil {
		s.VerifySender = func(action string, sig wire.Signature, t int64, payload []byte) error {
			return sender.VerifySignature(action, sig, t, now, payload, fault.InvalidAuthorization)
		}
	}
	return s
}
