package delivery

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/backoff"
	"github.com/ace-toolkit/ace/internal/fileoffer"
	"github.com/ace-toolkit/ace/internal/progress"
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

// errUnwanted ends an upload or a download whose file has ended or changed its way.
var errUnwanted = errors.New("the file no longer needs this transfer")

// Uploads returns the operations on the files of a node that travel as uploads. Only package
// core uses them.
func Uploads(n *Node, clock func() int64) uploads { return uploads{n, clock} }

type uploads struct {
	n     *Node
	clock func() int64
}

// uploader moves the files to one peer that go as an upload. It runs outside the rounds of
// the peer's [FileSender], which then attempts their messages. It is safe for concurrent use.
type uploader struct {
	n     *Node
	net   uploadNet // nil if there is none
	peer  string
	clock func() int64
}

// To returns the uploader for the files to a peer.
func (u uploads) To(peer string) *uploader {
	net, _ := u.n.net.(uploadNet)
	return &uploader{n: u.n, net: net, peer: peer, clock: u.clock}
}

func (u *uploader) files(ctx context.Context, way transfer.Way, limit int) (files []store.File, err error) {
	err = u.n.store.View(ctx, func(tx *store.Tx) error {
		files, err = tx.Uploads().FilesToUpload(u.peer, way, 0, math.MaxInt64, limit)
		return err
	})
	return files, err
}

// Choose gives each new file its way, and reports whether any file is to be uploaded.
func (u *uploader) Choose(ctx context.Context) (uploads bool, err error) {
	files, err := u.files(ctx, transfer.Undecided, math.MaxInt32)
	if err != nil {
		return false, err
	}
	if len(files) > 0 {
		limit := u.largestUpload(ctx)
		err = u.n.store.Update(ctx, func(tx *store.Tx) (err error) {
			for _, f := range files {
				way := transfer.ByUpload
				if filestream.SealedSize(f.Size) > limit {
					way = transfer.ByParts
				}
				err = cmp.Or(err, changeWay(tx, f, transfer.Undecided, way))
			}
			return err
		})
		u.n.AnnounceFileWork()
	}
	if err != nil {
		return false, err
	}
	files, err = u.files(ctx, transfer.ByUpload, 1)
	return len(files) > 0, err
}

// largestUpload returns the size of the largest upload that the peer can be offered. A relay
// that does not answer counts as having no limit, so that an outage alone chooses no parts.
func (u *uploader) largestUpload(ctx context.Context) (largest int64) {
	if u.net == nil || u.n.Linked(ctx, u.peer) || !u.peerDownloads(ctx) {
		return 0
	}
	for _, relay := range u.ownRelays(ctx) {
		limited, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
		limit, err := u.net.UploadLimit(limited, relay)
		if isTransient(err) || limited.Err() != nil {
			limit = math.MaxInt64
		}
		cancel()
		largest = max(largest, limit)
	}
	return largest
}

// peerDownloads reports whether the peer lists the profile of offers. It looks the peer up
// before it gives up, because the peer may have been updated.
func (u *uploader) peerDownloads(ctx context.Context) bool {
	if _, enabled := u.n.profiles.Type(fileoffer.ID); !enabled {
		return false
	}
	p, err := u.n.viewPeer(ctx, u.peer, u.clock())
	if err == nil && !fileoffer.Listed(p.agent) {
		ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
		defer cancel()
		p, err = u.n.refreshed(ctx, p, u.clock())
	}
	return err == nil && fileoffer.Listed(p.agent)
}

// ownRelays returns the identity's relays that its descriptor lists, because a recipient
// downloads from no others.
func (u *uploader) ownRelays(ctx context.Context) []string {
	own, err := u.n.needOwnAgent(ctx, u.clock())
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(append([]string{u.n.home}, u.n.moreRelays...), func(relay string) bool { return !slices.Contains(own.Relays, relay) })
}

// changeWay changes the way of an active outgoing file, if it still has the way from.
func changeWay(tx *store.Tx, f store.File, from, to transfer.Way) error {
	f, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil || f.Way != from || !transfer.Active(f.State) {
		return err
	}
	if f.Damaged != nil { // the planner of parts reports it
		return tx.Uploads().SendByParts(f.MessageID)
	}
	f.Way, f.Setbacks = to, 0
	return reopen(tx, f)
}

// reopen saves a file whose content has to leave again. Its message is no longer relayed.
func reopen(tx *store.Tx, f store.File) error {
	f.State = transfer.Next(f.State, transfer.PartsLost)
	entry, err := findEntry(tx, f.MessageID)
	return cmp.Or(err, tx.SaveFile(f), tx.SaveOutbox(entry))
}

// Next uploads one file with a size above from and at most to, or makes it go by parts. It
// reports whether there was one. If another process is uploading the file, Next waits for
// that instead. After an error, a later call resumes the upload.
func (u *uploader) Next(ctx context.Context, from, to int64) (found bool, err error) {
	var f store.File
	err = u.n.store.View(ctx, func(tx *store.Tx) error {
		files, err := tx.Uploads().FilesToUpload(u.peer, transfer.ByUpload, from, to, maxRoundFiles)
		for i := 0; err == nil && !found && i < len(files); i++ {
			var entry store.OutboxEntry
			entry, err = findEntry(tx, files[i].MessageID)
			f, found = files[i], AsOf(entry, u.clock()).State == store.Pending
		}
		return err
	})
	if err != nil || !found {
		return false, err
	}
	defer u.n.AnnounceFileWork()
	start := time.Now()
	return true, reportRound(ctx, start, u.send(ctx, f))
}

