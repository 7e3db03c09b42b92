package delivery

import (
	"slices"

	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
)

// maxSetbacks limits how often a file's parts are sent again without progress, so that a
// peer that confirms nothing cannot make the sender upload without end.
const maxSetbacks = 50

// isIncomplete reports whether a receipt says that the file of entry e lacks parts.
func isIncomplete(e store.OutboxEntry, b *ReceiptBody) bool {
	return e.Type == file.ID && b.Code == string(filepart.Incomplete)
}

// processIncomplete asks for a sync, at most once per attempt of the file's message. The
// receipt itself says nothing about the parts in flight, because it may answer an
// attempt that was made before them.
func (in *incoming) processIncomplete(tx *store.Tx, e store.OutboxEntry) error {
	in.result.Transfer = true
	defer in.n.AnnounceFileWork()

	f, _, err := tx.SentFile(e.Peer, e.MessageID)
	if err != nil {
		return err
	}
	sendingParts := f.Damaged == nil && transfer.Active(f.State) && f.Way == transfer.ByParts
	alreadySynced := f.SyncedAt > e.Attempts
	if !sendingParts || alreadySynced {
		return nil
	}

	route, err := tx.FileRoute(e.Peer)
	if err != nil {
		return err
	}
	answersAnnouncement := e.Attempts <= 1 && f.State == store.FileOpen
	if !answersAnnouncement {
		route.SyncFile = f.MessageID
		f.SyncedAt = e.Attempts + 1
	}

	if err := tx.SaveFile(f); err != nil {
		return err
	}
	return in.noteHeard(tx, route)
}

// noteHeard saves a route whose peer has answered.
func (in *incoming) noteHeard(tx *store.Tx, r store.FileRoute) error {
	r.HeardAt = in.now
	return tx.SaveFileRoute(r)
}

// processFlightReceipt applies the receipt for a part or a sync. Any other is ignored.
func (in *incoming) processFlightReceipt(tx *store.Tx) error {
	answered, found, err := tx.Flight(in.packet.From, in.receipt.MessageID)
	if err != nil {
		return err
	}
	if !found {
		return nil
	}

	in.result.Transfer = true
	defer in.n.AnnounceFileWork()

	route, err := tx.FileRoute(answered.Peer)
	if err != nil {
		return err
	}

	switch {
	case isPrekeyMiss(in.receipt):
		err = in.applyPrekeyMiss(tx, answered)
	case in.receipt.Outcome == OutcomeRejected:
		err = in.endTransfer(tx, answered.FileID, in.receipt.Code)
	case answered.Part == store.SyncPart:
		err = in.applySync(tx, answered)
	default:
		err = in.applyConfirmation(tx, answered)
	}
	if err != nil {
		return err
	}
	return in.noteHeard(tx, route)
}

// applyPrekeyMiss makes a packet unsent again, and those after it, which were probably
// encrypted to the same prekey. The sender looks the peer up before it repeats them.
func (in *incoming) applyPrekeyMiss(tx *store.Tx, missed store.Flight) error {
	flights, err := tx.Flights(missed.Peer)
	if err != nil {
		return err
	}

	lost := slices.DeleteFunc(flights, func(f store.Flight) bool { return f.Seq < missed.Seq })
	hopeless, err := loseFlights(tx, lost)
	if err != nil {
		return err
	}

	if _, err := peers.DropHeldPrekey(tx, missed.Peer, in.receipt.Prekey); err != nil {
		return err
	}
	return in.giveUp(tx, hopeless)
}

// applyConfirmation records that the recipient has stored a part.
func (in *incoming) applyConfirmation(tx *store.Tx, answered store.Flight) error {
	f, _, err := tx.SentFile(answered.Peer, answered.FileID)
	if err != nil {
		return err
	}

	if f.Damaged == nil {
		err := in.noteProgress(tx, f, func(f *store.File) {
			f.Add(answered.Part, in.now)
			f.Setbacks = 0
		})
		if err != nil {
			return err
		}
	}
	return tx.DeleteFlight(answered.MessageID)
}

