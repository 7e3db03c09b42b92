package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// uploadNet is a [Net] that reaches the uploads at relays. Without it, files go by parts.
type uploadNet interface {
	UploadLimit(ctx context.Context, relay string) (int64, error)
	Upload(ctx context.Context, relay string, content upload.Content, now func() int64) error
	Download(ctx context.Context, relay, id string, offset, size int64) (io.ReadCloser, error)
	ReleaseUpload(ctx context.Context, relay, id string, now int64) error
}

// checkpointInterval is how often an upload or a download saves its progress and checks
// that its file is still wanted.
const checkpointInterval = progress.Interval

// maxUploadPause is the longest pause between the failed uploads of a file.
const maxUploadPause = 30 * time.Second

// stalledLease is how long an upload may stand still before another uploader takes it over. Its
// holder may have failed to end the lease, for example on a full disk.
const stalledLease = time.Minute

// errUnwanted ends an upload or a download whose file has ended or changed its transport.
var errUnwanted = errors.New("the file no longer needs this transfer")

// Uploads returns the operations on the files of a node that travel as uploads. Only package
// core uses them.
func Uploads(n *Node, clock func() int64) uploads { return uploads{n, clock} }

type uploads struct {
	n     *Node
	clock func() int64
}

// uploader chooses the transports of the files to one peer, and moves those that go as an upload. It
// runs outside the rounds of the peer's [FileSender], which then attempts their messages. Calls
// of Next may run concurrently with each other and with the rest.
type uploader struct {
	n     *Node
	net   uploadNet // nil if there is none
	peer  string
	mode  FileMode
	clock func() int64

	reviewAfter  int64 // when to check the posted offers again
	uploadsAfter int64 // when to check again whether uploads have become possible

	mu       sync.Mutex
	pauses   map[string]uploadPause // by message ID
	timedOut map[string]time.Time   // by own relay, when a check last timed out
	renewals []store.File
}

// uploadPause follows the failed uploads of one file.
type uploadPause struct {
	failures int
	until    time.Time
}

// To returns the uploader for the files to a peer. With [HandOver], it tries each file once.
func (u uploads) To(peer string, mode FileMode) *uploader {
	net, _ := u.n.net.(uploadNet)
	return &uploader{
		n:        u.n,
		net:      net,
		peer:     peer,
		mode:     mode,
		clock:    u.clock,
		pauses:   map[string]uploadPause{},
		timedOut: map[string]time.Time{},
	}
}

// Sender returns a sender of parts and messages that hands files back to this uploader.
func (u *uploader) Sender() *FileSender {
	s := u.n.NewFileSender(u.peer, u.mode, u.clock())
	s.uploader = u
	return s
}

// pause delays the next upload of a file by a backoff, or by the relay's Retry-After if that is longer.
func (u *uploader) pause(id string, cause error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	failures := u.pauses[id].failures + 1
	delay := backoff.Delay(failures, time.Second, maxUploadPause)
	if f, ok := errors.AsType[*fault.Error](cause); ok {
		retryAfter := time.Duration(min(f.RetryAfter, store.LongestDelay)) * time.Second
		delay = max(delay, retryAfter)
	}

	u.pauses[id] = uploadPause{failures: failures, until: time.Now().Add(delay)}
}

// isPaused reports whether a file must not be uploaded now. With [HandOver], a pause never ends.
func (u *uploader) isPaused(id string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()

	pause, failed := u.pauses[id]
	if !failed {
		return false
	}
	return u.mode == HandOver || time.Now().Before(pause.until)
}

// peerDownloads reports whether the peer lists the profile of offers. It looks the peer up
// before it gives up, because the peer may have been updated.
func (u *uploader) peerDownloads(ctx context.Context) bool {
	if _, enabled := u.n.profiles.Type(fileoffer.ID); !enabled {
		return false
	}

	peer, err := u.n.peers.View(ctx, u.peer, u.clock())
	if err != nil {
		return false
	}
	if fileoffer.Listed(peer.Agent) {
		return true
	}

	ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	peer, err = u.n.peers.Refresh(ctx, peer, u.clock())
	if err != nil {
		return false
	}
	return fileoffer.Listed(peer.Agent)
}

