package delivery

import (
	"context"
	"encoding"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

const (
	// reportInterval is the least time between two reports of progress to the sender.
	reportInterval = 5 * time.Second
	// lastReceiptGrace is how long the receipt for a delivered file may take after the
	// receiver has stopped, so that a command that exits with the message still sends it.
	lastReceiptGrace = 2 * time.Second
)

// download is one attempt to finish an incoming file that was offered: it fetches the
// content, delivers the message and tells the sender. All state between attempts is stored.
type download struct {
	n     *Node
	net   uploadNet
	clock func() int64
	transfer.Pending

	file    store.File // as the attempt found it
	blob    *store.Blob
	moved   atomic.Bool // a chunk has arrived
	result  *Result     // of the delivery or the refusal, or nil
	reports sync.WaitGroup

	saved      int64 // parts at the last checkpoint
	reportedAt time.Time

	mu     sync.Mutex
	hashed int64  // the number of hashed parts
	digest []byte // the state of the hash after those parts
}

// run makes the attempt, and reports whether the file needs no further attempt.
func (d *download) run(ctx context.Context) (finished bool) {
	err := d.receiveAndAnswer(ctx)
	if err == nil || errors.Is(err, errUnwanted) {
		return true
	}
	if ctx.Err() != nil {
		return false
	}
	return d.fail(ctx, err)
}

// receiveAndAnswer receives the file unless an earlier attempt has, and sends its receipt.
func (d *download) receiveAndAnswer(ctx context.Context) error {
	if err := d.load(ctx); err != nil {
		return err
	}
	if d.file.State == store.FileOpen {
		if err := d.receive(ctx); err != nil {
			return err
		}
	}

	err := d.sendOutcome(ctx)
	d.n.features.WantTurn() // a contact may have lasted only for this file
	return err
}

// load reads d.file. It fails with errUnwanted if neither a download nor a receipt is due.
func (d *download) load(ctx context.Context) error {
	return d.n.store.View(ctx, func(tx *store.Tx) (err error) {
		var found bool
		d.file, found, err = tx.ReceivedFile(d.Peer, d.MessageID)
		if err != nil {
			return err
		}
		if !found || d.file.DueAt == 0 {
			return errUnwanted
		}
		return d.file.Damaged
	})
}

// current returns the stored file, or errUnwanted if this attempt's copy is no longer the
// one that is arriving.
func (d *download) current(tx *store.Tx) (store.File, error) {
	f, _, err := tx.ReceivedFile(d.Peer, d.MessageID)
	if err != nil {
		return f, err
	}

	stillOffered := f.State == store.FileOpen && f.Source != nil
	if !stillOffered || f.Blob != d.file.Blob {
		return f, errUnwanted
	}
	return f, nil
}

// receive fetches the rest of the content, and then delivers or refuses the file.
func (d *download) receive(ctx context.Context) error {
	var err error
	if d.file.Way == transfer.ByUpload {
		err = d.fetch(ctx)
	} else {
		err = d.fetchParts(ctx)
	}

	var refusal fault.Code
	switch {
	case errors.Is(err, store.ErrDiskFull):
		refusal = file.NoSpace
	case isLostCopy(err):
		refusal = file.PartsLost
	case err != nil:
		return err
	}

	// The outcome is known, so store it even if the caller is stopping.
	ctx = context.WithoutCancel(ctx)
	if err := d.conclude(ctx, refusal); err != nil {
		return err
	}
	return d.load(ctx)
}

// fetch completes the stored copy and syncs it.
func (d *download) fetch(ctx context.Context) error {
	d.saved = d.file.Hashed
	d.hashed = d.file.Hashed
	d.digest = d.file.Hash

	// Opening the copy may create it, which requires the write lock.
	err := d.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) (err error) {
		if _, err := d.current(tx); err != nil {
			return err
		}
		d.blob, err = d.n.store.OpenBlob(d.file)
		return err
	})
	if d.blob != nil { // it is open even if the commit has failed
		defer d.blob.Close()
	}
	if err != nil {
		return err
	}

	if err := d.watch(ctx, d.checkpoint, d.stream); err != nil {
		return err
	}
	return d.blob.Sync()
}

