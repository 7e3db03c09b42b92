package delivery

import (
	"encoding/hex"
	"errors"
	"io/fs"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
)

// FileLimits protect the recipient's disk. Both are in bytes.
type FileLimits struct{ Each, Total int64 }

// LimitFiles sets the limits for files that start to arrive from now on.
func (n *Node) LimitFiles(l FileLimits) { n.fileLimits.Store(&l) }

// FileLimits returns the current limits.
func (n *Node) FileLimits() FileLimits { return *n.fileLimits.Load() }

// filePacket is a decoded packet of the file profile.
type filePacket struct {
	transfer.Packet
	fileID string
	info   file.Info       // of a message or an offer
	part   filepart.Part   // of a part
	offer  fileoffer.Offer // of an offer
}

func (in *incoming) decodeFilePacket() (p filePacket, err error) {
	body := in.content.Body
	switch in.content.Type {
	case file.ID:
		p.info, err = file.Decode(body)
		if err != nil {
			return p, err
		}
		p.Kind = transfer.Message
		p.fileID = in.packet.MessageID
		p.Size = p.info.Size
		return p, nil

	case fileoffer.ID:
		return in.decodeOffer()

	case filepart.PartType:
		p.part, err = filepart.DecodePart(body)
		if err != nil {
			return p, err
		}
		p.Kind = transfer.Part
		p.fileID = p.part.FileID
		p.Size = p.part.FileSize
		return p, nil

	case filepart.SyncType:
		p.Kind = transfer.Sync
		p.fileID, p.Confirmed, err = filepart.DecodeSync(body)
		return p, err

	default:
		p.Kind = transfer.Cancel
		p.fileID, err = filepart.DecodeCancel(body)
		return p, err
	}
}

// processTransfer is step 10 for a packet of the file profile. It performs the action
// that [transfer.Receive] chooses. A part is on disk before the transaction commits, and
// so before its receipt.
func (in *incoming) processTransfer(tx *store.Tx) error {
	p, err := in.decodeFilePacket()
	if err != nil {
		return reject(err)
	}

	verdict := in.applyFilePacket(tx, p)
	if _, stopped := errors.AsType[*stop](verdict); !stopped {
		return verdict
	}

	// A file that is not delivered still leaves a mark in its room.
	if p.Kind.Describes() {
		if err := tx.NoteFilePost(in.packet.From, p.fileID, in.content.ThreadID); err != nil {
			return err
		}
	}
	in.n.features.WantTurn()
	return verdict
}

// applyFilePacket finds or admits the file of a packet, chooses an action and performs it.
func (in *incoming) applyFilePacket(tx *store.Tx, p filePacket) error {
	f, stage, err := findIncoming(tx, in.packet.From, p.fileID)
	if err != nil {
		return err
	}
	admitted := stage == transfer.Arriving || stage == transfer.Complete
	if !admitted {
		if err := in.checkAccess(tx); err != nil {
			return err
		}
	}

	p.Stored = f.Has(p.part.Index)
	action := transfer.Receive(incomingState(f, stage), p.Packet)
	if action == transfer.Admit {
		f, err = in.admitFile(tx, p)
		if err != nil {
			return err
		}
		action = transfer.Receive(incomingState(f, transfer.Arriving), p.Packet)
	}

	changesFile := action > transfer.Admit
	if f.Damaged != nil && changesFile {
		action = transfer.RefuseLost
	}
	return in.performFileAction(tx, action, f, p)
}

func (in *incoming) performFileAction(tx *store.Tx, action transfer.Action, f store.File, p filePacket) error {
	switch action {
	case transfer.Duplicate: // the seen store has evicted the message
		return &stop{Duplicate, errSeen}
	case transfer.RejectInvalid:
		return reject(fault.New(fault.InvalidBody, "the packet contradicts the file or message that has its ID"))
	case transfer.RejectLost:
		return rejectFile(file.PartsLost)
	case transfer.RepeatRefusal:
		return in.repeatRefusal(tx, f, p)

	case transfer.ChangeToParts:
		emptied, err := dropDownload(tx, f)
		if err != nil {
			return err
		}
		return in.storePart(tx, emptied, p.part)
	case transfer.StorePart:
		return in.storePart(tx, f, p.part)
	case transfer.Announce:
		return in.announceFile(tx, f, p.info)
	case transfer.Download:
		return in.queueDownload(tx, f, p)

	case transfer.Deliver:
		return in.deliverFile(tx, f, p.info)
	case transfer.RefuseLost:
		return refuseFile(tx, f, file.PartsLost)
	case transfer.Discard:
		return discardFile(tx, f, file.Cancelled)

	default: // the packet only needs its receipt
		return nil
	}
}

