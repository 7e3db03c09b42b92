package core

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Thread is a negotiation between a buyer and a seller in the commerce profile
// (commerce#threads).
type Thread struct {
	ThreadID string // untrusted; chosen by the party that opened the thread
	Peer     string // ACE ID
	PeerName string
	State    commerce.State
	Role     commerce.Role // this identity's role
	// Enabled reports whether the commerce profile is enabled. If not, this
	// identity cannot send or accept the thread's messages.
	Enabled bool
	// Next lists the messages that either party may send in this state. It is
	// empty unless Enabled is true.
	Next []commerce.Move
	// Pending is the ID of the outgoing message that awaits its receipt, or "".
	// The thread is busy until the receipt arrives.
	Pending string
	// Held lists the IDs of outgoing messages that await approval. They do not
	// make the thread busy.
	Held      []string
	Entries   int // number of messages in the history
	UpdatedAt int64
	// ExpiresAt is the expiry stated by the unanswered rfq or offer
	// (commerce#messages). It is 0 if the message states none or is no longer
	// stored.
	ExpiresAt int64
	Expired   bool // ExpiresAt has passed; advisory only, messages are still accepted
}

// MyTurn reports whether this identity may send the next message now.
func (t Thread) MyTurn() bool {
	mine := func(m commerce.Move) bool { return m.By == t.Role }
	return t.Pending == "" && slices.ContainsFunc(t.Next, mine)
}

// ThreadEntry is an accepted message of a thread.
type ThreadEntry struct {
	Type      string
	MessageID string
	Timestamp int64
	From      string // ACE ID
}

// Threads returns the commerce threads with a peer, or with all peers if peer is
// "", most recently updated last. A thread whose opening message still awaits
// its receipt is listed as idle, with no history.
func (e *Endpoint) Threads(ctx context.Context, peer string) (list []Thread, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		rows, err := tx.Threads(profile.CommerceID, peer)
		if err != nil {
			return err
		}
		opening, err := e.openings(tx, now)
		if err != nil {
			return err
		}
		for _, row := range opening {
			if peer == "" || row.Peer == peer {
				rows = append(rows, row)
			}
		}
		slices.SortStableFunc(rows, func(a, b store.Thread) int { return cmp.Compare(a.HeadAt, b.HeadAt) })
		for _, row := range rows {
			t, err := e.threadOf(tx, row, now)
			if err != nil {
				return err
			}
			list = append(list, t)
		}
		return nil
	})
	return list, err
}

// openings returns the threads that have no history because their opening
// message awaits its receipt.
func (e *Endpoint) openings(tx *store.Tx, now int64) (list []store.Thread, err error) {
	waiting, err := tx.PendingOf(commerce.RFQ, e.ACEID(), now-wire.OfflineWindowSeconds)
	for _, row := range waiting {
		_, known, err := tx.Thread(profile.CommerceID, row.Peer, row.ThreadID)
		if err != nil {
			return nil, err
		}
		if !known {
			row.State = string(commerce.Idle)
			list = append(list, row)
		}
	}
	return list, err
}

// ThreadPeers returns the peers that have a commerce thread with the given ID.
// Thread IDs are unique only per peer.
func (e *Endpoint) ThreadPeers(ctx context.Context, threadID string) (peers []string, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		if peers, err = tx.ThreadPeers(profile.CommerceID, threadID); err != nil {
			return err
		}
		opening, err := e.openings(tx, now)
		for _, row := range opening {
			if row.ThreadID == threadID {
				peers = append(peers, row.Peer)
			}
		}
		slices.Sort(peers)
		return err
	})
	return peers, err
}

// Thread returns a commerce thread and its history, oldest entry first. Code:
// invalid_argument when there is none.
func (e *Endpoint) Thread(ctx context.Context, peer, threadID string) (t Thread, history []ThreadEntry, err error) {
	now, err := e.now()
	if err != nil {
		return t, nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		row, err := e.threadRow(tx, peer, threadID, now)
		if err != nil {
			return err
		}
		if t, err = e.threadOf(tx, row, now); err != nil {
			return err
		}
		entries, err := tx.ThreadEntries(profile.CommerceID, peer, threadID, 0)
		for _, entry := range slices.Backward(entries) {
			history = append(history, ThreadEntry{Type: entry.Type, MessageID: entry.MessageID, Timestamp: entry.Timestamp, From: entry.Sender})
		}
		return err
	})
	return t, history, err
}

func (e *Endpoint) threadRow(tx *store.Tx, peer, threadID string, now int64) (store.Thread, error) {
	row, ok, err := tx.Thread(profile.CommerceID, peer, threadID)
	if err != nil || ok {
		return row, err
	}
	opening, err := e.openings(tx, now)
	if err != nil {
		return row, err
	}
	i := slices.IndexFunc(opening, func(o store.Thread) bool { return o.Peer == peer && o.ThreadID == threadID })
	if i < 0 {
		return row, fault.New(fault.InvalidArgument, "no thread %.80q with %s", threadID, peer)
	}
	return opening[i], nil
}

func (e *Endpoint) threadOf(tx *store.Tx, row store.Thread, now int64) (t Thread, err error) {
	t = Thread{
		ThreadID: row.ThreadID, Peer: row.Peer, State: commerce.State(row.State), Role: commerce.Seller,
		Entries: row.Entries, UpdatedAt: row.HeadAt,
	}
	if _, t.Enabled = e.profiles.Type(commerce.RFQ); t.Enabled {
		t.Next = commerce.Next(t.State)
	}
	if row.Opener == e.ACEID() {
		t.Role = commerce.Buyer
	}
	if t.PeerName, err = tx.Name(row.Peer); err != nil {
		return t, err
	}
	if t.Pending, err = e.node.PendingOn(tx, row.Peer, row.ThreadID, now); err != nil {
		return t, err
	}
	if t.Held, err = heldOn(tx, row.Peer, row.ThreadID); err != nil {
		return t, err
	}
	return t, e.addExpiry(tx, &t, now)
}

// heldOn returns the IDs of a thread's commerce messages that await approval.
// Other message types do not affect the thread.
func heldOn(tx *store.Tx, peer, threadID string) (ids []string, err error) {
	held, err := tx.HeldOn(peer, threadID)
	for _, h := range held {
		if slices.Contains(commerce.Rule{}.Types(), h.Type) {
			ids = append(ids, h.MessageID)
		}
	}
	return ids, err
}

// Reference returns the body member with which the next message of messageType
// must refer to an earlier message in the thread, and the ID to put there
// (commerce#references). member is "" if the type needs no reference. messageID
// is "" if the thread has no such earlier message.
func (e *Endpoint) Reference(ctx context.Context, peer, threadID, messageType string) (member, messageID string, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		t, err := delivery.Threads(tx, profile.CommerceID, e.ACEID()).Thread(peer, threadID)
		member, messageID = commerce.Reference(messageType, t)
		return err
	})
	return member, messageID, err
}

// pruneThreads deletes threads past their retention period
// (commerce#bounds-and-retention).
func (e *Endpoint) pruneThreads(ctx context.Context, now int64) error {
	return e.store.Update(ctx, func(tx *store.Tx) error {
		_, err := tx.DeleteThreads(profile.CommerceID, commerce.DeletableBefore(now))
		return err
	})
}