// Next uploads or renews one file with a size above from and at most to, and reports whether
// there was one. If another process is uploading the file, Next waits for that instead. A
// failure at the relay changes the file's transport, and is no error.
func (u *uploader) Next(ctx context.Context, from, to int64) (found bool, err error) {
	waiting, err := u.waitingFiles(ctx, from, to)
	if err != nil {
		return false, err
	}
	if len(waiting) == 0 {
		return u.renewNext(ctx, from, to)
	}

	defer u.n.AnnounceFileWork()
	start := time.Now()
	failure := u.send(ctx, waiting[0])
	if failure == nil {
		return true, reportRound(ctx, start, nil)
	}

	interrupted := ctx.Err() != nil && !errors.Is(failure, errUnresponsive)
	if interrupted || isStoreFailure(failure) {
		return true, failure
	}

	affected := waiting
	if isFailureOfFile(failure) {
		affected = waiting[:1]
	}
	if err := u.leaveUpload(context.WithoutCancel(ctx), affected, failure); err != nil {
		return true, err
	}
	if ctx.Err() != nil {
		return true, failure // no time is left for the parts
	}
	return true, nil
}

// waitingFiles returns the files that can be uploaded now, with a size above from and at most to.
func (u *uploader) waitingFiles(ctx context.Context, from, to int64) (waiting []store.File, err error) {
	u.mu.Lock()
	limit := maxRoundFiles + len(u.pauses)
	u.mu.Unlock()

	err = u.n.store.View(ctx, func(tx *store.Tx) error {
		files, err := tx.Uploads().FilesToUpload(u.peer, transfer.ByUpload, from, to, limit)
		if err != nil {
			return err
		}

		for _, f := range files {
			entry, err := findEntry(tx, f.MessageID)
			if err != nil {
				return err
			}

			pending := AsOf(entry, u.clock()).State == store.Pending
			if pending && !u.isPaused(entry.MessageID) {
				waiting = append(waiting, f)
			}
		}
		return nil
	})
	return waiting, err
}

// isFailureOfFile reports whether other files may be uploaded although one has failed with err.
func isFailureOfFile(err error) bool { return errors.Is(err, upload.ErrRefused) || isLostCopy(err) }

// isStoreFailure reports whether err is a failure of the endpoint's own store, which no other
// transport avoids. A relay's storage_failed has an HTTP status.
func isStoreFailure(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	fromRelay := ok && f.Status != 0
	if fromRelay || isLostCopy(err) {
		return false
	}
	return errors.Is(err, fault.StorageFailed) || errors.Is(err, fault.LockBusy)
}

// send uploads a file to the shared relay. It waits for an unresponsive relay only if parts
// cannot leave either, because the relay may just be slow.
func (u *uploader) send(ctx context.Context, f store.File) error {
	relay, _ := u.sharedRelay(ctx)
	if relay == "" {
		return cmp.Or(ctx.Err(), upload.ErrRefused)
	}

	_, err := u.uploadLimit(ctx, relay)
	if errors.Is(err, errUnresponsive) && u.partsCanLeave(ctx, f) {
		return err
	}
	return u.putNew(ctx, f, relay)
}

// putNew is put for a file that waits for its upload. If ctx ends, the error is an
// [fileoffer.Interrupted]. That also wraps errUnresponsive if the relay has responded to the
// check but has confirmed no content until the deadline, so that the next run does not wait
// for it again.
func (u *uploader) putNew(ctx context.Context, f store.File, relay string) error {
	start := time.Now()
	confirmedBefore := u.confirmedBytes(ctx, f)
	passedCheck := !u.isUnresponsive(relay)

	var lastProgress atomic.Int64 // a time.Duration since start
	watched := progress.Notify(ctx, func() { lastProgress.Store(int64(time.Since(start))) })
	err := u.put(watched, f, relay)
	if err == nil || errors.Is(err, errUnwanted) {
		return nil
	}
	if ctx.Err() == nil {
		return err
	}

	interrupted := &fileoffer.Interrupted{Relay: relay, Err: ctx.Err()}
	silence := time.Since(start) - time.Duration(lastProgress.Load())
	stalledUntilDeadline := silence >= relayCheckTimeout && errors.Is(interrupted, context.DeadlineExceeded)
	if passedCheck && stalledUntilDeadline && u.confirmedBytes(ctx, f) == confirmedBefore {
		return fmt.Errorf("%w: %w", errUnresponsive, interrupted)
	}
	return interrupted
}