// findIncoming returns the stage of a file ID from a peer, and its row if there is one.
func findIncoming(tx *store.Tx, peer, id string) (store.File, transfer.Stage, error) {
	f, found, err := tx.ReceivedFile(peer, id)
	if err != nil {
		return f, transfer.Unknown, err
	}
	switch {
	case f.State == store.FileOpen:
		return f, transfer.Arriving, nil
	case f.State == store.FileComplete:
		return f, transfer.Complete, nil
	case found:
		return f, transfer.Refused, nil
	}

	deleted, err := tx.WasDeleted(peer, id)
	if err != nil {
		return f, transfer.Unknown, err
	}
	if deleted {
		return f, transfer.Deleted, nil
	}

	_, inOutbox, err := tx.Outbox(id)
	if err != nil {
		return f, transfer.Unknown, err
	}
	if inOutbox {
		return f, transfer.Ours, nil
	}
	return f, transfer.Unknown, nil
}

func incomingState(f store.File, stage transfer.Stage) transfer.Incoming {
	return transfer.Incoming{Stage: stage, Way: f.Way, Size: f.Size, Parts: f.Parts, Total: filepart.Count(f.Size)}
}

// admitFile returns a new, unsaved file if the limits allow it. Otherwise it records the
// refusal, so that the owner can see it.
func (in *incoming) admitFile(tx *store.Tx, p filePacket) (store.File, error) {
	f := store.File{
		MessageID: p.fileID,
		Peer:      in.packet.From,
		State:     store.FileOpen,
		Way:       transfer.ByParts,
		Size:      p.Size,
		StartedAt: in.now,
		UpdatedAt: in.now,
	}
	if p.Kind.Describes() {
		f.Body = p.info.Body().Canonical()
	}

	quota, arriving, err := in.fileQuota(tx)
	if err != nil {
		return f, err
	}
	if p.Size > min(in.n.FileLimits().Each, file.MaxSize) {
		return f, refuseFile(tx, f, file.TooLarge)
	}

	// A surplus announcement is not stored. The file's first part can still admit it.
	isAnnouncement := p.Kind == transfer.Message && p.Size > 0
	if isAnnouncement && arriving >= transfer.MaxAnnounced {
		in.result.Transfer = true
		return f, rejectFile(filepart.Incomplete)
	}

	if !quota.Admits(p.Size) || arriving >= transfer.MaxArriving {
		return f, refuseFile(tx, f, file.NoSpace)
	}
	if err := in.n.store.CheckDiskRoom(p.Size); err != nil {
		return f, refuseFile(tx, f, file.NoSpace)
	}

	f.Blob = partsBlob(f)
	f.Key = suite.RandomBytes(32)
	return f, nil
}

// partsBlob names the copy of a file that arrives in parts. The name is the same after a
// rollback, so the copy is not left behind.
func partsBlob(f store.File) string { return suite.Hex256([]byte(f.Peer + f.MessageID))[:32] }

// fileQuota returns the quota for the packet's sender, and how many of its files are arriving.
func (in *incoming) fileQuota(tx *store.Tx) (q transfer.Quota, arriving int64, err error) {
	used, err := tx.FileUsage(in.packet.From)
	if err != nil {
		return q, 0, err
	}
	quarantined, _, err := in.withholdsType(tx, file.ID)
	if err != nil {
		return q, 0, err
	}

	q = transfer.Quota{Total: in.n.FileLimits().Total, Stored: used.Bytes, Declared: used.Declared}
	if quarantined {
		q.Total /= 2 // files for the quarantine must leave room for wanted ones
	}
	return q, used.Unfinished, nil
}

// ensureFits refuses an admitted file if size more bytes of it exceed the quota.
func (in *incoming) ensureFits(tx *store.Tx, f store.File, size int64) error {
	quota, _, err := in.fileQuota(tx)
	if err != nil {
		return err
	}
	if size > 0 && !quota.Fits(size) {
		return refuseFile(tx, f, file.NoSpace)
	}
	return nil
}

// storePart stores a part, or refuses its file if there is no space or the copy is lost.
func (in *incoming) storePart(tx *store.Tx, f store.File, part filepart.Part) error {
	if err := in.ensureFits(tx, f, int64(len(part.Data))); err != nil {
		return err
	}

	err := in.writePart(&f, part)
	switch {
	case errors.Is(err, store.ErrDiskFull):
		return refuseFile(tx, f, file.NoSpace)
	case isLostCopy(err):
		return refuseFile(tx, f, file.PartsLost)
	case err != nil:
		return err
	}
	return tx.SaveFile(f)
}

func isLostCopy(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, store.ErrDamaged)
}

