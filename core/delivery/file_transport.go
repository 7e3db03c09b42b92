package delivery

import (
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/store"
)

// This file chooses the transport of a file, by one rule: the content waits at the relay where
// the file's message waits. An upload is therefore used only if the recipient's first relay is
// also one of the sender's. Otherwise the content goes in parts, which take the route of a text.
// In both cases, the recipient needs neither another relay nor the sender's descriptor.

// reviewSeconds is the least time between two checks of a peer's posted offers, and between two
// checks whether uploads have become possible.
const reviewSeconds = 30

// sharedRelay returns the relay for uploads to the peer, or "". The identity's descriptor must
// list it, because earlier releases download from no other. known is false if a descriptor is
// missing.
func (u *uploader) sharedRelay(ctx context.Context) (relay string, known bool) {
	own, err := u.n.needOwnAgent(ctx, u.clock())
	if err != nil {
		return "", false
	}
	peer, err := u.n.peers.View(ctx, u.peer, u.clock())
	if err != nil {
		return "", false
	}

	relay = peer.FirstRelay()
	if u.n.isOwnRelay(relay) && slices.Contains(own.Relays, relay) {
		return relay, true
	}
	return "", peer.Agent != nil
}

// setTransport gives active outgoing files a transport. It skips a file whose transport has
// changed since the caller read it.
func setTransport(tx *store.Tx, to transfer.Way, files ...store.File) error {
	for _, asRead := range files {
		f, _, err := tx.SentFile(asRead.Peer, asRead.MessageID)
		if err != nil {
			return err
		}
		if f.Way != asRead.Way || !transfer.Active(f.State) {
			continue
		}

		switch {
		case f.Damaged != nil: // the planner of parts reports the damage
			err = tx.Uploads().SendByParts(f.MessageID)
		case f.Way != to:
			f.Way = to
			err = reopen(tx, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// giveUpUploads sends an offered file in parts for the rest of its lifetime.
func giveUpUploads(tx *store.Tx, f store.File) error {
	f.Way = transfer.ByParts
	f.Source.Lost = transfer.MaxUploads
	return reopen(tx, f)
}

// reopen saves a file whose content has to leave again.
func reopen(tx *store.Tx, f store.File) error {
	entry, err := findEntry(tx, f.MessageID)
	if err != nil {
		return err
	}

	f.State = transfer.Next(f.State, transfer.PartsLost)
	if err := tx.SaveFile(f); err != nil {
		return err
	}

	// Saving the unchanged entry makes the store record that the message is no longer relayed.
	return tx.SaveOutbox(entry)
}

// isOffered reports whether the message of an outgoing file travels as an offer.
func isOffered(f store.File) bool {
	return f.Way == transfer.ByUpload && f.State == store.FilePosted && f.Source != nil
}

func lostUploads(f store.File) int {
	if f.Source == nil {
		return 0
	}
	return f.Source.Lost
}

// canUpload reports whether f may go to a relay that accepts uploads of up to limit bytes.
func canUpload(f store.File, limit int64) bool {
	fits := filestream.SealedSize(f.Size) <= limit
	hasUploadsLeft := lostUploads(f) < transfer.MaxUploads
	return f.Damaged == nil && fits && hasUploadsLeft
}

// Choose starts the lifetime of each new file and gives it a transport. It also reviews the offers
// that have no outcome.
func (u *uploader) Choose(ctx context.Context) error {
	var undecided []store.File
	var hasUnstarted bool
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		hasUnstarted, err = tx.Uploads().HasUnstarted(u.peer)
		if err != nil {
			return err
		}
		undecided, err = tx.Uploads().FilesToUpload(u.peer, transfer.Undecided, 0, math.MaxInt64, math.MaxInt32)
		return err
	})
	if err != nil {
		return err
	}

	if hasUnstarted || len(undecided) > 0 {
		if err := u.startFiles(ctx, undecided); err != nil {
			return err
		}
	}
	return u.reviewOffers(ctx)
}

// startFiles starts the lifetime of the new files, and gives a transport to those in undecided.
func (u *uploader) startFiles(ctx context.Context, undecided []store.File) (err error) {
	var limit int64
	if len(undecided) > 0 {
		limit, err = u.largestUpload(ctx)
		if err != nil {
			return err
		}
	}
	defer u.n.AnnounceFileWork()

	// A later call repeats what a power failure undoes.
	return u.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error {
		start, err := (&attempt{now: u.clock()}).windowStart(tx)
		if err != nil {
			return err
		}
		if err := tx.Uploads().Start(u.peer, start); err != nil {
			return err
		}

		for _, f := range undecided {
			transport := transfer.ByParts
			if canUpload(f, limit) {
				transport = transfer.ByUpload
			}
			if err := setTransport(tx, transport, f); err != nil {
				return err
			}
		}
		return nil
	})
}

// isReviewDue reports whether the check that was scheduled for the given time should run.
func isReviewDue(at, now int64) bool {
	clockWentBack := at > now+reviewSeconds
	return at <= now || clockWentBack
}

// reviewOffers checks the offers that have no outcome. It withdraws those whose relay is no
// longer shared, and lists those whose upload needs renewal.
func (u *uploader) reviewOffers(ctx context.Context) error {
	now := u.clock()
	if !isReviewDue(u.reviewAfter, now) {
		return nil
	}
	u.reviewAfter = now + reviewSeconds

	var posted []store.File
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		posted, err = tx.Uploads().PostedFiles(u.peer, transfer.ByUpload, math.MaxInt32)
		return err
	})
	if err != nil {
		return err
	}
	if len(posted) == 0 {
		return nil
	}

	shared, known := u.sharedRelay(ctx)
	var atFormerRelay, renewals []store.File
	var staying []string
	for _, f := range posted {
		if !isOffered(f) {
			continue
		}
		if known && f.Source.Relay != shared {
			atFormerRelay = append(atFormerRelay, f)
			continue
		}

		staying = append(staying, f.MessageID)
		if now-f.Source.RenewedAt >= transfer.RenewalSeconds {
			renewals = append(renewals, f)
		}
	}

	u.mu.Lock()
	u.renewals = renewals
	u.mu.Unlock()

	if err := u.followOffers(ctx, staying); err != nil {
		return err
	}
	if len(atFormerRelay) == 0 {
		return nil
	}

	defer u.n.AnnounceFileWork()
	return u.n.store.Update(ctx, func(tx *store.Tx) error { return withdrawOffers(tx, atFormerRelay) })
}

