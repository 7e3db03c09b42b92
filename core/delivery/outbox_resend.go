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
func (n *Node) mayResend(entry store.OutboxEntry) bool {
	undecrypted := entry.State == store.Rejected && entry.RemoteCode == string(fault.UnknownPrekey)
	if !undecrypted {
		return false
	}

	// A feature repeats its own control messages. The copy of a rejected file is gone. A thread
	// that a profile rule governs may have moved on.
	_, governed := n.profiles.Rule(entry.Type)
	return !entry.Control && entry.Type != file.ID && !governed
}

// UndecryptedPeers returns the peers that could not decrypt a message, for [Node.Resend].
//
// Code: storage_failed.
func (n *Node) UndecryptedPeers(ctx context.Context) (peers []string, err error) {
	var rejections []store.Undecrypted
	err = n.store.View(ctx, func(tx *store.Tx) error {
		rejections, err = tx.Undecrypted()
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, rejection := range rejections {
		peers = append(peers, rejection.Peer)
	}
	slices.Sort(peers)
	return slices.Compact(peers), nil
}

// Resend looks up a peer that could not decrypt messages, and queues them again if it has a
// newer descriptor. They keep their IDs and their expiry.
//
// Codes: storage_failed, lock_busy, and those of [Node.Lookup].
func (n *Node) Resend(ctx context.Context, id string, now int64) error {
	// The cached descriptor may be new enough, so a failed lookup is only reported.
	var lookupErr error
	if !n.resendChecks.IsRecent(id, now, resendCheckSeconds) {
		n.resendChecks.Add(id, now)
		_, lookupErr = n.Lookup(ctx, id, now)
	}

	err := n.store.Update(ctx, func(tx *store.Tx) error {
		peer, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		rejections, err := tx.Undecrypted()
		if err != nil {
			return err
		}

		for _, rejection := range rejections {
			if rejection.Peer != id {
				continue
			}
			if err := n.resend(tx, rejection, peer, now); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, lookupErr)
}

// resend queues a rejected message again if the peer has published a descriptor since. It
// forgets the rejection of a message that can no longer be sent.
func (n *Node) resend(tx *store.Tx, rejection store.Undecrypted, peer peers.Peer, now int64) error {
	entry, err := findEntry(tx, rejection.MessageID)
	if err != nil {
		return err
	}
	if !n.mayResend(entry) || now >= ExpiresAt(entry) {
		return tx.DropUndecrypted(entry.MessageID)
	}

	hasNewerDescriptor := peer.Usable(now) && peer.Agent.IssuedAt > rejection.IssuedAt
	if !hasNewerDescriptor {
		return nil
	}

	err = tx.ForFeature().Try(func() error {
		if err := n.features.Decide(tx, subjectOf(entry), feature.Retry, now); err != nil {
			return err
		}
		if err := n.checkMayQueue(tx, subjectOf(entry), now); err != nil {
			return err
		}

		n.resumed.Add(1)
		return requeue(tx, &entry, now)
	})
	if errors.Is(err, fault.NotPermitted) { // the contact or the membership has ended
		return tx.DropUndecrypted(entry.MessageID)
	}
	return err
}

// requeue makes a settled message pending and due, and clears its earlier results.
func requeue(tx *store.Tx, entry *store.OutboxEntry, now int64) error {
	entry.State = store.Pending
	entry.NextAttemptAt = now

	entry.SettledAt = 0
	entry.Restored = false
	entry.Relay = ""
	entry.Reason = ""
	entry.LastError = ""
	entry.RemoteCode = ""

	if err := tx.ForgetRejections(entry.MessageID); err != nil {
		return err
	}
	return tx.SaveOutbox(*entry)
}
