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
	switch body := in.content.Body; in.content.Type {
	case file.ID:
		p.info, err = file.Decode(body)
		p.Kind, p.fileID, p.Size = transfer.Message, in.packet.MessageID, p.info.Size
	case fileoffer.ID:
		return in.decodeOffer()
	case filepart.PartType:
		p.part, err = filepart.DecodePart(body)
		p.Kind, p.fileID, p.Size = transfer.Part, p.part.FileID, p.part.FileSize
	case filepart.SyncType:
		p.Kind = transfer.Sync
		p.fileID, p.Confirmed, err = filepart.DecodeSync(body)
	default:
		p.Kind = transfer.Cancel
		p.fileID, err = filepart.DecodeCancel(body)
	}
	return p, err
}

// processTransfer is step 10 for a packet of the file profile. It performs the action
// that [transfer.Receive] chooses. A part is on disk before the transaction commits, and
// so before its receipt.
func (in *incoming) processTransfer(tx *store.Tx) error {
	p, err := in.decodeFilePacket()
	if err != nil {
		return reject(err)
	}
	judged := in.applyFilePacket(tx, p)
	if _, rejected := errors.AsType[*stop](judged); !rejected {
		return judged
	}
	if p.Kind.Describes() {
		if err := tx.NoteFilePost(in.packet.From, p.fileID, in.content.ThreadID); err != nil {
			return err
		}
	}
	in.n.features.WantTurn() // a refused file leaves a mark in its room
	return judged
}

func (in *incoming) applyFilePacket(tx *store.Tx, p filePacket) error {
	f, stage, err := findIncoming(tx, in.packet.From, p.fileID)
	if err != nil {
		return err
	}
	if stage != transfer.Arriving && stage != transfer.Complete {
		if err := in.checkAccess(tx); err != nil {
			return err
		}
	}
	p.Stored = f.Has(p.part.Index)
	action := transfer.Receive(incomingState(f, stage), p.Packet)
	if action == transfer.Admit {
		if f, err = in.admitFile(tx, p); err != nil {
			return err
		}
		action = transfer.Receive(incomingState(f, transfer.Arriving), p.Packet)
	}
	if f.Damaged != nil && action > transfer.Admit {
		action = transfer.RefuseLost
	}
	if action == transfer.ChangeToParts {
		if f, err = dropDownload(tx, f); err != nil {
			return err
		}
		action = transfer.StorePart
	}
	switch action {
	case transfer.Duplicate: // the seen store has evicted it
		return &stop{Duplicate, errSeen}
	case transfer.RejectInvalid:
		return reject(fault.New(fault.InvalidBody, "the packet contradicts the file or message that has its ID"))
	case transfer.RejectLost:
		return rejectFile(file.PartsLost)
	case transfer.RepeatRefusal:
		return in.repeatRefusal(tx, f, p)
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
	}
	return nil
}

// findIncoming returns the stage of a file ID from a peer, and its row if there is one.
func findIncoming(tx *store.Tx, peer, id string) (store.File, transfer.Stage, error) {
	f, known, err := tx.ReceivedFile(peer, id)
	switch {
	case err != nil:
		return f, transfer.Unknown, err
	case f.State == store.FileOpen:
		return f, transfer.Arriving, nil
	case f.State == store.FileComplete:
		return f, transfer.Complete, nil
	case known:
		return f, transfer.Refused, nil
	}
	if deleted, err := tx.WasDeleted(peer, id); err != nil || deleted {
		return f, transfer.Deleted, err
	}
	if _, ours, err := tx.Outbox(id); err != nil || ours {
		return f, transfer.Ours, err
	}
	return f, transfer.Unknown, nil
}

func incomingState(f store.File, stage transfer.Stage) transfer.Incoming {
	return transfer.Incoming{Stage: stage, Way: f.Way, Size: f.Size, Parts: f.Parts, Total: filepart.Count(f.Size)}
}

