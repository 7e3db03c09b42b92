package delivery

import (
	"cmp"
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
	p, err := u.n.peers.View(ctx, u.peer, u.clock())
	if relay = p.FirstRelay(); err == nil && u.n.isOwnRelay(relay) && slices.Contains(own.Relays, relay) {
		return relay, true
	}
	return "", err == nil && p.Agent != nil
}

// setTransport gives active outgoing files a transport. It skips a file whose transport has
// changed since the caller read it.
func setTransport(tx *store.Tx, to transfer.Way, files ...store.File) error {
	for _, read := range files {
		f, _, err := tx.SentFile(read.Peer, read.MessageID)
		switch {
		case err != nil, f.Way != read.Way, !transfer.Active(f.State):
		case f.Damaged != nil: // the planner of parts reports it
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
	f.Way, f.Source.Lost = transfer.ByParts, transfer.MaxUploads
	return reopen(tx, f)
}

// reopen saves a file whose content has to leave again. Its message is no longer relayed.
func reopen(tx *store.Tx, f store.File) error {
	f.State = transfer.Next(f.State, transfer.PartsLost)
	entry, err := findEntry(tx, f.MessageID)
	if err != nil {
		return err
	}
	if err := tx.SaveFile(f); err != nil {
		return err
	}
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

func canUpload(f store.File, limit int64) bool {
	return f.Damaged == nil && filestream.SealedSize(f.Size) <= limit && lostUploads(f) < transfer.MaxUploads
}

// Choose starts the lifetime of each new file and gives it a transport. It also reviews the offers
// that have no outcome.
func (u *uploader) Choose(ctx context.Context) error {
	var files []store.File
	var unstarted bool
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		if unstarted, err = tx.Uploads().HasUnstarted(u.peer); err == nil {
			files, err = tx.Uploads().FilesToUpload(u.peer, transfer.Undecided, 0, math.MaxInt64, math.MaxInt32)
		}
		return err
	})
	if err == nil && (unstarted || len(files) > 0) {
		var limit int64
		if len(files) > 0 {
			if limit, err = u.largestUpload(ctx); err != nil {
				return err
			}
		}
		// A later call repeats what a power failure undoes.
		err = u.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error {
			start, err := (&attempt{now: u.clock()}).windowStart(tx)
			if err == nil {
				err = tx.Uploads().Start(u.peer, start)
			}
			for _, f := range files {
				to := transfer.ByParts
				if canUpload(f, limit) {
					to = transfer.ByUpload
				}
				if err == nil {
					err = setTransport(tx, to, f)
				}
			}
			return err
		})
		u.n.AnnounceFileWork()
	}
	if err != nil {
		return err
	}
	return u.reviewOffers(ctx)
}

// reviewOffers checks the offers that have no outcome. It withdraws those whose relay is no
// longer shared, and lists those whose upload needs renewal.
func (u *uploader) reviewOffers(ctx context.Context) error {
	now := u.clock()
	if now < u.reviewAfter && u.reviewAfter <= now+reviewSeconds {
		return nil
	}
	u.reviewAfter = now + reviewSeconds
	var offered, moved, renewals []store.File
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		offered, err = tx.Uploads().PostedFiles(u.peer, transfer.ByUpload, math.MaxInt32)
		return err
	})
	if err != nil || len(offered) == 0 {
		return err
	}
	shared, known := u.sharedRelay(ctx)
	var staying []string
	for _, f := range slices.DeleteFunc(offered, func(f store.File) bool { return !isOffered(f) }) {
		if known && f.Source.Relay != shared {
			moved = append(moved, f)
			continue
		}
		if staying = append(staying, f.MessageID); now-f.Source.RenewedAt >= transfer.RenewalSeconds {
			renewals = append(renewals, f)
		}
	}
	u.mu.Lock()
	u.renewals = renewals
	u.mu.Unlock()
	if err := u.followOffers(ctx, staying); err != nil || len(moved) == 0 {
		return err
	}
	defer u.n.AnnounceFileWork()
	return u.n.store.Update(ctx, func(tx *store.Tx) error { return withdrawOffers(tx, moved) })
}

