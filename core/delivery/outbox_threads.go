package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// PendingOn returns the ID of the pending governed message that makes a thread busy, or
// "" if the thread is free (08#sender-state-and-busy-threads). A message whose retry
// window has ended does not count, even if its expiry is not stored yet. Nor does a
// message without a thread.
func (n *Node) PendingOn(tx *store.Tx, peer, threadID string, now int64) (string, error) {
	return tx.PendingOn(peer, threadID, n.profiles.Governed(), now-wire.OfflineWindowSeconds)
}

// checkBusy fails with thread_busy if the thread is busy.
func (n *Node) checkBusy(tx *store.Tx, peer, threadID string, now int64) error {
	pending, err := n.PendingOn(tx, peer, threadID, now)
	if err != nil {
		return err
	}

	if pending != "" {
		return fault.New(fault.ThreadBusy, "message %s on thread %.80q is still waiting for its receipt", pending, threadID)
	}
	return nil
}

// Threads returns the thread store of a profile's rules. local is this identity's ACE
// ID.
func Threads(tx *store.Tx, profileID, local string) profile.Threads {
	return threads{tx: tx, profile: profileID, local: local}
}

// threads implements [profile.Threads] in one transaction.
type threads struct {
	tx      *store.Tx
	profile string // the profile's ID
	local   string // this identity's ACE ID
}

// Thread returns a thread with the last two entries of its history.
func (s threads) Thread(peer, threadID string) (profile.Thread, error) {
	row, found, err := s.tx.Thread(s.profile, peer, threadID)
	if err != nil {
		return profile.Thread{}, err
	}
	if !found {
		return profile.Thread{}, nil
	}

	newest, err := s.tx.ThreadEntries(s.profile, peer, threadID, 2)
	if err != nil {
		return profile.Thread{}, err
	}

	thread := profile.Thread{State: row.State, Length: row.Entries, Opener: row.Opener}
	if len(newest) > 0 {
		thread.Head = entryOf(newest[0])
	}
	if len(newest) > 1 {
		thread.Before = entryOf(newest[1])
	}
	return thread, nil
}

func entryOf(e store.ThreadEntry) profile.ThreadEntry {
	return profile.ThreadEntry{Type: e.Type, MessageID: e.MessageID, Timestamp: e.Timestamp, From: e.Sender}
}

// CountOpen returns how many threads with a peer are not in a final state.
func (s threads) CountOpen(peer string) (int, error) { return s.tx.CountOpenThreads(s.profile, peer) }

// Append adds an entry to a thread, unless it is already in the history.
func (s threads) Append(peer, threadID string, entry profile.ThreadEntry, state string, final bool) error {
	known, err := s.tx.HasThreadEntry(s.profile, peer, entry.From, entry.MessageID)
	if err != nil {
		return err
	}
	if known {
		return nil
	}

	thread, found, err := s.tx.Thread(s.profile, peer, threadID)
	if err != nil {
		return err
	}
	if !found {
		thread = store.Thread{Profile: s.profile, Peer: peer, ThreadID: threadID, Opener: entry.From}
	}

	thread.State = state
	thread.Final = final
	thread.HeadAt = entry.Timestamp
	thread.Entries++
	if entry.From == s.local {
		thread.Sent = true
	}

	return s.tx.SaveThread(thread, store.ThreadEntry{
		Type:      entry.Type,
		MessageID: entry.MessageID,
		Timestamp: entry.Timestamp,
		Sender:    entry.From,
	})
}
