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
	return &uploader{n: u.n, net: net, peer: peer, mode: mode, clock: u.clock, pauses: map[string]uploadPause{}, timedOut: map[string]time.Time{}}
}

// Sender returns a sender of parts and messages that hands files back to this uploader.
func (u *uploader) Sender() *FileSender {
	s := u.n.NewFileSender(u.peer, u.mode, u.clock())
	s.uploader = u
	return s
}

func (u *uploader) pause(id string, cause error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	failures := u.pauses[id].failures + 1
	delay := backoff.Delay(failures, time.Second, maxUploadPause)
	if f, ok := errors.AsType[*fault.Error](cause); ok {
		delay = max(delay, time.Duration(min(f.RetryAfter, store.LongestDelay))*time.Second)
	}
	u.pauses[id] = uploadPause{failures, time.Now().Add(delay)}
}

func (u *uploader) isPaused(id string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	p, failed := u.pauses[id]
	return failed && (u.mode == HandOver || time.Now().Before(p.until))
}

// peerDownloads reports whether the peer lists the profile of offers. It looks the peer up
// before it gives up, because the peer may have been updated.
func (u *uploader) peerDownloads(ctx context.Context) bool {
	if _, enabled := u.n.profiles.Type(fileoffer.ID); !enabled {
		return false
	}
	p, err := u.n.peers.View(ctx, u.peer, u.clock())
	if err == nil && !fileoffer.Listed(p.Agent) {
		ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
		defer cancel()
		p, err = u.n.peers.Refresh(ctx, p, u.clock())
	}
	return err == nil && fileoffer.Listed(p.Agent)
}

// Next uploads or renews one file with a size above from and at most to, and reports whether
// there was one. If another process is uploading the file, Next waits for that instead. A
// failure at the relay changes the file's transport, and is no error.
func (u *uploader) Next(ctx context.Context, from, to int64) (found bool, err error) {
	var waiting []store.File
	err = u.n.store.View(ctx, func(tx *store.Tx) error {
		u.mu.Lock()
		limit := maxRoundFiles + len(u.pauses)
		u.mu.Unlock()
		files, err := tx.Uploads().FilesToUpload(u.peer, transfer.ByUpload, from, to, limit)
		for i := 0; err == nil && i < len(files); i++ {
			var entry store.OutboxEntry
			if entry, err = findEntry(tx, files[i].MessageID); AsOf(entry, u.clock()).State == store.Pending && !u.isPaused(entry.MessageID) {
				waiting = append(waiting, files[i])
			}
		}
		return err
	})
	if err != nil {
		return false, err
	}
	if len(waiting) == 0 {
		return u.renewNext(ctx, from, to)
	}
	defer u.n.AnnounceFileWork()
	start := time.Now()
	failure := u.send(ctx, waiting[0])
	switch {
	case failure == nil:
		return true, reportRound(ctx, start, nil)
	case ctx.Err() != nil && !errors.Is(failure, errUnresponsive), isStoreFailure(failure):
		return true, failure
	case isFailureOfFile(failure):
		waiting = waiting[:1]
	}
	err = u.leaveUpload(context.WithoutCancel(ctx), waiting, failure)
	if err == nil && ctx.Err() != nil {
		err = failure
	}
	return true, err
}

// isFailureOfFile reports whether other files may be uploaded although one has failed with err.
func isFailureOfFile(err error) bool { return errors.Is(err, upload.ErrRefused) || isLostCopy(err) }

// isStoreFailure reports whether err is a failure of the endpoint's own store, which no other
// transport avoids. A relay's storage_failed has an HTTP status.
func isStoreFailure(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return (!ok || f.Status == 0) && !isLostCopy(err) && (errors.Is(err, fault.StorageFailed) || errors.Is(err, fault.LockBusy))
}

// send uploads a file to the shared relay. It waits for an unresponsive relay only if parts
// cannot leave either, because the relay may just be slow.
func (u *uploader) send(ctx context.Context, f store.File) error {
	relay, _ := u.sharedRelay(ctx)
	if relay == "" {
		return cmp.Or(ctx.Err(), upload.ErrRefused)
	}
	if _, err := u.uploadLimit(ctx, relay); errors.Is(err, errUnresponsive) && u.partsCanLeave(ctx, f) {
		return err
	}
	return u.putNew(ctx, f, relay)
}

