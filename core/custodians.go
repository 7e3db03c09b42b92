package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Custodian is a mesh neighbour that has confirmed that it stores a copy of an outgoing
// message. The confirmation settles nothing, and the neighbour may drop the copy at any
// time (custody#invariants). Times are Unix seconds.
type Custodian struct {
	ACEID, Name            string
	ConfirmedAt, ExpiresAt int64
}

// NoteCustodian records a custodian's confirmation for display. The outbox entry and its
// retries do not change. At most eight custodians are kept for a message.
func (e *Endpoint) NoteCustodian(ctx context.Context, messageID, aceID string, expiresAt int64) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	return e.store.Update(ctx, func(tx *store.Tx) error {
		return tx.SetCustodian(messageID, store.Custodian{ACEID: aceID, ConfirmedAt: now, ExpiresAt: expiresAt})
	})
}

// Custodians returns the confirmations of an outgoing message, oldest first. They include
// those that have expired.
func (e *Endpoint) Custodians(ctx context.Context, messageID string) (list []Custodian, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		list, err = custodiansOf(tx, messageID)
		return err
	})
	return list, err
}

func custodiansOf(tx *store.Tx, messageID string) (list []Custodian, err error) {
	rows, err := tx.Custodians(messageID)
	for _, r := range rows {
		name, err := tx.Name(r.ACEID)
		if err != nil {
			return nil, err
		}
		list = append(list, Custodian{ACEID: r.ACEID, Name: name, ConfirmedAt: r.ConfirmedAt, ExpiresAt: r.ExpiresAt})
	}
	return list, err
}

// NoteDeposit records that a neighbour was asked for custody of a message, for
// [Endpoint.DepositOrder]. The outbox entry and its retries do not change.
func (e *Endpoint) NoteDeposit(ctx context.Context, messageID, neighbour string) error {
	return e.store.UpdateUnsynced(ctx, func(tx *store.Tx) error { return tx.AddDeposit(messageID, neighbour) })
}

// DepositOrder returns the IDs of the messages that [Endpoint.OfferQueued] considers, except those
// to the neighbour itself. The messages that the neighbour was least recently asked to store come first.
func (e *Endpoint) DepositOrder(ctx context.Context, neighbour string) (messageIDs []string, err error) {
	var failed []store.FailedAttempt
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		failed, err = tx.DepositOrder(neighbour)
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, f := range failed {
		if fault.Code(f.Code).Category() == fault.Transient {
			messageIDs = append(messageIDs, f.MessageID)
		}
	}
	return messageIDs, nil
}
