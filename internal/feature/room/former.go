package room

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
)

// A peer may write to this identity if they share a room, or if the user has chosen the contact.
// The table room_contact has the peers that only rooms have admitted, and those that the user has
// chosen. Rooms restrict or end no other contact.

// graceSeconds is how long a former member stays admitted after it has confirmed the departure.
// Until then, its messages get a receipt that rejects them.
const graceSeconds = 30 * day

// markAdmitted records that a room has admitted a stranger. A petname from an earlier contact
// counts as the user's choice.
func (tx txn) markAdmitted(peer string) error {
	name, err := tx.Store.Petname(peer)
	if err != nil {
		return err
	}
	return tx.Run("INSERT INTO room_contact VALUES (?1, NOT ?2, 0, ?2) ON CONFLICT DO UPDATE SET review = NOT chosen, ends_at = 0", peer, name != "")
}

// contactChanged follows the user's decisions about a contact.
func (tx txn) contactChanged(peer string, change feature.ContactChange) error {
	if change == feature.Chosen || change == feature.Unblocked {
		if err := tx.queue().Wake(peer); err != nil {
			return err
		}
	}

	switch change {
	case feature.Chosen:
		return tx.choose(peer)
	case feature.Unblocked:
		return tx.Run("UPDATE room_member SET introduce_at = ? WHERE peer = ? AND NOT gone", tx.Now, peer)
	case feature.Joining: // the link may expire before the next review
		return tx.restartGrace(peer)
	case feature.StillJoining:
		return tx.repeatAdmission(peer)
	}
	return tx.unmark(peer)
}

// restartGrace makes a later review begin the grace period again.
func (tx txn) restartGrace(peer string) error {
	return tx.Run("UPDATE room_contact SET ends_at = 0 WHERE peer = ? AND ends_at > 0", peer)
}

// choose records that the user has made a peer a contact of their own. The peer need not be
// admitted yet.
func (tx txn) choose(peer string) error {
	byRoom, err := tx.Exists("SELECT 1 FROM room_contact WHERE peer = ? AND NOT chosen", peer)
	if err == nil {
		err = tx.unmark(peer)
	}
	if err == nil {
		err = tx.Run("INSERT INTO room_contact VALUES (?, 0, 0, 1)", peer)
	}
	if err != nil || !byRoom {
		return err
	}
	return tx.announceChoice(peer)
}

func (tx txn) unmark(peer string) error {
	if err := tx.Run("DELETE FROM room_contact WHERE peer = ?", peer); err != nil {
		return err
	}
	return tx.Run("DELETE FROM room_departure WHERE peer = ?", peer)
}

// forget drops the user's choice of a peer. The peer stays on the rosters, and is admitted again
// while it shares a room.
func (tx txn) forget(peer string) error {
	for _, query := range []string{
		"DELETE FROM room_invitation WHERE peer = ?1",
		"DELETE FROM room_contact WHERE peer = ?1 AND chosen",
		"INSERT OR IGNORE INTO room_contact SELECT peer, 1, 0, 0 FROM room_member JOIN room ON id = room WHERE peer = ?1 AND NOT gone AND state = 'member'",
	} {
		if err := tx.Run(query, peer); err != nil {
			return err
		}
	}
	return tx.Run("UPDATE room_member SET introduce_at = ? WHERE peer = ?", tx.Now, peer)
}

// recordDeparture remembers which contacts rest on a room until they end, and which files
// were posted in time. Call it before the member is marked as gone. If the member is this
// identity, it concerns all the others.
func (tx txn) recordDeparture(room, member string) error {
	if err := tx.Run(`INSERT OR IGNORE INTO room_departure SELECT peer, room FROM room_member CROSS JOIN room_contact USING (peer)
			WHERE room = ?1 AND NOT gone AND NOT chosen AND ?2 IN (peer, ?3)`, room, member, tx.self); err != nil {
		return err
	}
	return tx.posts().NoteArrivingFiles(room, member)
}

