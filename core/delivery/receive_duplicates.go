package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// minSeenCapacity is the smallest capacity C that 06#deduplication allows.
const minSeenCapacity = 100_000

// senderShare sets the quota of one sender: Q = max(1, floor(C / 16)).
const senderShare = 16

// Verdict says whether a message was seen before (06#deduplication).
type Verdict string

// The verdicts.
const (
	VerdictNew           Verdict = "new"
	VerdictDuplicate     Verdict = "duplicate"
	VerdictBeyondHorizon Verdict = "beyond_horizon"
)

// SeenStore decides which messages were seen before. Its entries, its horizon H
// and the sender horizons H[from] are rows of the endpoint's store, changed in
// the caller's transaction (06#deduplication).
type SeenStore struct {
	Capacity int64 // C, in entries
}

// Start initialises a new store with H = F - 1.
//
// Code: storage_failed if the store has a delivery history but no horizon. A new
// horizon could let old packets pass as new.
func (s SeenStore) Start(tx *store.Tx, now int64) error {
	_, started, err := tx.SeenHorizon()
	if err != nil || started {
		return err
	}

	hasHistory, err := tx.HasHistory()
	if err != nil {
		return err
	}
	if hasHistory {
		return fault.New(fault.StorageFailed, "the store has delivered messages but no replay horizon")
	}
	return tx.SetSeenHorizon(seenFloor(now) - 1)
}

// Judge returns the verdict for a message and changes nothing.
func (s SeenStore) Judge(tx *store.Tx, e store.Seen) (Verdict, error) { return s.in(tx).judge(e) }

// Commit inserts a new message and applies the bounds in the order of
// 06#deduplication.
func (s SeenStore) Commit(tx *store.Tx, e store.Seen, now int64) error {
	return s.in(tx).commit(e, now)
}

// seenTx is the seen store within one transaction. No other writer can change the store
// meanwhile, so seenTx caches what it reads and most messages cost two statements.
type seenTx struct {
	SeenStore
	tx     *store.Tx
	peer   string // the sender that state describes; "" if state is not loaded
	state  store.SeenState
	folded bool // sender horizons were folded, and none has changed since
}

// in returns the seen store within tx.
func (s SeenStore) in(tx *store.Tx) *seenTx { return &seenTx{SeenStore: s, tx: tx} }

// read loads the state for a sender, unless it is cached.
func (s *seenTx) read(peer string) error {
	if s.peer == peer {
		return nil
	}

	s.peer = ""
	state, err := s.tx.SeenState(peer)
	if err != nil {
		return err
	}
	if !state.Started {
		return errNotStarted
	}

	s.state = state
	s.peer = peer
	return nil
}

// judge implements [SeenStore.Judge].
func (s *seenTx) judge(entry store.Seen) (Verdict, error) {
	seen, err := s.tx.HasSeen(entry.Peer, entry.MessageID)
	if err != nil {
		return "", err
	}
	if seen {
		return VerdictDuplicate, nil
	}

	if err := s.read(entry.Peer); err != nil {
		return "", err
	}
	beyondHorizon := entry.Timestamp <= s.state.Horizon
	beyondSenderHorizon := s.state.HasSenderHorizon && entry.Timestamp <= s.state.SenderHorizon
	if beyondHorizon || beyondSenderHorizon {
		return VerdictBeyondHorizon, nil
	}
	return VerdictNew, nil
}

// commit implements [SeenStore.Commit].
func (s *seenTx) commit(entry store.Seen, now int64) error {
	if err := s.read(entry.Peer); err != nil {
		return err
	}
	if err := s.tx.AddSeen(entry, &s.state); err != nil {
		s.peer = ""
		return err
	}
	if s.withinBounds(now) {
		return nil
	}

	s.peer = "" // applying the bounds invalidates the cached state
	if err := s.applyBounds(entry.Peer, now); err != nil {
		return err
	}
	s.folded = true
	return nil
}

// withinBounds reports whether all bounds hold, so that applying them changes nothing.
func (s *seenTx) withinBounds(now int64) bool {
	aboveFloor := s.state.Earliest >= seenFloor(now)
	withinQuota := s.state.OfSender <= s.quota()
	withinCapacity := s.state.Entries <= s.Capacity
	nothingToFold := s.folded || !s.state.SenderHorizons
	return aboveFloor && withinQuota && withinCapacity && nothingToFold
}