// followOffers changes files to parts if their offer and their upload are at different relays,
// as after a failover.
func (u *uploader) followOffers(ctx context.Context, ids []string) error {
	var separated []store.File
	err := u.n.store.View(ctx, func(tx *store.Tx) error {
		for _, id := range ids {
			f, _, err := tx.SentFile(u.peer, id)
			if err != nil {
				return err
			}
			if !isOffered(f) {
				continue
			}

			entry, err := findEntry(tx, id)
			if err != nil {
				return err
			}
			if entry.Relay != "" && entry.Relay != f.Source.Relay {
				separated = append(separated, f)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(separated) == 0 {
		return nil
	}

	defer u.n.AnnounceFileWork()
	return u.leaveUpload(ctx, separated, nil)
}

// leaveUpload changes files to parts, and delays their next upload. cause may be nil.
func (u *uploader) leaveUpload(ctx context.Context, files []store.File, cause error) error {
	for _, f := range files {
		u.pause(f.MessageID, cause)
	}
	return u.n.store.Update(ctx, func(tx *store.Tx) error { return setTransport(tx, transfer.ByParts, files...) })
}

// ReplaceOffers changes all offered files to parts, and returns their recipients. The identity
// calls it before it unregisters, because its relays then delete its uploads.
func (u uploads) ReplaceOffers(ctx context.Context) (peers []string, err error) {
	if !u.n.store.HasHadFiles() {
		return nil, nil
	}

	err = u.n.store.Update(ctx, func(tx *store.Tx) error {
		files, err := tx.FilesToSend()
		if err != nil {
			return err
		}

		for _, f := range files {
			if !isOffered(f) {
				continue
			}
			peers = append(peers, f.Peer)
			if err := giveUpUploads(tx, f); err != nil {
				return err
			}
		}
		return nil
	})

	slices.Sort(peers)
	return slices.Compact(peers), err
}

// withdrawOffers makes offered files wait for another upload.
func withdrawOffers(tx *store.Tx, files []store.File) error {
	for _, f := range files {
		current, _, err := tx.SentFile(f.Peer, f.MessageID)
		if err != nil {
			return err
		}
		if !isOffered(current) {
			continue
		}

		if err := reopen(tx, current); err != nil {
			return err
		}
	}
	return nil
}

// withdrawOffersTo withdraws the offers to a blocked peer. Their uploads are then released
// unless another recipient needs them, and are not repeated until the peer is unblocked.
func withdrawOffersTo(tx *store.Tx, peer string) error {
	files, err := tx.Uploads().PostedFiles(peer, transfer.ByUpload, math.MaxInt32)
	if err != nil {
		return err
	}
	return withdrawOffers(tx, files)
}

// NoteInboxRead does nothing.
//
// Deprecated: The transport of a file no longer depends on when the inbox was read.
func (u uploads) NoteInboxRead(int64) {}

// leaveParts changes large files from parts to an upload. Their parts have failed if partsFailed
// is set, and otherwise wait for space at the relay. It reports whether this uploader will upload
// the files, in which case the caller need not report the failure.
func (u *uploader) leaveParts(ctx context.Context, partsFailed bool) (uploadFollows bool, err error) {
	now := u.clock()
	if !isReviewDue(u.uploadsAfter, now) {
		return false, nil
	}

	var files []store.File
	err = u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		files, err = tx.Uploads().LargeFilesInParts(u.peer, maxRoundFiles)
		return err
	})
	if err != nil {
		return false, err
	}

	// Parts that only wait for their recipient are better than an upload that has just failed.
	isPaused := func(f store.File) bool { return u.isPaused(f.MessageID) }
	if !partsFailed {
		files = slices.DeleteFunc(files, isPaused)
	}
	if len(files) == 0 {
		return false, nil
	}

	limit, err := u.largestUpload(ctx)
	if err != nil {
		return false, err
	}
	files = slices.DeleteFunc(files, func(f store.File) bool { return !canUpload(f, limit) })
	if len(files) == 0 {
		u.uploadsAfter = now + reviewSeconds
		return false, nil
	}

	defer u.n.AnnounceFileWork()
	err = u.n.store.Update(ctx, func(tx *store.Tx) error { return setTransport(tx, transfer.ByUpload, files...) })
	if err != nil {
		return false, err
	}

	retriesAfterPause := u.mode == Paced
	return retriesAfterPause || !slices.ContainsFunc(files, isPaused), nil
}

// afterParts returns the result of a round that has posted parts or an announcement. It drops
// the round's failure if the files can be uploaded instead.
func (s *FileSender) afterParts(ctx context.Context, failure error) (more bool, err error) {
	if failure == nil {
		return true, nil
	}
	uploadMayHelp := s.uploader != nil && ctx.Err() == nil && !isStoreFailure(failure)
	if !uploadMayHelp {
		return true, failure
	}

	uploadFollows, err := s.uploader.leaveParts(ctx, true)
	if err != nil {
		return true, err
	}
	if !uploadFollows {
		return true, failure
	}
	return true, nil
}

// whenIdle handles a round that could post nothing. Any remaining parts were refused as too large,
// or wait for receipts. Their files change to an upload, unless receipts are still arriving.
func (s *FileSender) whenIdle(ctx context.Context, heardAt, now int64) error {
	if s.uploader == nil {
		return nil
	}

	refused := s.skip.from != 0
	receiptsWillHelp := !refused && s.mode == Paced && s.pace.Reading(s.started, heardAt, now)
	if receiptsWillHelp {
		return nil
	}

	uploadFollows, err := s.uploader.leaveParts(ctx, refused)
	if err != nil {
		return err
	}
	if uploadFollows {
		s.skip = skippedFiles{}
	}
	return nil
}

// renewLifetimes starts the lifetime of all files to a peer again after progress.
func renewLifetimes(tx *store.Tx, peer string, now int64) error {
	if err := tx.RenewFileMessages(peer, now); err != nil {
		return err
	}
	return tx.Uploads().RenewUnattempted(peer, now)
}