// followOffers changes to parts for those files whose offer another relay has accepted than the
// one that has their upload, as after a failover.
func (u *uploader) followOffers(ctx context.Context, ids []string) error {
	var separated []store.File
	err := u.n.store.View(ctx, func(tx *store.Tx) error {
		for _, id := range ids {
			f, _, err := tx.SentFile(u.peer, id)
			if err == nil && isOffered(f) {
				var e store.OutboxEntry
				if e, err = findEntry(tx, id); e.Relay != "" && e.Relay != f.Source.Relay {
					separated = append(separated, f)
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || len(separated) == 0 {
		return err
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
		for _, f := range files {
			if err == nil && isOffered(f) {
				peers, err = append(peers, f.Peer), giveUpUploads(tx, f)
			}
		}
		return err
	})
	slices.Sort(peers)
	return slices.Compact(peers), err
}

// withdrawOffers makes offered files wait for another upload.
func withdrawOffers(tx *store.Tx, files []store.File) error {
	for _, f := range files {
		f, _, err := tx.SentFile(f.Peer, f.MessageID)
		if err == nil && isOffered(f) {
			err = reopen(tx, f)
		}
		if err != nil {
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

// leaveParts changes to an upload for the files whose parts have failed, or else wait for room.
// It reports whether an upload follows for any of them, which then makes up for the failure.
func (u *uploader) leaveParts(ctx context.Context, partsFailed bool) (uploadFollows bool, err error) {
	now := u.clock()
	if now < u.uploadsAfter && u.uploadsAfter <= now+reviewSeconds {
		return false, nil
	}
	var files []store.File
	err = u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		files, err = tx.Uploads().LargeFilesInParts(u.peer, maxRoundFiles)
		return err
	})
	// Parts that only wait for their recipient are better than an upload that has just failed.
	files = slices.DeleteFunc(files, func(f store.File) bool { return !partsFailed && u.isPaused(f.MessageID) })
	if err != nil || len(files) == 0 {
		return false, err
	}
	limit, err := u.largestUpload(ctx)
	if err != nil {
		return false, err
	}
	if files = slices.DeleteFunc(files, func(f store.File) bool { return !canUpload(f, limit) }); len(files) == 0 {
		u.uploadsAfter = now + reviewSeconds
		return false, nil
	}
	defer u.n.AnnounceFileWork()
	err = u.n.store.Update(ctx, func(tx *store.Tx) error { return setTransport(tx, transfer.ByUpload, files...) })
	return err == nil && (u.mode == Paced || !slices.ContainsFunc(files, func(f store.File) bool { return u.isPaused(f.MessageID) })), err
}

// afterParts is the result of a round that has posted parts or an announcement.
func (s *FileSender) afterParts(ctx context.Context, failure error) (more bool, err error) {
	if failure == nil || s.uploader == nil || ctx.Err() != nil || isStoreFailure(failure) {
		return true, failure
	}
	if uploadFollows, err := s.uploader.leaveParts(ctx, true); !uploadFollows {
		return true, cmp.Or(err, failure)
	}
	return true, nil
}

// whenIdle handles a round that could post nothing. Parts that are left were refused as too
// large, or wait for receipts.
func (s *FileSender) whenIdle(ctx context.Context, heardAt, now int64) error {
	refused := s.skip.from != 0
	if s.uploader == nil || !refused && s.mode == Paced && s.pace.Reading(s.started, heardAt, now) {
		return nil
	}
	uploadFollows, err := s.uploader.leaveParts(ctx, refused)
	if uploadFollows {
		s.skip = skippedFiles{}
	}
	return err
}

// renewLifetimes starts the lifetime of all files to a peer again after progress.
func renewLifetimes(tx *store.Tx, peer string, now int64) error {
	if err := tx.RenewFileMessages(peer, now); err != nil {
		return err
	}
	return tx.Uploads().RenewUnattempted(peer, now)
}