// send tries the identity's relays, first the one that has most of the file. The file goes by
// parts if they all refuse it, or if they are down while the peer can be reached.
func (u *uploader) send(ctx context.Context, f store.File) error {
	relays := u.ownRelays(ctx)
	if begun, err := u.uploads(ctx, f); err != nil {
		return err
	} else if len(begun) > 0 && slices.Contains(relays, begun[0].Relay) {
		first := begun[0].Relay
		relays = append([]string{first}, slices.DeleteFunc(relays, func(relay string) bool { return relay == first })...)
	}
	var down []string
	var outage error
	for _, relay := range relays {
		switch err := u.put(ctx, f, relay); {
		case err == nil, errors.Is(err, errUnwanted):
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, upload.ErrRefused), isLostCopy(err):
		case errors.Is(err, fault.StorageFailed), errors.Is(err, fault.LockBusy):
			return err
		default:
			down, outage = append(down, relay), cmp.Or(outage, err)
		}
	}
	if outage == nil || u.peerReachable(ctx, down, outage) {
		return u.n.store.Update(ctx, func(tx *store.Tx) error { return changeWay(tx, f, transfer.ByUpload, transfer.ByParts) })
	}
	return cmp.Or(u.n.store.Update(ctx, func(tx *store.Tx) error { return noteFileFailure(tx, f.MessageID, outage) }), outage)
}

// peerReachable reports whether parts could reach the peer although uploads have failed at
// some relays. A relay that has answered with a permanent error may still accept packets.
func (u *uploader) peerReachable(ctx context.Context, failed []string, cause error) bool {
	if u.n.Linked(ctx, u.peer) || !isTransient(cause) {
		return true
	}
	p, err := u.n.viewPeer(ctx, u.peer, u.clock())
	return err == nil && p.agent != nil && slices.ContainsFunc(p.agent.Relays, func(relay string) bool {
		return !slices.Contains(failed, relay) && u.n.answers(ctx, relay, u.peer)
	})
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
	up, readers, err := u.claim(ctx, f, relay)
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
	return cmp.Or(failure, u.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		if usable, err := tx.Uploads().Unclaim(up); err != nil || !usable || failure != nil {
			return err
		}
		return markUploaded(tx, f.Blob, up, u.clock())
	}))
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

// claim reserves the upload of a file's copy at a relay, and returns the number of its
// recipients. It waits while another process uploads the copy.
func (u *uploader) claim(ctx context.Context, f store.File, relay string) (up transfer.Upload, readers int, err error) {
	find := func(tx *store.Tx) (err error) {
		up, err = findUpload(tx, f, relay, u.clock())
		return err
	}
	take := func(tx *store.Tx) (err error) {
		if err := find(tx); err != nil || up.Claimed {
			return err
		}
		if readers, err = tx.Uploads().Readers(f.Blob); err != nil {
			return err
		}
		return tx.Uploads().Claim(up, f.Blob, u.clock(), u.clock()+flightClaimSeconds)
	}
	for seen := int64(0); ; seen = up.Done {
		if err = u.n.store.View(ctx, find); err == nil && !up.Claimed {
			err = u.n.store.Update(ctx, take)
		}
		if err != nil || !up.Claimed {
			return up, readers, err
		}
		if up.Done != seen {
			progress.Report(ctx, time.Second)
		}
		if err := backoff.Sleep(ctx, busyDelay); err != nil {
			return up, 0, err
		}
	}
}

// findUpload returns the claimed upload of a file's copy, or else its upload at a relay,
// which may be new. It fails with errUnwanted if the file no longer waits for one.
func findUpload(tx *store.Tx, f store.File, relay string, now int64) (transfer.Upload, error) {
	f, _, err := tx.SentFile(f.Peer, f.MessageID)
	if err != nil || f.State != store.FileOpen || f.Way != transfer.ByUpload {
		return transfer.Upload{}, cmp.Or(err, errUnwanted)
	}
	list, err := tx.Uploads().Of(f.Blob, now)
	up := transfer.Upload{ID: upload.NewID(), Relay: relay}
	for _, begun := range list {
		if !up.Claimed && (begun.Claimed || begun.Relay == relay) {
			up = begun
		}
	}
	return up, err
}

// checkpoint saves the progress of an upload and extends its claim. It fails with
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
			return tx.Uploads().Claim(*up, f.Blob, now, now+flightClaimSeconds)
		}
		return nil
	})
}

// markUploaded makes the messages due that wait for a complete upload.
func markUploaded(tx *store.Tx, blob string, up transfer.Upload, now int64) error {
	files, err := tx.Uploads().FilesAwaiting(blob)
	if err != nil {
		return err
	}
	for _, f := range slices.DeleteFunc(files, func(f store.File) bool { return f.Damaged != nil }) {
		entry, err := findEntry(tx, f.MessageID)
		if err != nil {
			return err
		}
		r, err := tx.FileRoute(f.Peer)
		if err != nil {
			return err
		}
		f.State, f.Source, f.UpdatedAt = transfer.Next(f.State, transfer.AllPosted), &transfer.Source{Relay: up.Relay, UploadID: up.ID}, now
		entry.NextAttemptAt, r.PostedAt = now, now
		if err := cmp.Or(tx.SaveFile(f), tx.SaveOutbox(entry), tx.SaveFileRoute(r)); err != nil {
			return err
		}
	}
	return nil
}
