package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/internal/diagnosis"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// The methods of this file are for ace's own front ends. They say why messages have not arrived,
// and contact no relay.

// CauseOf is for ace's own front ends. It explains a message, or one copy of a post.
// Code: storage_failed.
func (e *Endpoint) CauseOf(ctx context.Context, out Outgoing) (cause access.Cause, err error) {
	entry := store.OutboxEntry{
		MessageID:  out.MessageID,
		Peer:       out.To,
		Type:       out.Type,
		SettledAt:  out.SettledAt,
		State:      out.State,
		Attempts:   out.Attempts,
		LastError:  out.LastError,
		Reason:     out.Reason,
		RemoteCode: out.RemoteCode,
		Secret:     out.Secret,
	}
	switch out.State {
	case StateQueued, StateRelayed:
		entry.State = store.Pending
	case StateDelivered:
		return cause, nil
	}

	observer := e.causeObserver(nil)
	if entry.State == store.Pending && entry.LastError != "" {
		observer.Neighbours = observer.CountNeighbours(ctx)
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		observer.Tx = tx
		cause, err = observer.OfEntry(entry)
		return err
	})
	return cause, err
}

// CauseIn is [Endpoint.CauseOf] for a caller that has a transaction. It does not ask the mesh.
func (e *Endpoint) CauseIn(tx *store.Tx, entry store.OutboxEntry) (access.Cause, error) {
	return e.causeObserver(tx).OfEntry(entry)
}

// CauseFor is for ace's own front ends. It explains the messages to a peer, including the next
// one. Code: storage_failed.
func (e *Endpoint) CauseFor(ctx context.Context, aceID string) (cause access.Cause, err error) {
	err = e.diagnosed().Observe(ctx, e.config.Clock(), func(o diagnosis.Observer) error {
		cause, err = o.OfPeer(aceID)
		return err
	})
	return cause, err
}

// Delays is for ace's own front ends. It returns a cause for each peer whose last message has
// failed. Code: storage_failed.
func (e *Endpoint) Delays(ctx context.Context) (delays []diagnosis.Delay, err error) {
	err = e.diagnosed().Observe(ctx, e.config.Clock(), func(o diagnosis.Observer) error {
		delays, err = o.Delays()
		return err
	})
	return delays, err
}

func (e *Endpoint) causeObserver(tx *store.Tx) diagnosis.Observer {
	return diagnosis.Observer{Endpoint: e.diagnosed(), Tx: tx, Now: e.config.Clock()}
}