// isFormerMember reports whether only rooms have admitted a peer, and it shares none now.
func (tx txn) isFormerMember(peer string) (bool, error) {
	return tx.Exists(`SELECT 1 FROM room_contact WHERE peer = ?1 AND review AND NOT EXISTS (
		SELECT 1 FROM room_member JOIN room ON id = room WHERE peer = ?1 AND NOT gone AND state = 'member')`, peer)
}

// IsFormerMember reports whether a peer stays admitted only for control messages and receipts.
func (r Rooms) IsFormerMember(ctx context.Context, peer string) (former bool, err error) {
	err = r.view(ctx, func(tx txn) error {
		former, err = tx.isFormerMember(peer)
		return err
	})
	return former, err
}

// endContacts revokes the former members whose grace period has ended, and notifies them.
func (r Rooms) endContacts(ctx context.Context) error {
	var ended []string
	err := r.update(ctx, func(tx txn) error {
		ended = nil
		peers, err := tx.Texts("SELECT peer FROM room_contact WHERE review = 1")
		for i := 0; err == nil && i < len(peers); i++ {
			var due bool
			if due, err = tx.review(peers[i]); due && err == nil {
				ended, err = append(ended, peers[i]), tx.Contacts().End(peers[i])
			}
		}
		return err
	})
	for i := 0; err == nil && i < len(ended); i++ {
		_ = r.Endpoint.FeatureHost().NotifyRevoked(ctx, ended[i]) // as for ace contact revoke, one attempt is made
	}
	return err
}

// review starts or stops the grace period of a contact, and reports whether it has ended. A
// task delays its start. A later task does not extend it, because the former member can cause one
// at any time.
func (tx txn) review(peer string) (due bool, err error) {
	if shares, err := tx.sharesRoom(peer); err != nil {
		return false, err
	} else if shares {
		if err := tx.Run("UPDATE room_contact SET review = 0, ends_at = 0 WHERE peer = ?", peer); err != nil {
			return false, err
		}
		return false, tx.Run("DELETE FROM room_departure WHERE peer = ?", peer)
	}
	if inForce, err := tx.admissionInForce(peer); err != nil {
		return false, err
	} else if !inForce {
		return false, tx.unmark(peer)
	}
	if busy, err := tx.awaitsOutcome(peer); err != nil {
		return false, err
	} else if busy {
		return false, tx.restartGrace(peer)
	}
	endsAt := tx.Now + graceSeconds
	if hasTask, err := tx.queue().HasState("", peer); err != nil {
		return false, err
	} else if hasTask {
		endsAt += queue.LongLifetime
	}
	if err := tx.Run("UPDATE room_contact SET ends_at = ?1 WHERE peer = ?2 AND (ends_at = 0 OR ends_at > ?1)", endsAt, peer); err != nil {
		return false, err
	}
	return tx.Exists("SELECT 1 FROM room_contact WHERE peer = ? AND ends_at <= ?", peer, tx.Now)
}

// awaitsOutcome reports whether this identity's invitation, acceptance or pairing with a peer
// is unfinished.
func (tx txn) awaitsOutcome(peer string) (bool, error) {
	busy, err := tx.Exists("SELECT 1 FROM room_invitation WHERE peer = ? AND +expires_at > ? AND (outgoing OR own_name <> '')", peer, tx.Now)
	if err != nil || busy {
		return busy, err
	}
	rows, err := tx.Store.PairingsWith(peer)
	return slices.ContainsFunc(rows, func(p store.Pairing) bool {
		return tx.Now < p.ExpiresAt && (p.State == core.PairingWaiting || p.State == core.PairingConfirming || p.State == core.PairingAnswering)
	}), err
}

// admissionInForce reports whether there is an admission to end. A blocked or forgotten peer
// has one while it holds a permit, which admits it again (05#admission-recovery). A
// revocation leaves no permit, and a pending request is the user's own.
func (tx txn) admissionInForce(peer string) (bool, error) {
	state, err := tx.admission(peer)
	if err != nil || state == admission.Admitted || state == admission.Pending {
		return state == admission.Admitted, err
	}
	_, issued, err := tx.Store.Permit(peer, store.PermitIssued)
	return issued, err
}