// applyBounds applies the bounds in their order.
func (s *seenTx) applyBounds(peer string, now int64) error {
	if err := s.applyFloor(s.tx, now); err != nil {
		return err
	}
	if err := s.applyQuota(s.tx, peer); err != nil {
		return err
	}
	if err := s.applyCapacity(s.tx); err != nil {
		return err
	}
	return s.foldSenderHorizons(s.tx)
}

// quota returns Q, the maximum number of entries per sender.
func (s SeenStore) quota() int64 { return max(1, s.Capacity/senderShare) }

// applyFloor is step 1, Floor. It removes the entries below F and raises H to the
// latest of them.
func (s SeenStore) applyFloor(tx *store.Tx, now int64) error {
	latest, found, err := tx.LatestSeenBefore(seenFloor(now))
	if err != nil || !found {
		return err
	}

	if err := tx.DeleteSeen(latest); err != nil {
		return err
	}
	return raiseHorizon(tx, latest)
}

// applyQuota is step 2, Sender quota. It evicts a sender's oldest entries until at most Q remain.
func (s SeenStore) applyQuota(tx *store.Tx, peer string) error {
	for {
		count, err := tx.SeenCountOf(peer)
		if err != nil {
			return err
		}
		if count <= s.quota() {
			return nil
		}

		oldest, _, err := tx.SmallestSeenOf(peer)
		if err != nil {
			return err
		}
		if err := evict(tx, oldest); err != nil {
			return err
		}
	}
}

// applyCapacity is step 3, Capacity. It evicts the oldest entries until at most C remain.
func (s SeenStore) applyCapacity(tx *store.Tx) error {
	for {
		count, err := tx.SeenCount()
		if err != nil {
			return err
		}
		if count <= s.Capacity {
			return nil
		}

		oldest, _, err := tx.SmallestSeen()
		if err != nil {
			return err
		}
		if err := evict(tx, oldest); err != nil {
			return err
		}
	}
}

// evict raises the sender's horizon to an entry's timestamp, and removes the sender's
// entries at or below that horizon.
func evict(tx *store.Tx, entry store.Seen) error {
	senderHorizon, err := tx.RaiseSenderHorizon(entry.Peer, entry.Timestamp)
	if err != nil {
		return err
	}
	return tx.DeleteSeenOf(entry.Peer, senderHorizon)
}

// foldSenderHorizons is step 4, Sender horizons. It deletes the sender horizons that H covers.
// If more than C remain, it raises H until at most C/2 do.
func (s SeenStore) foldSenderHorizons(tx *store.Tx) error {
	current, err := horizon(tx)
	if err != nil {
		return err
	}
	if err := tx.DeleteSenderHorizons(current); err != nil {
		return err
	}

	count, err := tx.CountSenderHorizons()
	if err != nil {
		return err
	}
	if count <= s.Capacity {
		return nil
	}

	lowest, err := tx.SenderHorizons(count - s.Capacity/2)
	if err != nil {
		return err
	}
	raised := max(current, lowest[len(lowest)-1].Horizon)

	if err := tx.SetSeenHorizon(raised); err != nil {
		return err
	}
	if err := tx.DeleteSeen(raised); err != nil {
		return err
	}
	return tx.DeleteSenderHorizons(raised)
}

// raiseHorizon sets H to timestamp, unless H is already later.
func raiseHorizon(tx *store.Tx, timestamp int64) error {
	current, err := horizon(tx)
	if err != nil {
		return err
	}
	return tx.SetSeenHorizon(max(current, timestamp))
}

// horizon returns H of a store that was started.
func horizon(tx *store.Tx) (int64, error) {
	current, started, err := tx.SeenHorizon()
	if err != nil {
		return 0, err
	}
	if !started {
		return 0, errNotStarted
	}
	return current, nil
}

var errNotStarted = fault.New(fault.StorageFailed, "the seen store was not started")

// seenFloor is F = now - 2 · OFFLINE_WINDOW_SECONDS.
func seenFloor(now int64) int64 { return now - 2*wire.OfflineWindowSeconds }
