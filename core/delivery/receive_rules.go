package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// decideSender is the decision for a packet before its content is known (06#receive-pipeline step 2).
func (in *incoming) decideSender() access.Decision {
	return access.Decide(access.Facts{Stage: access.Receive, Peer: in.packet.From, State: in.sender.State()})
}

// checkAccess is the decision for an authenticated message or file, in step 10.
func (in *incoming) checkAccess(tx *store.Tx) error {
	message := feature.Message{
		ID:       in.packet.MessageID,
		Peer:     in.packet.From,
		Type:     in.content.Type,
		ThreadID: in.content.ThreadID,
		Body:     in.content.Body,
		SentAt:   in.packet.Timestamp,
	}
	passage := feature.Passage{Message: message, Incoming: true, Connected: true}
	obstacle, err := in.n.features.Obstacle(tx, passage, in.now)
	if err != nil {
		return err
	}

	facts := access.Facts{
		Stage:   access.Receive,
		Peer:    message.Peer,
		State:   in.sender.State(),
		Feature: access.Obstacle(obstacle),
	}
	if in.recovery != nil { // the sender has just been admitted again
		facts.State = admission.Admitted
	}

	if decision := access.Decide(facts); !decision.Passes {
		return reject(decision.Err())
	}
	return nil
}

// checkRule is the first half of step 10 for a message: the busy-thread check, then the
// type's rule (06#receive-pipeline).
//
// It skips a message that is already stored, which can arrive again after the seen
// store has evicted it. That message has passed once, and would now be checked against
// the state that it has itself changed.
func (in *incoming) checkRule(tx *store.Tx) error {
	rule, hasRule := in.n.profiles.Rule(in.content.Type)
	if !hasRule {
		return nil
	}
	stored, err := in.isStored(tx)
	if err != nil || stored {
		return err
	}

	if err := in.n.checkBusy(tx, in.packet.From, in.content.ThreadID, in.now); err != nil {
		return refusal(err)
	}

	state := in.n.ruleState(tx, in.content.Type, in.state, in.now)
	return refusal(rule.Check(state, in.event(), in.content.Body))
}

// refusal turns thread_busy and a rule's permanent codes into a reject. Any other error
// means that the state could not be read. It is returned unchanged, so that the packet
// is processed again.
func refusal(err error) error {
	code := fault.CodeOf(err)
	permanent := code != "" && !code.Retryable()
	if permanent || code == fault.ThreadBusy {
		return reject(err)
	}
	return err
}

// commitRule commits a received message to its profile rule, in the same transaction as
// the delivery record (step 10).
func (in *incoming) commitRule(tx *store.Tx) error {
	rule, hasRule := in.n.profiles.Rule(in.content.Type)
	if !hasRule {
		return nil
	}

	state := in.n.ruleState(tx, in.content.Type, in.state, in.now)
	state.EndContact = func() error { return in.endedBySender(tx) }
	return rule.Commit(state, in.event(), in.content.Body)
}

// event describes the message to its profile rule.
func (in *incoming) event() profile.Event {
	return profile.Event{
		Direction: profile.Receive,
		From:      in.packet.From,
		To:        in.packet.To,
		MessageID: in.packet.MessageID,
		Timestamp: in.packet.Timestamp,
		Type:      in.content.Type,
		ThreadID:  in.content.ThreadID,
	}
}

// withholdsType calls withholdsMessage for a message of the given type, with the packet's
// sender and thread.
func (in *incoming) withholdsType(tx *store.Tx, messageType string) (withheld bool, code fault.Code, err error) {
	message := feature.Message{Peer: in.packet.From, Type: messageType, ThreadID: in.content.ThreadID}
	return in.n.withholdsMessage(tx, message)
}

// withholdsMessage reports whether the policy quarantines an incoming message. A rule that
// cannot be applied also quarantines it, and code is then set. That is the safe choice,
// because a quarantined message can still be released.
func (n *Node) withholdsMessage(tx *store.Tx, m feature.Message) (withheld bool, code fault.Code, err error) {
	names := n.names(tx, m)
	decision, err := n.policy().Decide(policy.In, m.Peer, m.Type, names)
	if errors.Is(err, fault.InvalidArgument) {
		return true, fault.InvalidArgument, nil
	}
	if err != nil {
		return false, "", err
	}
	if decision.Do == policy.Deny {
		return true, "", nil
	}

	// A policy that the owner has saved also counts before it is in force.
	savedPolicy := n.second.Load()
	if savedPolicy == nil {
		return false, "", nil
	}
	decision, err = (*savedPolicy)().Decide(policy.In, m.Peer, m.Type, names)
	if errors.Is(err, fault.InvalidArgument) {
		return false, "", nil // such a policy will not be put in force
	}
	if err != nil {
		return false, "", err
	}
	return decision.Do == policy.Deny, "", nil
}

// withhold quarantines a message. The sender sees it as delivered: the policy is not
// part of 06#receive-pipeline, and a rejection would reveal it. The message is stored
// and deduplicated as usual, and its profile rule commits, so that both sides of a
// thread agree.
//
// The message does not count toward the inbox capacity, so that a denied peer cannot
// fill the inbox. If the quarantine is full, the evicted message is logged.
func (in *incoming) withhold(tx *store.Tx, m store.Message, code fault.Code) error {
	inInbox, err := tx.HasMessage(m.Peer, m.MessageID)
	if err != nil {
		return err
	}
	if inInbox {
		return nil // it was delivered earlier, and the seen store has evicted it since
	}

	err = tx.AddAudit(store.Audit{
		At:        in.now,
		Event:     audit.MessageWithheld,
		Code:      string(code),
		Peer:      m.Peer,
		MessageID: m.MessageID,
	})
	if err != nil {
		return err
	}

	in.result.Withheld = &m
	evicted, err := tx.AddWithheld(m)
	if err != nil {
		return err
	}
	if err := in.n.features.Withhold(tx, featureMessage(m, in.content.Body), in.now); err != nil {
		return err
	}

	if evicted == nil {
		return nil
	}
	return tx.AddAudit(store.Audit{
		At:        in.now,
		Event:     audit.QuarantineDropped,
		Code:      string(fault.ReceiverCapacity),
		Peer:      evicted.Peer,
		MessageID: evicted.MessageID,
		Count:     1,
	})
}