// confirmedBytes returns how much of a file's copy the relays have confirmed, even if ctx is done.
func (u *uploader) confirmedBytes(ctx context.Context, f store.File) int64 {
	begun, err := u.uploads(context.WithoutCancel(ctx), f)
	if err != nil {
		return 0 // put reports a broken store
	}

	var total int64
	for _, up := range begun {
		total += up.Done
	}
	return total
}

// renewNext puts an offered upload again, which starts its lifetime at the relay again and
// transfers only what the relay lacks. After a failure the offer stands, because the relay
// may still serve the recipient. The next review repeats the renewal.
func (u *uploader) renewNext(ctx context.Context, from, to int64) (found bool, err error) {
	f, found := u.takeRenewal(from, to)
	if !found {
		return false, nil
	}

	start := time.Now()
	err = u.put(ctx, f, f.Source.Relay)
	err = reportRound(ctx, start, err)
	if ctx.Err() != nil {
		return true, ctx.Err()
	}
	if isStoreFailure(err) {
		return true, err
	}

	othersMaySucceed := err == nil || errors.Is(err, errUnwanted) || isFailureOfFile(err)
	return othersMaySucceed, nil
}

// takeRenewal removes and returns the first due renewal with a size above from and at most to.
func (u *uploader) takeRenewal(from, to int64) (store.File, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()

	for i, f := range u.renewals {
		if from < f.Size && f.Size <= to {
			u.renewals = slices.Delete(u.renewals, i, i+1)
			return f, true
		}
	}
	return store.File{}, false
}

func (u *uploader) uploads(ctx context.Context, f store.File) (list []transfer.Upload, err error) {
	err = u.n.store.View(ctx, func(tx *store.Tx) error {
		list, err = tx.Uploads().Of(f.Blob, u.clock())
		return err
	})
	return list, err
}

// put uploads a file's copy to a relay, and makes the messages due that wait for it.
func (u *uploader) put(ctx context.Context, f store.File, relay string) error {
	blob, err := u.n.store.OpenBlob(f)
	if err != nil {
		return err
	}
	defer blob.Close()

	up, recipients, err := u.lease(ctx, f, relay)
	if err != nil {
		return err
	}

	var done atomic.Int64
	done.Store(up.Done)
	content := upload.Content{
		ID:         up.ID,
		Data:       blob,
		Size:       filestream.SealedSize(f.Size),
		Recipients: recipients,
		Progress:   done.Store,
	}
	failure := whileChecking(ctx,
		func(ctx context.Context) error { return u.net.Upload(ctx, relay, content, u.clock) },
		func(ctx context.Context) error { return u.checkpoint(ctx, f, &up, done.Load()) })

	// End the lease and save the progress, also after a failure.
	up.Done = done.Load()
	if failure == nil {
		up.Done = content.Size
	}
	saveErr := u.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		usable, err := tx.Uploads().Unclaim(up)
		if err != nil {
			return err
		}
		if !usable || failure != nil {
			return nil
		}

		if err := markRenewed(tx, f, up, u.clock()); err != nil {
			return err
		}
		return u.n.files.markUploaded(tx, f.Blob, up, u.clock())
	})
	return cmp.Or(failure, saveErr)
}

// whileChecking runs work, and calls check at each checkpointInterval until work has
// returned. An error of check cancels work and is the result.
func whileChecking(ctx context.Context, work, check func(context.Context) error) error {
	working, cancel := context.WithCancel(ctx)

	var checker sync.WaitGroup
	var checkErr error
	checker.Go(func() {
		defer cancel()
		for checkErr == nil {
			if err := backoff.Sleep(working, checkpointInterval); err != nil {
				return
			}
			checkErr = check(context.WithoutCancel(ctx))
		}
	})

	workErr := work(working)
	cancel()
	checker.Wait()
	return cmp.Or(checkErr, workErr)
}

// lease reserves the upload of a file's copy at a relay, and returns the number of its
// recipients. It waits while another process makes progress with the copy.
func (u *uploader) lease(ctx context.Context, f store.File, relay string) (transfer.Upload, int, error) {
	lastProgress := time.Now()
	var lastDone int64
	for {
		up, recipients, err := u.tryLease(ctx, f, relay, lastProgress)
		if err != nil {
			return up, 0, err
		}
		if !up.Leased {
			return up, recipients, nil
		}

		if up.Done != lastDone {
			lastDone = up.Done
			lastProgress = time.Now()
			progress.Report(ctx, time.Second)
		}
		if err := backoff.Sleep(ctx, busyDelay); err != nil {
			return up, 0, err
		}
	}
}