// noteProgress applies progress to a file and saves it. The message needs no retry while its
// content is flowing. Progress starts the lifetime of all files to the peer again, so that
// none expires while it waits its turn.
func (in *incoming) noteProgress(tx *store.Tx, f store.File, apply func(*store.File)) error {
	const hour = 3600
	lifetime := in.n.lifetime.Load()
	firstProgressThisHour := in.now/hour != max(f.StartedAt, f.UpdatedAt)/hour
	if lifetime > 0 && firstProgressThisHour {
		if err := tx.ExtendFileDeadlines(f.Peer, lifetime, MaxLifetime, in.now); err != nil {
			return err
		}
	}

	apply(&f)

	entry, err := findEntry(tx, f.MessageID)
	if err != nil {
		return err
	}
	contentIsFlowing := f.State == store.FileOpen || f.Way == transfer.ByUpload
	if entry.Attempts > 0 && contentIsFlowing {
		entry.NextAttemptAt = in.now + firstDelay
	}
	if contentIsFlowing {
		entry.LastError = ""
	}

	if err := tx.SaveFile(f); err != nil {
		return err
	}
	if err := tx.SaveOutbox(entry); err != nil {
		return err
	}
	return renewLifetimes(tx, f.Peer, in.now)
}

// applySync handles the receipt for a sync. A relay delivers in order, so the earlier
// packets to the peer that are still unconfirmed were lost, or their receipts were.
func (in *incoming) applySync(tx *store.Tx, sync store.Flight) error {
	flights, err := tx.Flights(sync.Peer)
	if err != nil {
		return err
	}

	lost := slices.DeleteFunc(flights, func(f store.Flight) bool { return f.Seq > sync.Seq })
	hopeless, err := loseFlights(tx, lost)
	if err != nil {
		return err
	}

	f, _, err := tx.SentFile(sync.Peer, sync.FileID)
	if err != nil {
		return err
	}
	onlyMessageMissing := f.State == store.FilePosted && f.Parts == filepart.Count(f.Size)
	if f.Damaged == nil && onlyMessageMissing {
		// The message is lost, or it has overtaken a part. It follows the parts again.
		if err := setBack(tx, f, &hopeless); err != nil {
			return err
		}
	}

	return in.giveUp(tx, hopeless)
}

// giveUp ends the files that have had too many setbacks.
func (in *incoming) giveUp(tx *store.Tx, hopeless []string) error {
	for _, id := range hopeless {
		if err := in.endTransfer(tx, id, string(file.PartsLost)); err != nil {
			return err
		}
	}
	return nil
}

// loseFlights makes the parts of flights unsent again. It returns the files that have had
// too many setbacks.
func loseFlights(tx *store.Tx, flights []store.Flight) (hopeless []string, err error) {
	counted := map[string]bool{} // each file gets one setback, however many parts it has lost
	for _, flight := range flights {
		if err := tx.DeleteFlight(flight.MessageID); err != nil {
			return nil, err
		}
		if flight.Part == store.SyncPart || counted[flight.FileID] {
			continue
		}
		counted[flight.FileID] = true

		f, found, err := tx.SentFile(flight.Peer, flight.FileID)
		if err != nil {
			return nil, err
		}
		if !found || f.Damaged != nil {
			continue
		}
		if err := setBack(tx, f, &hopeless); err != nil {
			return nil, err
		}
	}
	return hopeless, nil
}

// setBack reopens a file, and adds it to hopeless if that has happened too often.
func setBack(tx *store.Tx, f store.File, hopeless *[]string) error {
	f.State = transfer.Next(f.State, transfer.PartsLost)
	f.Setbacks++
	if f.Setbacks > maxSetbacks {
		*hopeless = append(*hopeless, f.MessageID)
	}
	return tx.SaveFile(f)
}

// endTransfer rejects a file's message. code is the peer's answer to a part or a sync, or
// [file.PartsLost] if the sender gives up. The store deletes the flights of a settled
// message, so no later answer reaches this function.
func (in *incoming) endTransfer(tx *store.Tx, id, code string) error {
	entry, err := findEntry(tx, id)
	if err != nil {
		return err
	}
	entry.State = store.Rejected
	entry.SettledAt = in.now
	entry.RemoteCode = code

	// The caller reports the packet as the receipt for the file's message.
	body := &ReceiptBody{MessageID: entry.MessageID, Outcome: OutcomeRejected, Code: code}
	in.result.Transfer = false
	in.result.Receipt = &ReceiptEvent{From: entry.Peer, Body: body, At: in.now, Entry: entry}

	return tx.SaveOutbox(entry)
}
