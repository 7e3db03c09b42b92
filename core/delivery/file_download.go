package delivery

import (
	"cmp"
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
	hashed int64  // parts
	digest []byte // its state after them
}

// run makes the attempt, and reports whether the file needs no other.
func (d *download) run(ctx context.Context) (finished bool) {
	err := d.load(ctx)
	if err == nil && d.file.State == store.FileOpen {
		err = d.receive(ctx)
	}
	switch {
	case errors.Is(err, errUnwanted):
		return true
	case err == nil:
		err = d.sendOutcome(ctx)
		d.n.features.WantTurn() // a contact may have lasted only for this file
	}
	return err == nil || ctx.Err() == nil && d.fail(ctx, err)
}

func (d *download) load(ctx context.Context) error {
	return d.n.store.View(ctx, func(tx *store.Tx) (err error) {
		var found bool
		if d.file, found, err = tx.ReceivedFile(d.Peer, d.MessageID); err == nil && (!found || d.file.DueAt == 0) {
			return errUnwanted
		}
		return cmp.Or(err, d.file.Damaged)
	})
}

// current returns the stored file, or errUnwanted if this attempt's copy is no longer the
// one that is arriving.
func (d *download) current(tx *store.Tx) (store.File, error) {
	f, _, err := tx.ReceivedFile(d.Peer, d.MessageID)
	if err == nil && (f.State != store.FileOpen || f.Blob != d.file.Blob || f.Source == nil) {
		err = errUnwanted
	}
	return f, err
}

// receive fetches the rest of the content, and then delivers or refuses the file.
func (d *download) receive(ctx context.Context) error {
	fetch := d.fetch
	if d.file.Way != transfer.ByUpload {
		fetch = d.fetchParts
	}
	err := fetch(ctx)
	var refusal fault.Code
	switch {
	case errors.Is(err, store.ErrDiskFull):
		refusal = file.NoSpace
	case isLostCopy(err):
		refusal = file.PartsLost
	case err != nil:
		return err
	}
	if err := d.conclude(context.WithoutCancel(ctx), refusal); err != nil {
		return err
	}
	return d.load(context.WithoutCancel(ctx))
}

// fetch completes the stored copy and syncs it.
func (d *download) fetch(ctx context.Context) error {
	f := d.file
	d.saved, d.hashed, d.digest = f.Hashed, f.Hashed, f.Hash
	err := d.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) (err error) { // no copy is created without the write lock
		if _, err = d.current(tx); err == nil {
			d.blob, err = d.n.store.OpenBlob(f)
		}
		return err
	})
	if d.blob != nil {
		defer d.blob.Close()
	}
	if err != nil {
		return err
	}
	digest, err := resumeDigest(f.Hash)
	if err != nil {
		return err
	}
	cipher, err := filestream.New(f.Key)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	err = d.watch(ctx, d.checkpoint, func(ctx context.Context) error {
		r := filestream.Receiver{Cipher: cipher, Copy: d, Size: f.Size, Block: filepart.Size, Digest: digest, Offset: min(f.Hashed*filepart.Size, f.Size)}
		r.Open = func(offset int64) (io.ReadCloser, error) { return d.open(ctx, offset) }
		r.Hashed = func(done int64) (err error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.hashed = filepart.Count(done)
			d.digest, err = digest.(encoding.BinaryMarshaler).MarshalBinary()
			if err != nil {
				return err
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			return d.n.store.CheckDiskRoom(min(f.Size-done, filepart.Size))
		}
		return r.Run()
	})
	if err != nil {
		return err
	}
	return d.blob.Sync()
}

// watch runs work, calls checkpoint meanwhile, and reports to the sender when that has saved more.
func (d *download) watch(ctx context.Context, checkpoint, work func(context.Context) error) error {
	d.reportedAt = time.Now()
	reporting, stopReports := context.WithCancel(ctx)
	defer d.reports.Wait()
	defer stopReports()
	return whileChecking(ctx, work, func(ctx context.Context) error {
		before := d.saved
		err := checkpoint(ctx)
		if err == nil && d.saved > before && time.Since(d.reportedAt) >= reportInterval {
			d.reportedAt = time.Now()
			d.reports.Go(func() { _ = d.answer(reporting, fileoffer.Downloading) }) // the next report replaces a lost one
		}
		return err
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
	listed := func(p peers.Peer) bool { return p.Usable(d.clock()) && slices.Contains(p.Agent.Relays, relay) }
	p, err := d.n.peers.View(ctx, d.Peer, d.clock())
	if err == nil && !listed(p) {
		p, err = d.n.peers.Refresh(ctx, p, d.clock())
	}
	if err == nil && !listed(p) { // the sender may have moved
		return upload.ErrGone
	}
	return err
}

// checkpoint makes the hashed parts durable and counts them towards the quota.
func (d *download) checkpoint(ctx context.Context) error {
	d.mu.Lock()
	hashed, digest := d.hashed, d.digest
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
		if err == nil {
			err = d.advance(tx, &f, hashed, digest)
		}
		return err
	})
}

// advance saves that the first parts of f are stored. It fails with [store.ErrDiskFull] if
// they exceed the quota.
func (d *download) advance(tx *store.Tx, f *store.File, hashed int64, digest []byte) error {
	before := f.Done()
	for part := f.Hashed; part < hashed; part++ {
		f.Add(part, d.clock())
	}
	f.Hashed, f.Hash = hashed, digest
	quota, _, err := d.incoming(*f).fileQuota(tx)
	if more := f.Done() - before; err == nil && more > 0 && !quota.Fits(more) {
		err = store.ErrDiskFull
	}
	if err != nil {
		return err
	}
	return tx.SaveFile(*f)
}