// stream downloads, stores and hashes the content that follows the hashed parts.
func (d *download) stream(ctx context.Context) error {
	f := d.file
	digest, err := resumeDigest(f.Hash)
	if err != nil {
		return err
	}
	cipher, err := filestream.New(f.Key)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}

	onHashed := func(done int64) error {
		state, err := digest.(encoding.BinaryMarshaler).MarshalBinary()
		if err != nil {
			return err
		}

		d.mu.Lock()
		d.hashed = filepart.Count(done)
		d.digest = state
		d.mu.Unlock()

		if err := ctx.Err(); err != nil {
			return err
		}
		return d.n.store.CheckDiskRoom(min(f.Size-done, filepart.Size))
	}

	receiver := filestream.Receiver{
		Cipher: cipher,
		Copy:   d,
		Size:   f.Size,
		Block:  filepart.Size,
		Digest: digest,
		Offset: min(f.Hashed*filepart.Size, f.Size),
		Open:   func(offset int64) (io.ReadCloser, error) { return d.open(ctx, offset) },
		Hashed: onHashed,
	}
	return receiver.Run()
}

// watch runs work and calls checkpoint periodically. When a checkpoint has saved more parts, it
// reports progress to the sender, at most once per reportInterval.
func (d *download) watch(ctx context.Context, checkpoint, work func(context.Context) error) error {
	d.reportedAt = time.Now()
	reporting, stopReports := context.WithCancel(ctx)
	defer d.reports.Wait()
	defer stopReports()

	return whileChecking(ctx, work, func(ctx context.Context) error {
		savedBefore := d.saved
		if err := checkpoint(ctx); err != nil {
			return err
		}

		reportDue := d.saved > savedBefore && time.Since(d.reportedAt) >= reportInterval
		if reportDue {
			d.reportedAt = time.Now()
			d.reports.Go(func() {
				_ = d.answer(reporting, fileoffer.Downloading) // the next report replaces a lost one
			})
		}
		return nil
	})
}

// ReadAt reads the stored copy.
func (d *download) ReadAt(p []byte, offset int64) (int, error) { return d.blob.ReadAt(p, offset) }

// WriteAt stores a chunk that has arrived.
func (d *download) WriteAt(p []byte, offset int64) (int, error) {
	d.moved.Store(true)
	defer failpoint.Here(failpoint.Downloaded)
	return d.blob.WriteAt(p, offset)
}

// open requests the content.
func (d *download) open(ctx context.Context, offset int64) (io.ReadCloser, error) {
	source := d.file.Source
	if err := d.checkRelay(ctx, source.Relay); err != nil {
		return nil, err
	}
	return d.net.Download(ctx, source.Relay, source.UploadID, offset, filestream.SealedSize(d.file.Size))
}

// checkRelay keeps a sender from making the recipient contact an arbitrary address. The relay
// must be the recipient's own, or be in the sender's verified descriptor, because earlier
// releases offer uploads at relays that the recipient does not use.
func (d *download) checkRelay(ctx context.Context, relay string) error {
	if d.n.isOwnRelay(relay) {
		return nil
	}
	listsRelay := func(p peers.Peer) bool {
		return p.Usable(d.clock()) && slices.Contains(p.Agent.Relays, relay)
	}

	sender, err := d.n.peers.View(ctx, d.Peer, d.clock())
	if err != nil {
		return err
	}
	if listsRelay(sender) {
		return nil
	}

	sender, err = d.n.peers.Refresh(ctx, sender, d.clock())
	if err != nil {
		return err
	}
	if !listsRelay(sender) {
		return upload.ErrGone // the sender may have moved
	}
	return nil
}

// checkpoint makes the hashed parts durable and counts them towards the quota. Even without
// new parts, it checks that the file is still wanted.
func (d *download) checkpoint(ctx context.Context) error {
	d.mu.Lock()
	hashed := d.hashed
	digest := d.digest
	d.mu.Unlock()

	if hashed == d.saved {
		return d.n.store.View(ctx, func(tx *store.Tx) error {
			_, err := d.current(tx)
			return err
		})
	}

	if err := d.blob.Sync(); err != nil {
		return err
	}
	d.saved = hashed
	progress.Report(ctx, checkpointInterval)

	return d.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error {
		f, err := d.current(tx)
		if err != nil {
			return err
		}
		return d.advance(tx, &f, hashed, digest)
	})
}

