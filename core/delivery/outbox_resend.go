package delivery

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// 06#outbox-sender makes a rejection with unknown_prekey final if it names the current published
// prekey. An identity's old installation sends such a receipt for a packet that only the new one
// can open. The message is therefore queued again when the peer has a newer descriptor.

const (
	maxResends = 5
	// resendCheckSeconds is the time between one process's lookups for a newer descriptor.
	resendCheckSeconds = 600
)

// mayResend reports whether a message was rejected with unknown_prekey and can be sent again.
// A feature repeats its own control messages, the copy of a file is gone, and the thread of
// a profile rule may move on.
func (n *Node) mayResend(e store.OutboxEntry) bool {
	_, governed := n.profiles.Rule(e.Type)
	return e.State == store.Rejected && e.RemoteCode == string(fault.UnknownPrekey) && !e.Control && e.Type != file.ID && !governed
}

// UndecryptedPeers returns the peers for [Node.Resend]. Code: storage_failed.
func (n *Node) UndecryptedPeers(ctx context.Context) (peers []string, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		list, err := tx.Undecrypted()
		for _, u := range list {
			peers = append(peers, u.Peer)
		}
		return err
	})
	slices.Sort(peers)
	return slices.Compact(peers), err
}

// Resend looks up a peer that could not decrypt messages, and queues them again if it has a
// newer descriptor. They keep their IDs and their expiry.
//
// Codes: storage_failed, lock_busy, and those of [Node.Lookup].
func (n *Node) Resend(ctx context.Context, id string, now int64) error {
	var unanswered error
	if !n.resendChecks.IsRecent(id, now, resendCheckSeconds) {
		n.resendChecks.Add(id, now)
		_, unanswered = n.Lookup(ctx, id, now)
	}
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		p, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		list, err := tx.Undecrypted()
		for i := 0; err == nil && i < len(list); i++ {
			if list[i].Peer == id {
				err = n.resend(tx, list[i], p, now)
			}
		}
		return err
	})
	return errors.Join(err, unanswered)
}

func (n *Node) resend(tx *store.Tx, u store.Undecrypted, p peers.Peer, now int64) error {
	e, err := findEntry(tx, u.MessageID)
	if err != nil {
		return err
	}
	if !n.mayResend(e) || now >= ExpiresAt(e) {
		return tx.DropUndecrypted(e.MessageID)
	}
	if !p.Usable(now) || p.Agent.IssuedAt <= u.IssuedAt {
		return nil
	}
	err = tx.ForFeature().Try(func() error {
		if err := n.features.Decide(tx, subjectOf(e), feature.Retry, now); err != nil {
			return err
		}
		if err := n.checkMayQueue(tx, subjectOf(e), now); err != nil {
			return err
		}
		n.resumed.Add(1)
		return requeue(tx, &e, now)
	})
	if errors.Is(err, fault.NotPermitted) { // the contact or the membership has ended
		return tx.DropUndecrypted(e.MessageID)
	}
	return err
}

// requeue makes a settled message pending and due.
func requeue(tx *store.Tx, e *store.OutboxEntry, now int64) error {
	e.State, e.SettledAt, e.NextAttemptAt, e.Restored = store.Pending, 0, now, false
	e.Relay, e.Reason, e.LastError, e.RemoteCode = "", "", "", ""
	if err := tx.ForgetRejections(e.MessageID); err != nil {
		return err
	}
	return tx.SaveOutbox(*e)
}