// incoming returns the message of f as it was when its offer had passed step 8 of
// 06#receive-pipeline.
func (d *download) incoming(f store.File) *incoming {
	body, _ := wire.Parse(f.Body, wire.MaxJSONDepth) // it was checked on arrival
	return &incoming{
		n: d.n, now: d.clock(),
		packet:  &packet.Packet{From: f.Peer, To: d.n.id.ACEID(), MessageID: f.MessageID, Timestamp: f.Source.SentAt},
		content: &packet.Content{Type: file.ID, ThreadID: f.Source.ThreadID, Body: body},
	}
}

// conclude runs steps 9 and 10 for the file's message, or refuses the file with a code. The
// receipt stays due in the same transaction.
func (d *download) conclude(ctx context.Context, refusal fault.Code) error {
	var in *incoming
	var judged error
	err := d.n.store.Update(ctx, func(tx *store.Tx) error {
		f, err := d.current(tx)
		if err != nil {
			return err
		}
		if in = d.incoming(f); refusal == "" {
			if err = d.advance(tx, &f, d.hashed, d.digest); errors.Is(err, store.ErrDiskFull) {
				refusal = file.NoSpace
			} else if err != nil {
				return err
			}
		}
		if refusal != "" {
			judged = refuseFile(tx, f, refusal)
		} else {
			judged = in.withNewCache(func(tx *store.Tx) error { return in.deliverDownload(tx, f) })(tx)
		}
		switch s, stopped := errors.AsType[*stop](judged); {
		case stopped && s.outcome == Rejected:
			if _, err := d.current(tx); err == nil { // a profile rule has rejected the message
				if err := discardFile(tx, f, fault.CodeOf(s.cause)); err != nil {
					return err
				}
			}
			in.result.Outcome, in.result.Code = Rejected, fault.CodeOf(s.cause)
			in.result.MessageID, in.result.From = d.MessageID, d.Peer
			if err := noteResult(tx, in.result, in.now); err != nil {
				return err
			}
			return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, in.now)
		case stopped: // the inbox is full; the content stays
			return nil
		}
		in.result.Outcome, in.result.MessageID, in.result.From = Delivered, d.MessageID, d.Peer
		return judged
	})
	switch {
	case err != nil:
		return err
	case in.result.Outcome == "":
		return judged
	}
	d.result = &in.result
	_ = d.n.store.SweepFiles(ctx) // the copy of a refused file stays listed
	return nil
}

// deliverDownload delivers the message of a file whose content is stored.
func (in *incoming) deliverDownload(tx *store.Tx, f store.File) (err error) {
	if in.sender, err = in.loadPeer(tx); err != nil {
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
	if verdict, err := in.cache.seen.judge(in.seen()); err != nil || verdict != VerdictNew {
		return err
	}
	return in.cache.seen.commit(in.seen(), in.now)
}

// sendOutcome sends the receipt for a file that is delivered or refused.
func (d *download) sendOutcome(ctx context.Context) error {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastReceiptGrace, cancel) })()
	var code fault.Code
	if d.file.State != store.FileComplete {
		code = fault.Code(d.file.State)
	}
	if err := d.answer(graceful, code); err != nil {
		return err
	}
	return d.n.store.UpdateUnsynced(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, 0) })
}

// answer sends a receipt for the file's message: rejected with a code, or else delivered.
// It fails only if another attempt may succeed.
func (d *download) answer(ctx context.Context, code fault.Code) error {
	r := &outgoingReceipt{to: peers.Peer{ID: d.Peer}, body: ReceiptBody{MessageID: d.MessageID, Outcome: OutcomeDelivered}, now: d.clock(), waited: true}
	if code != "" {
		r.body.Outcome, r.body.Code = OutcomeRejected, string(code)
	}
	d.n.sendReceipts(ctx, r)
	return receiptFailure(ctx, r.Err)
}

// fail tells the sender what it can do about a failure, and schedules the next attempt. It
// reports whether the file now waits for the sender.
func (d *download) fail(ctx context.Context, cause error) (waits bool) {
	failures, offers := 1, int64(0)
	if s := d.file.Source; s != nil && d.moved.Load() {
		offers = s.Offers
	} else if s != nil {
		failures, offers = s.Failures+1, s.Offers
	}
	askForParts, delay := transfer.AfterFailure(failures)
	_, held := errors.AsType[*stop](cause)
	var code fault.Code
	switch {
	case d.file.State != store.FileOpen, held, errors.Is(cause, fault.StorageFailed), errors.Is(cause, fault.LockBusy):
		if d.file.Source == nil { // the sender's retry gets the receipt
			delay = 0
		}
	case errors.Is(cause, upload.ErrGone):
		code = fileoffer.Gone
	case errors.Is(cause, filestream.ErrForged), !isTransient(cause), askForParts:
		code = fileoffer.Failed
	}
	if waits = code != "" && d.answer(ctx, code) == nil && (code == fileoffer.Gone || !isTransient(cause)); waits {
		delay = 0
	}
	err := d.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		f, _, err := tx.ReceivedFile(d.Peer, d.MessageID)
		if err != nil || f.DueAt == 0 || f.Source != nil && f.Source.Offers != offers { // a new offer is due at once
			return err
		}
		if f.Source != nil {
			f.Source.Failures, f.Source.Gone = failures, code == fileoffer.Gone
			err = tx.SaveFile(f)
		}
		if delay > 0 {
			delay += d.clock()
		}
		if err != nil {
			return err
		}
		return tx.Uploads().SetDownloadDue(d.Peer, d.MessageID, delay)
	})
	return waits && err == nil
}