// advance saves that the first parts of f are stored. It fails with [store.ErrDiskFull] if
// they exceed the quota.
func (d *download) advance(tx *store.Tx, f *store.File, hashed int64, digest []byte) error {
	bytesBefore := f.Done()
	for part := f.Hashed; part < hashed; part++ {
		f.Add(part, d.clock())
	}
	f.Hashed = hashed
	f.Hash = digest

	quota, _, err := d.incoming(*f).fileQuota(tx)
	if err != nil {
		return err
	}
	added := f.Done() - bytesBefore
	if added > 0 && !quota.Fits(added) {
		return store.ErrDiskFull
	}
	return tx.SaveFile(*f)
}

// incoming returns the message of f as it was when its offer had passed step 8 of
// 06#receive-pipeline.
func (d *download) incoming(f store.File) *incoming {
	body, _ := wire.Parse(f.Body, wire.MaxJSONDepth) // it was checked on arrival
	return &incoming{
		n:       d.n,
		now:     d.clock(),
		packet:  &packet.Packet{From: f.Peer, To: d.n.id.ACEID(), MessageID: f.MessageID, Timestamp: f.Source.SentAt},
		content: &packet.Content{Type: file.ID, ThreadID: f.Source.ThreadID, Body: body},
	}
}

// conclude runs steps 9 and 10 for the file's message, or refuses the file with a code. The
// receipt stays due in the same transaction.
func (d *download) conclude(ctx context.Context, refusal fault.Code) error {
	var in *incoming
	var postponed error
	err := d.n.store.Update(ctx, func(tx *store.Tx) error {
		f, err := d.current(tx)
		if err != nil {
			return err
		}
		in = d.incoming(f)

		verdict := d.deliverOrRefuse(tx, in, &f, refusal)
		in.result.MessageID = d.MessageID
		in.result.From = d.Peer

		stopped, isStop := errors.AsType[*stop](verdict)
		switch {
		case verdict == nil:
			in.result.Outcome = Delivered
			return nil
		case !isStop:
			return verdict
		case stopped.outcome == Rejected:
			return d.recordRejection(tx, in, f, fault.CodeOf(stopped.cause))
		default: // the inbox is full, so commit the content for a later attempt
			postponed = verdict
			return nil
		}
	})
	if err != nil {
		return err
	}
	if in.result.Outcome == "" {
		return postponed
	}

	d.result = &in.result
	_ = d.n.store.SweepFiles(ctx) // after a failure, the copy of a refused file stays listed for the next sweep
	return nil
}

// deliverOrRefuse saves the last parts of f and delivers its message. It refuses the file instead
// if refusal is set or the quota is exceeded. Its result is that of a step of the pipeline.
func (d *download) deliverOrRefuse(tx *store.Tx, in *incoming, f *store.File, refusal fault.Code) error {
	if refusal != "" {
		return refuseFile(tx, *f, refusal)
	}

	err := d.advance(tx, f, d.hashed, d.digest)
	if errors.Is(err, store.ErrDiskFull) {
		return refuseFile(tx, *f, file.NoSpace)
	}
	if err != nil {
		return err
	}

	deliver := in.withNewCache(func(tx *store.Tx) error { return in.deliverDownload(tx, *f) })
	return deliver(tx)
}

// recordRejection records that the file's message is rejected, and makes its receipt due.
func (d *download) recordRejection(tx *store.Tx, in *incoming, f store.File, code fault.Code) error {
	// The file is still open if it was a profile rule that rejected the message.
	if _, err := d.current(tx); err == nil {
		if err := discardFile(tx, f, code); err != nil {
			return err
		}
	}

	in.result.Outcome = Rejected
	in.result.Code = code
	if err := noteResult(tx, in.result, in.now); err != nil {
		return err
	}
	return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, in.now)
}