// admitFile returns a new, unsaved file if the limits allow it. Otherwise it records the
// refusal, so that the owner can see it.
func (in *incoming) admitFile(tx *store.Tx, p filePacket) (store.File, error) {
	from := in.packet.From
	f := store.File{MessageID: p.fileID, Peer: from, State: store.FileOpen, Way: transfer.ByParts, Size: p.Size, StartedAt: in.now, UpdatedAt: in.now}
	if p.Kind.Describes() {
		f.Body = p.info.Body().Canonical()
	}
	quota, arriving, err := in.fileQuota(tx)
	switch {
	case err != nil:
		return f, err
	case p.Size > min(in.n.FileLimits().Each, file.MaxSize):
		return f, refuseFile(tx, f, file.TooLarge)
	case p.Kind == transfer.Message && p.Size > 0 && arriving >= transfer.MaxAnnounced:
		in.result.Transfer = true
		return f, rejectFile(filepart.Incomplete)
	case !quota.Admits(p.Size) || arriving >= transfer.MaxArriving || in.n.store.CheckDiskRoom(p.Size) != nil:
		return f, refuseFile(tx, f, file.NoSpace)
	}
	f.Blob, f.Key = partsBlob(f), suite.RandomBytes(32)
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
	q = transfer.Quota{Total: in.n.FileLimits().Total, Stored: used.Bytes, Declared: used.Declared}
	denied, _, err := in.withholdsType(tx, file.ID)
	if denied {
		q.Total /= 2 // files for the quarantine must leave room for wanted ones
	}
	return q, used.Unfinished, err
}

// ensureFits refuses an admitted file if size more bytes of it exceed the quota.
func (in *incoming) ensureFits(tx *store.Tx, f store.File, size int64) error {
	quota, _, err := in.fileQuota(tx)
	if err == nil && size > 0 && !quota.Fits(size) {
		return refuseFile(tx, f, file.NoSpace)
	}
	return err
}

func (in *incoming) storePart(tx *store.Tx, f store.File, part filepart.Part) error {
	if err := in.ensureFits(tx, f, int64(len(part.Data))); err != nil {
		return err
	}
	switch err := in.writePart(&f, part); {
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

func (in *incoming) writePart(f *store.File, part filepart.Part) error {
	if err := in.n.store.CheckDiskRoom(int64(len(part.Data))); err != nil {
		return err
	}
	blob, err := in.n.store.OpenBlob(*f)
	if err != nil {
		return err
	}
	defer blob.Close()
	if err := errors.Join(blob.Write(part.Index, part.Data), blob.Sync()); err != nil {
		return err
	}
	f.Add(part.Index, in.now)
	return extendDigest(f, blob, part, maxHashedParts)
}

// describe records the body of a file's message. Its caption counts towards the quota.
func (in *incoming) describe(tx *store.Tx, f *store.File, info file.Info) error {
	more := int64(len(info.Caption)) - f.CaptionBytes
	f.Body, f.CaptionBytes = in.content.Body.Canonical(), int64(len(info.Caption))
	return in.ensureFits(tx, *f, more)
}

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
	f.State, f.Hash, f.UpdatedAt = store.FileComplete, nil, in.now
	return tx.SaveFile(f)
}

// repeatRefusal rejects a packet of a refused file. A file that was refused at its first
// part gets its name from its message.
func (in *incoming) repeatRefusal(tx *store.Tx, f store.File, p filePacket) error {
	if !p.Kind.Describes() || f.Body != nil {
		return rejectFile(fault.Code(f.State))
	}
	f.Body = p.info.Body().Canonical()
	return refuseFile(tx, f, fault.Code(f.State))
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
	f.State, f.Blob, f.Key, f.Hash, f.CaptionBytes = string(code), "", nil, nil, 0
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
	if err != nil || stage != transfer.Arriving {
		return false, err
	}
	if err = discardFile(tx, f, file.Cancelled); err == nil && f.Source != nil {
		err = tx.Uploads().SetDownloadDue(peer, id, f.StartedAt) // no packet follows an offer, so a receipt is due
	}
	return err == nil, err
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
