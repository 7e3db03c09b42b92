package delivery

import (
	"cmp"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"hash"
	"io/fs"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// FileLimits protect the recipient's disk. Both are in bytes.
type FileLimits struct{ Each, Total int64 }

// maxUnfinishedFiles limits the files of one peer that are arriving or were refused.
const maxUnfinishedFiles = 1000

// LimitFiles sets the limits for files that start to arrive from now on.
func (n *Node) LimitFiles(l FileLimits) { n.fileLimits.Store(&l) }

// processTransfer is step 10 for a part, a sync or a cancellation. A part is on disk
// before the transaction commits, and so before its receipt.
func (in *incoming) processTransfer(tx *store.Tx) error {
	switch in.content.Type {
	case filepart.SyncType:
		return in.processSync(tx)
	case filepart.CancelType:
		return in.processCancel(tx)
	}
	part, err := filepart.DecodePart(in.content.Body)
	if err != nil {
		return reject(err)
	}
	if deleted, err := tx.WasDeleted(in.packet.From, part.FileID); err != nil || deleted {
		return err // a late copy of a part whose file has arrived
	}
	f, err := in.incomingFile(tx, part.FileID, part.FileSize)
	if err != nil || f.Has(part.Index) {
		return err
	}
	switch err := in.storePart(&f, part); {
	case errors.Is(err, store.ErrDiskFull):
		return refuseFile(tx, f, file.NoSpace)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrDamaged):
		return refuseFile(tx, f, file.PartsLost)
	case err != nil:
		return err
	}
	return tx.SaveFile(f)
}

// incomingFile returns the file that a packet belongs to. It starts a new one, unsaved,
// if the limits allow it.
func (in *incoming) incomingFile(tx *store.Tx, id string, size int64) (store.File, error) {
	from := in.packet.From
	f, known, err := tx.ReceivedFile(from, id)
	switch {
	case err != nil:
		return f, err
	case !known:
		if _, ours, err := tx.Outbox(id); err != nil || ours {
			return f, cmp.Or(err, reject(fault.New(fault.InvalidBody, "the file has the ID of a message from its recipient")))
		}
		f = store.File{MessageID: id, Peer: from, State: store.FileOpen, Size: size, StartedAt: in.now, UpdatedAt: in.now}
		// The name is the same after a rollback, so the copy is not left behind.
		f.Blob, f.Key = suite.Hex256([]byte(from + id))[:32], suite.RandomBytes(32)
		return f, in.admitFile(tx, size)
	case f.Damaged != nil:
		return f, rejectFile(file.PartsLost)
	case f.State != store.FileOpen && f.State != store.FileComplete:
		return f, rejectFile(fault.Code(f.State))
	case f.Size != size:
		return f, reject(fault.New(fault.InvalidBody, "body.size: differs from an earlier packet of this file"))
	}
	return f, nil
}

// admitFile checks the limits. A file counts with its declared size from its first packet.
func (in *incoming) admitFile(tx *store.Tx, size int64) error {
	limits := *in.n.fileLimits.Load()
	if size > min(limits.Each, file.MaxSize) {
		return rejectFile(file.TooLarge)
	}
	used, err := tx.FileUsage(in.packet.From)
	if err != nil {
		return err
	}
	denied, _, err := in.withholdsType(tx, file.ID)
	if err != nil {
		return err
	}
	if denied {
		limits.Total /= 2 // files for the quarantine must leave room for wanted ones
	}
	if used.Bytes+size > limits.Total || used.Unfinished >= maxUnfinishedFiles || in.n.store.CheckDiskRoom(size) != nil {
		return rejectFile(file.NoSpace)
	}
	return nil
}

func rejectFile(code fault.Code) error { return reject(fault.New(code, "the file is refused")) }

// refuseFile deletes an incoming file's parts, and rejects this and all later packets
// of it with code.
func refuseFile(tx *store.Tx, f store.File, code fault.Code) error {
	f.State, f.Blob, f.Key, f.Hash = string(code), "", nil, nil
	if err := tx.SaveFile(f); err != nil {
		return err
	}
	return rejectFile(code)
}