// putNew is put for a file that waits for its upload. If ctx ends, the error is an
// [fileoffer.Interrupted]. That also wraps errUnresponsive if the relay has responded to the
// check but has confirmed no content until the deadline, so that the next run does not wait
// for it again.
func (u *uploader) putNew(ctx context.Context, f store.File, relay string) error {
	confirmed := func() (done int64) {
		list, _ := u.uploads(context.WithoutCancel(ctx), f) // put reports a broken store
		for _, up := range list {
			done += up.Done
		}
		return done
	}
	start, before, responded := time.Now(), confirmed(), !u.isUnresponsive(relay)
	var movedAfter atomic.Int64 // since start
	err := u.put(progress.Notify(ctx, func() { movedAfter.Store(int64(time.Since(start))) }), f, relay)
	switch {
	case err == nil || errors.Is(err, errUnwanted):
		return nil
	case ctx.Err() == nil:
		return err
	}
	err = &fileoffer.Interrupted{Relay: relay, Err: ctx.Err()}
	stalled := time.Since(start)-time.Duration(movedAfter.Load()) >= relayCheckTimeout
	if responded && stalled && errors.Is(err, context.DeadlineExceeded) && confirmed() == before {
		return fmt.Errorf("%w: %w", errUnresponsive, err)
	}
	return err
}