// tryLease is one attempt of lease. If up.Leased is set, another uploader holds the lease and
// nothing was reserved. That lease is taken over once lastProgress is stalledLease ago.
func (u *uploader) tryLease(
	ctx context.Context, f store.File, relay string, lastProgress time.Time,
) (up transfer.Upload, recipients int, err error) {
	find := func(tx *store.Tx) (err error) {
		heedLeases := time.Since(lastProgress) < stalledLease
		up, err = findUpload(tx, f, relay, u.clock(), heedLeases)
		return err
	}

	// A waiting process polls without the write lock.
	if err := u.n.store.View(ctx, find); err != nil {
		return up, 0, err
	}
	if up.Leased {
		return up, 0, nil
	}

	err = u.n.store.Update(ctx, func(tx *store.Tx) (err error) {
		if err := find(tx); err != nil {
			return err
		}
		if up.Leased {
			return nil
		}

		recipients, err = tx.Uploads().Readers(f.Blob)
		if err != nil {
			return err
		}
		return tx.Uploads().Claim(up, f.Blob, u.clock(), u.clock()+leaseSeconds)
	})
	return up, recipients, err
}

// findUpload returns the leased upload of a file's copy, or else its upload at a relay,
// which may be new. It fails with errUnwanted if the file has changed its state or its transport.
func findUpload(tx *store.Tx, f store.File, relay string, now int64, heedLeases bool) (transfer.Upload, error) {
	current, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil {
		return transfer.Upload{}, err
	}
	if current.State != f.State || current.Way != transfer.ByUpload {
		return transfer.Upload{}, errUnwanted
	}

	begun, err := tx.Uploads().Of(current.Blob, now)
	if err != nil {
		return transfer.Upload{}, err
	}

	chosen := transfer.Upload{ID: upload.NewID(), Relay: relay}
	for _, up := range begun {
		if up.Leased && heedLeases {
			return up, nil
		}
		if up.Relay == relay {
			chosen = up
			chosen.Leased = false
		}
	}
	return chosen, nil
}

// checkpoint saves the progress of an upload and extends its lease. It fails with
// errUnwanted if no file needs the upload.
func (u *uploader) checkpoint(ctx context.Context, f store.File, up *transfer.Upload, done int64) error {
	transact := u.n.store.View
	progressed := done != up.Done
	if progressed {
		transact = u.n.store.UpdateUnsynced
		up.Done = done
		progress.Report(ctx, checkpointInterval)
	}

	return transact(ctx, func(tx *store.Tx) error {
		recipients, err := tx.Uploads().Readers(f.Blob)
		if err != nil {
			return err
		}
		if recipients == 0 {
			return errUnwanted
		}
		if !progressed {
			return nil
		}

		now := u.clock()
		if err := tx.Uploads().Claim(*up, f.Blob, now, now+leaseSeconds); err != nil {
			return err
		}
		return renewLifetimes(tx, f.Peer, now)
	})
}

// markRenewed records a complete upload in a file that has already been offered.
func markRenewed(tx *store.Tx, f store.File, up transfer.Upload, now int64) error {
	current, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil {
		return err
	}
	if !isOffered(current) {
		return nil
	}

	current.Source.Relay = up.Relay
	current.Source.UploadID = up.ID
	current.Source.RenewedAt = now
	return tx.SaveFile(current)
}

// markUploaded records a complete upload in the files that share its copy, and makes their
// messages due. It skips a file whose recipient has another first relay.
func (o *outgoingFiles) markUploaded(tx *store.Tx, blob string, up transfer.Upload, now int64) error {
	files, err := tx.Uploads().FilesAwaiting(blob)
	if err != nil {
		return err
	}

	for _, f := range files {
		if f.Damaged != nil {
			continue
		}
		recipient, err := o.n.peers.Load(tx, f.Peer, now)
		if err != nil {
			return err
		}
		if recipient.FirstRelay() != up.Relay {
			continue
		}

		entry, err := findEntry(tx, f.MessageID)
		if err != nil {
			return err
		}
		route, err := tx.FileRoute(f.Peer)
		if err != nil {
			return err
		}

		f.Source = &transfer.Source{Relay: up.Relay, UploadID: up.ID, RenewedAt: now, Lost: lostUploads(f)}
		f.UpdatedAt = now
		if err := markContentPosted(tx, &f, entry, &route, now); err != nil {
			return err
		}
	}
	return nil
}