// deliverDownload delivers the message of a file whose content is stored.
func (in *incoming) deliverDownload(tx *store.Tx, f store.File) (err error) {
	in.sender, err = in.loadPeer(tx)
	if err != nil {
		return err
	}
	in.state = in.sender.Pin

	info, err := file.Decode(in.content.Body)
	if err != nil {
		return refuseFile(tx, f, file.PartsLost)
	}
	if err := in.deliverFile(tx, f, info); err != nil {
		return err
	}

	// The offer was within the horizon when it arrived. Beyond it, repeats are dropped anyway.
	verdict, err := in.cache.seen.judge(in.seen())
	if err != nil {
		return err
	}
	if verdict != VerdictNew {
		return nil
	}
	return in.cache.seen.commit(in.seen(), in.now)
}

// sendOutcome sends the receipt for a file that is delivered or refused.
func (d *download) sendOutcome(ctx context.Context) error {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(lastReceiptGrace, cancel) })
	defer stopWatching()

	var code fault.Code
	if d.file.State != store.FileComplete {
		code = fault.Code(d.file.State) // the state of a refused file is its code
	}
	if err := d.answer(graceful, code); err != nil {
		return err
	}

	return d.n.store.UpdateUnsynced(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, 0)
	})
}

// answer sends a receipt for the file's message: rejected with a code, or else delivered.
// It fails only if another attempt may succeed.
func (d *download) answer(ctx context.Context, code fault.Code) error {
	body := ReceiptBody{MessageID: d.MessageID, Outcome: OutcomeDelivered}
	if code != "" {
		body.Outcome = OutcomeRejected
		body.Code = string(code)
	}

	receipt := &outgoingReceipt{to: peers.Peer{ID: d.Peer}, body: body, now: d.clock(), waited: true}
	d.n.sendReceipts(ctx, receipt)
	return receiptFailure(ctx, receipt.Err)
}

// fail tells the sender what it can do about a failure, and schedules the next attempt. It
// reports whether the file now waits for the sender.
func (d *download) fail(ctx context.Context, cause error) (waits bool) {
	failures := 1 // in a row, without progress
	if d.file.Source != nil && !d.moved.Load() {
		failures += d.file.Source.Failures
	}
	askForParts, delay := transfer.AfterFailure(failures)

	_, inboxFull := errors.AsType[*stop](cause)
	storeFailed := errors.Is(cause, fault.StorageFailed) || errors.Is(cause, fault.LockBusy)
	onlyReceiptFailed := d.file.State != store.FileOpen
	permanent := !isTransient(cause)

	var code fault.Code
	switch {
	case onlyReceiptFailed, inboxFull, storeFailed: // the sender cannot help
		if d.file.Source == nil {
			delay = 0 // the sender's retry gets the receipt
		}
	case errors.Is(cause, upload.ErrGone):
		code = fileoffer.Gone
	case errors.Is(cause, filestream.ErrForged), permanent, askForParts:
		code = fileoffer.Failed
	}

	if code != "" {
		answerErr := d.answer(ctx, code)
		retryIsUseless := code == fileoffer.Gone || permanent
		waits = answerErr == nil && retryIsUseless
	}
	if waits {
		delay = 0
	}

	err := d.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		return d.recordFailure(tx, failures, code, delay)
	})
	return err == nil && waits
}

// recordFailure saves the number of failures, and schedules the next attempt in delay seconds.
// A delay of 0 schedules none.
func (d *download) recordFailure(tx *store.Tx, failures int, code fault.Code, delay int64) error {
	f, _, err := tx.ReceivedFile(d.Peer, d.MessageID)
	if err != nil {
		return err
	}
	if f.DueAt == 0 {
		return nil
	}

	if f.Source != nil {
		var knownOffers int64
		if d.file.Source != nil {
			knownOffers = d.file.Source.Offers
		}
		if f.Source.Offers != knownOffers {
			return nil // a new offer has arrived, which stays due at once
		}

		f.Source.Failures = failures
		f.Source.Gone = code == fileoffer.Gone
		if err := tx.SaveFile(f); err != nil {
			return err
		}
	}

	var dueAt int64
	if delay > 0 {
		dueAt = d.clock() + delay
	}
	return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, dueAt)
}
