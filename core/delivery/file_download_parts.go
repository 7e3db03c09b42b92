package delivery

import (
	"context"
	"io"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// fetchParts completes a copy that parts have begun. It stores each missing part in a
// transaction, like one from a packet, so both transports may fill the copy concurrently.
func (d *download) fetchParts(ctx context.Context) error {
	f := d.file
	cipher, err := filestream.New(offeredKey(f))
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}

	d.saved = f.Parts
	err = d.watch(ctx, d.countStoredParts, func(ctx context.Context) error {
		for index := range filepart.Count(f.Size) {
			if f.Has(index) {
				continue
			}
			if err := d.fetchGap(ctx, cipher, &f, index); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := d.n.hashRest(ctx, &f); err != nil {
		return err
	}
	d.hashed = f.Hashed
	d.digest = f.Hash
	return nil
}

// countStoredParts is the checkpoint of fetchParts. The parts are already durable, so it only
// reports progress and checks that the file is still wanted.
func (d *download) countStoredParts(ctx context.Context) error {
	return d.n.store.View(ctx, func(tx *store.Tx) error {
		stored, err := d.current(tx)

		// Parts count as progress even if they have completed the file, which is errUnwanted.
		if stored.Parts > d.saved {
			d.saved = stored.Parts
			progress.Report(ctx, checkpointInterval)
		}
		return err
	})
}

// fetchGap downloads the parts from first up to the next one that is stored, and updates f.
func (d *download) fetchGap(ctx context.Context, cipher *filestream.Cipher, f *store.File, first int64) error {
	sealedPartSize := filestream.SealedSize(filepart.Size)
	body, err := d.open(ctx, first*sealedPartSize)
	if err != nil {
		return err
	}
	defer body.Close()

	sealedBuffer := make([]byte, sealedPartSize)
	plainBuffer := make([]byte, 0, filepart.Size)
	for index := first; index < filepart.Count(f.Size) && !f.Has(index); index++ {
		sealed := sealedBuffer[:filestream.SealedSize(filepart.Length(f.Size, index))]
		if _, err := io.ReadFull(body, sealed); err != nil {
			return err
		}
		data, err := cipher.Open(plainBuffer, sealed, index*filepart.Size, f.Size)
		if err != nil {
			return err
		}

		part := filepart.Part{FileID: f.MessageID, FileSize: f.Size, Index: index, Data: data}
		err = d.n.store.Update(ctx, func(tx *store.Tx) error { return d.addPart(tx, f, part) })
		if err != nil {
			return err
		}
		d.moved.Store(true)
	}
	return nil
}

// addPart stores a downloaded part unless a packet has brought it, and updates f.
func (d *download) addPart(tx *store.Tx, f *store.File, part filepart.Part) (err error) {
	*f, err = d.current(tx)
	if err != nil {
		return err
	}
	if f.Has(part.Index) {
		return nil
	}

	in := d.incoming(*f)
	quota, _, err := in.fileQuota(tx)
	if err != nil {
		return err
	}
	if !quota.Fits(int64(len(part.Data))) {
		return store.ErrDiskFull
	}

	if err := in.writePart(f, part); err != nil {
		return err
	}
	return tx.SaveFile(*f)
}