// storePart writes a part and extends the digest over the parts that now follow without
// a gap, so that the last part does not have to read the whole file.
func (in *incoming) storePart(f *store.File, part filepart.Part) error {
	blob, err := in.n.store.OpenBlob(*f)
	if err != nil {
		return err
	}
	defer blob.Close()
	if err := in.n.store.CheckDiskRoom(int64(len(part.Data))); err != nil {
		return err
	}
	if err := errors.Join(blob.Write(part.Index, part.Data), blob.Sync()); err != nil {
		return err
	}
	f.Add(part.Index, in.now)
	digest, err := resumeDigest(f.Hash)
	for ; err == nil && f.Has(f.Hashed); f.Hashed++ {
		data := part.Data
		if f.Hashed != part.Index {
			data, err = blob.Read(f.Hashed, nil)
		}
		digest.Write(data)
	}
	if err != nil {
		return err
	}
	f.Hash, err = digest.(encoding.BinaryMarshaler).MarshalBinary()
	return err
}

func resumeDigest(state []byte) (hash.Hash, error) {
	digest := sha256.New()
	if state == nil {
		return digest, nil
	}
	return digest, fault.Wrap(fault.StorageFailed, digest.(encoding.BinaryUnmarshaler).UnmarshalBinary(state))
}

// processFile is step 10 for a file's message. The message is delivered only when all
// parts are stored and have its digest.
func (in *incoming) processFile(tx *store.Tx) error {
	info, err := file.Decode(in.content.Body)
	if err != nil {
		return reject(err)
	}
	f, err := in.incomingFile(tx, in.packet.MessageID, info.Size)
	if err != nil {
		return err
	}
	if f.State == store.FileComplete { // the seen store has evicted it
		return &stop{Duplicate, errSeen}
	}
	if f.Body = in.content.Body.Canonical(); f.Parts < filepart.Count(f.Size) {
		if err := tx.SaveFile(f); err != nil {
			return err
		}
		in.result.Transfer = true
		return rejectFile(filepart.Incomplete)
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

// processSync accepts a sync if the parts that the sender counts as confirmed are here.
func (in *incoming) processSync(tx *store.Tx) error {
	id, confirmed, err := filepart.DecodeSync(in.content.Body)
	if err != nil {
		return reject(err)
	}
	f, known, err := tx.ReceivedFile(in.packet.From, id)
	switch {
	case err != nil:
		return err
	case known && f.State != store.FileOpen && f.State != store.FileComplete:
		return rejectFile(fault.Code(f.State))
	case known && f.State == store.FileOpen && f.Parts < confirmed:
		return refuseFile(tx, f, file.PartsLost)
	case known || confirmed == 0:
		return nil
	}
	if deleted, err := tx.WasDeleted(in.packet.From, id); err != nil || deleted {
		return err
	}
	return rejectFile(file.PartsLost)
}

func (in *incoming) processCancel(tx *store.Tx) error {
	id, err := filepart.DecodeCancel(in.content.Body)
	if err != nil {
		return reject(err)
	}
	_, err = CancelIncomingFile(tx, in.packet.From, id)
	return err
}

// CancelIncomingFile deletes the parts of a file that is still arriving, and reports
// whether it was. The sender learns of it from the receipt for its next packet.
func CancelIncomingFile(tx *store.Tx, peer, id string) (cancelled bool, err error) {
	f, known, err := tx.ReceivedFile(peer, id)
	if err != nil || !known || f.State != store.FileOpen {
		return false, err
	}
	if err := refuseFile(tx, f, file.Cancelled); !errors.Is(err, file.Cancelled) {
		return false, err
	}
	return true, nil
}

// pruneFiles cancels the incoming files that have had no progress for as long as their
// sender retries.
func pruneFiles(tx *store.Tx, now int64) error {
	return tx.PruneFiles(now-wire.OfflineWindowSeconds, now-3*wire.OfflineWindowSeconds, string(file.Cancelled))
}