// renewNext puts an offered upload again, which starts its lifetime at the relay again and
// transfers only what the relay lacks. After a failure the offer stands, because the relay
// may still serve the recipient. The next review repeats the renewal.
func (u *uploader) renewNext(ctx context.Context, from, to int64) (found bool, err error) {
	u.mu.Lock()
	i := slices.IndexFunc(u.renewals, func(f store.File) bool { return f.Size > from && f.Size <= to })
	if i < 0 {
		u.mu.Unlock()
		return false, nil
	}
	f := u.renewals[i]
	u.renewals = slices.Delete(u.renewals, i, i+1)
	u.mu.Unlock()
	start := time.Now()
	err = reportRound(ctx, start, u.put(ctx, f, f.Source.Relay))
	if ctx.Err() != nil || isStoreFailure(err) {
		return true, cmp.Or(ctx.Err(), err)
	}
	return err == nil || errors.Is(err, errUnwanted) || isFailureOfFile(err), nil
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
	up, readers, err := u.lease(ctx, f, relay)
	if err != nil {
		return err
	}
	var done atomic.Int64
	done.Store(up.Done)
	content := upload.Content{ID: up.ID, Data: blob, Size: filestream.SealedSize(f.Size), Recipients: readers, Progress: done.Store}
	failure := whileChecking(ctx,
		func(ctx context.Context) error { return u.net.Upload(ctx, relay, content, u.clock) },
		func(ctx context.Context) error { return u.checkpoint(ctx, f, &up, done.Load()) })
	if up.Done = done.Load(); failure == nil {
		up.Done = content.Size
	}
	saveErr := u.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		if usable, err := tx.Uploads().Unclaim(up); err != nil || !usable || failure != nil {
			return err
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
	var failure error
	checker.Go(func() {
		for failure == nil && backoff.Sleep(working, checkpointInterval) == nil {
			failure = check(context.WithoutCancel(ctx))
		}
		cancel()
	})
	err := work(working)
	cancel()
	checker.Wait()
	return cmp.Or(failure, err)
}

// lease reserves the upload of a file's copy at a relay, and returns the number of its
// recipients. It waits while another process makes progress with the copy.
func (u *uploader) lease(ctx context.Context, f store.File, relay string) (up transfer.Upload, readers int, err error) {
	moved := time.Now()
	find := func(tx *store.Tx) (err error) {
		up, err = findUpload(tx, f, relay, u.clock(), time.Since(moved) < stalledLease)
		return err
	}
	take := func(tx *store.Tx) (err error) {
		if err := find(tx); err != nil || up.Leased {
			return err
		}
		if readers, err = tx.Uploads().Readers(f.Blob); err != nil {
			return err
		}
		return tx.Uploads().Claim(up, f.Blob, u.clock(), u.clock()+leaseSeconds)
	}
	for seen := int64(0); ; seen = up.Done {
		if err = u.n.store.View(ctx, find); err == nil && !up.Leased {
			err = u.n.store.Update(ctx, take)
		}
		if err != nil || !up.Leased {
			return up, readers, err
		}
		if up.Done != seen {
			moved = time.Now()
			progress.Report(ctx, time.Second)
		}
		if err := backoff.Sleep(ctx, busyDelay); err != nil {
			return up, 0, err
		}
	}
}

// findUpload returns the leased upload of a file's copy, or else its upload at a relay,
// which may be new. It fails with errUnwanted if the file has changed its state or its transport.
func findUpload(tx *store.Tx, f store.File, relay string, now int64, heedLeases bool) (transfer.Upload, error) {
	state := f.State
	f, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil || f.State != state || f.Way != transfer.ByUpload {
		return transfer.Upload{}, cmp.Or(err, errUnwanted)
	}
	list, err := tx.Uploads().Of(f.Blob, now)
	up := transfer.Upload{ID: upload.NewID(), Relay: relay}
	for _, begun := range list {
		begun.Leased = begun.Leased && heedLeases
		if !up.Leased && (begun.Leased || begun.Relay == relay) {
			up = begun
		}
	}
	return up, err
}

// checkpoint saves the progress of an upload and extends its lease. It fails with
// errUnwanted if no file needs the upload.
func (u *uploader) checkpoint(ctx context.Context, f store.File, up *transfer.Upload, done int64) error {
	transact, moved := u.n.store.View, done != up.Done
	if moved {
		transact, up.Done = u.n.store.UpdateUnsynced, done
		progress.Report(ctx, checkpointInterval)
	}
	return transact(ctx, func(tx *store.Tx) error {
		if readers, err := tx.Uploads().Readers(f.Blob); err != nil || readers == 0 {
			return cmp.Or(err, errUnwanted)
		}
		if now := u.clock(); moved {
			if err := tx.Uploads().Claim(*up, f.Blob, now, now+leaseSeconds); err != nil {
				return err
			}
			return renewLifetimes(tx, f.Peer, now)
		}
		return nil
	})
}

// markRenewed records a complete upload in a file that has already been offered.
func markRenewed(tx *store.Tx, f store.File, up transfer.Upload, now int64) error {
	f, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil || !isOffered(f) {
		return err
	}
	f.Source.Relay, f.Source.UploadID, f.Source.RenewedAt = up.Relay, up.ID, now
	return tx.SaveFile(f)
}

// markUploaded makes the messages due that wait for a complete upload at its relay.
func (o *outgoingFiles) markUploaded(tx *store.Tx, blob string, up transfer.Upload, now int64) error {
	files, err := tx.Uploads().FilesAwaiting(blob)
	if err != nil {
		return err
	}
	for _, f := range slices.DeleteFunc(files, func(f store.File) bool { return f.Damaged != nil }) {
		if p, err := o.n.peers.Load(tx, f.Peer, now); err != nil {
			return err
		} else if p.FirstRelay() != up.Relay {
			continue
		}
		entry, err := findEntry(tx, f.MessageID)
		if err != nil {
			return err
		}
		r, err := tx.FileRoute(f.Peer)
		if err != nil {
			return err
		}
		source := &transfer.Source{Relay: up.Relay, UploadID: up.ID, RenewedAt: now, Lost: lostUploads(f)}
		f.State, f.Source, f.UpdatedAt = transfer.Next(f.State, transfer.AllPosted), source, now
		entry.NextAttemptAt, r.PostedAt = now, now
		if err := tx.SaveFile(f); err != nil {
			return err
		}
		if err := tx.SaveOutbox(entry); err != nil {
			return err
		}
		if err := tx.SaveFileRoute(r); err != nil {
			return err
		}
	}
	return nil
}