// writePart writes a part to the file's copy, syncs it and adds it to f. The caller saves f.
func (in *incoming) writePart(f *store.File, part filepart.Part) error {
	if err := in.n.store.CheckDiskRoom(int64(len(part.Data))); err != nil {
		return err
	}

	blob, err := in.n.store.OpenBlob(*f)
	if err != nil {
		return err
	}
	defer blob.Close()

	if err := blob.Write(part.Index, part.Data); err != nil {
		return err
	}
	if err := blob.Sync(); err != nil {
		return err
	}

	f.Add(part.Index, in.now)
	return extendDigest(f, blob, part, maxHashedParts)
}

// describe records the body of a file's message. Its caption counts towards the quota.
func (in *incoming) describe(tx *store.Tx, f *store.File, info file.Info) error {
	captionBytes := int64(len(info.Caption))
	added := captionBytes - f.CaptionBytes

	f.Body = in.content.Body.Canonical()
	f.CaptionBytes = captionBytes
	return in.ensureFits(tx, *f, added)
}

// announceFile saves the description of a file whose content is missing. It rejects the packet
// with file_incomplete, which does not end the transfer.
func (in *incoming) announceFile(tx *store.Tx, f store.File, info file.Info) error {
	if err := in.describe(tx, &f, info); err != nil {
		return err
	}

	in.result.Transfer = true
	if err := tx.SaveFile(f); err != nil {
		return err
	}
	return rejectFile(filepart.Incomplete)
}

// deliverFile delivers the message of a file that has all its parts, if they have its digest.
func (in *incoming) deliverFile(tx *store.Tx, f store.File, info file.Info) error {
	if err := in.describe(tx, &f, info); err != nil {
		return err
	}

	if f.Hashed < f.Parts { // finishDigest could not read the copy
		return refuseFile(tx, f, file.PartsLost)
	}
	digest, err := resumeDigest(f.Hash)
	if err != nil {
		return err
	}
	if hex.EncodeToString(digest.Sum(nil)) != info.SHA256 {
		return refuseFile(tx, f, file.DigestMismatch)
	}

	if err := in.processMessage(tx); err != nil {
		return err
	}

	f.State = store.FileComplete
	f.Hash = nil
	f.UpdatedAt = in.now
	return tx.SaveFile(f)
}

// repeatRefusal rejects a packet of a refused file. A file that was refused at its first
// part gets its name from its message.
func (in *incoming) repeatRefusal(tx *store.Tx, f store.File, p filePacket) error {
	code := fault.Code(f.State)
	bringsName := p.Kind.Describes() && f.Body == nil
	if !bringsName {
		return rejectFile(code)
	}

	f.Body = p.info.Body().Canonical()
	return refuseFile(tx, f, code)
}

func rejectFile(code fault.Code) error { return reject(fault.New(code, "the file is refused")) }

// refuseFile discards an incoming file and rejects the packet with code.
func refuseFile(tx *store.Tx, f store.File, code fault.Code) error {
	if err := discardFile(tx, f, code); err != nil {
		return err
	}
	return rejectFile(code)
}

// discardFile deletes an incoming file's parts and caption. Its later packets are
// rejected with code.
func discardFile(tx *store.Tx, f store.File, code fault.Code) error {
	if body, err := wire.Parse(f.Body, wire.MaxJSONDepth); err == nil {
		f.Body = body.Without("caption").Canonical()
	}
	f.CaptionBytes = 0

	f.State = string(code)
	f.Blob = ""
	f.Key = nil
	f.Hash = nil
	if err := tx.SaveFile(f); err != nil {
		return err
	}

	if err := tx.Uploads().SetDownloadDue(f.Peer, f.MessageID, 0); err != nil {
		return err
	}
	return tx.LimitRefusals(f.Peer, transfer.MaxRefused)
}

// CancelIncomingFile deletes the parts of a file that is still arriving, and reports
// whether it was. The sender learns of it from the receipt for its next packet, or
// from [uploads.ReportCancelled].
func CancelIncomingFile(tx *store.Tx, peer, id string) (cancelled bool, err error) {
	f, stage, err := findIncoming(tx, peer, id)
	if err != nil {
		return false, err
	}
	if stage != transfer.Arriving {
		return false, nil
	}

	if err := discardFile(tx, f, file.Cancelled); err != nil {
		return false, err
	}

	// No packet follows an offer, so the downloader must send the receipt.
	if f.Source != nil {
		if err := tx.Uploads().SetDownloadDue(peer, id, f.StartedAt); err != nil {
			return false, err
		}
	}
	return true, nil
}

// pruneFiles cancels the incoming files whose sender has made no progress for as long as
// it may retry. It forgets an idle file without confirmed parts sooner, because its sender
// reports no expiry, and a later packet admits the file again.
func pruneFiles(tx *store.Tx, now int64) error {
	if err := tx.Uploads().ForgetIdle(now - wire.OfflineWindowSeconds); err != nil {
		return err
	}
	return tx.PruneFiles(now-MaxLifetime, now-deletedRetention, string(file.Cancelled))
}
