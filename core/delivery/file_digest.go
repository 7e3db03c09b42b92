package delivery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding"
	"hash"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/store"
)

// maxHashedParts limits the parts that one packet hashes inside its transaction. When a
// late part closes a gap, the following packets catch up.
const maxHashedParts = 8

// extendDigest hashes up to limit stored parts that follow the hashed ones without a gap.
// given is a part that the caller has in memory, which saves reading it, or the zero value.
func extendDigest(f *store.File, blob *store.Blob, given filepart.Part, limit int64) error {
	digest, err := resumeDigest(f.Hash)
	if err != nil {
		return err
	}
	write := func(data []byte) { digest.Write(data) }

	end := f.Hashed + limit
	for f.Hashed < end && f.Has(f.Hashed) {
		inMemory := given.Data != nil && given.Index == f.Hashed
		if inMemory {
			write(given.Data)
		} else if err := blob.Use(f.Hashed, write); err != nil {
			return err
		}
		f.Hashed++
	}

	f.Hash, err = digest.(encoding.BinaryMarshaler).MarshalBinary()
	return err
}

// resumeDigest returns a SHA-256 hash in a saved state. A nil state starts a new hash.
func resumeDigest(state []byte) (hash.Hash, error) {
	digest := sha256.New()
	if state == nil {
		return digest, nil
	}

	if err := digest.(encoding.BinaryUnmarshaler).UnmarshalBinary(state); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return digest, nil
}

// finishDigest hashes the rest of a file whose message has arrived after all its parts.
// That may be gigabytes, so it runs outside any transaction.
func (in *incoming) finishDigest(ctx context.Context) error {
	var f store.File
	err := in.view(ctx, func(tx *store.Tx) (err error) {
		f, _, err = tx.ReceivedFile(in.packet.From, in.packet.MessageID)
		return err
	})
	if err != nil {
		return err
	}

	hasAllParts := f.State == store.FileOpen && f.Parts >= filepart.Count(f.Size)
	if !hasAllParts || f.Hashed == f.Parts {
		return nil
	}
	if in.tx != nil {
		return errNeedsNetwork // the pipeline then processes the packet outside the shared transaction
	}

	err = in.n.hashRest(ctx, &f)
	if isLostCopy(err) {
		return nil // step 10 refuses the file
	}
	if err != nil {
		return err
	}

	return in.n.store.Update(ctx, func(tx *store.Tx) error {
		current, _, err := tx.ReceivedFile(f.Peer, f.MessageID)
		if err != nil {
			return err
		}
		cancelledMeanwhile := current.State != store.FileOpen || !bytes.Equal(current.Key, f.Key)
		if cancelledMeanwhile {
			return nil
		}

		current.Hash = f.Hash
		current.Hashed = f.Hashed
		return tx.SaveFile(current)
	})
}

// hashRest extends the digest in f up to the first missing part. The caller saves f.
func (n *Node) hashRest(ctx context.Context, f *store.File) error {
	blob, err := n.store.OpenBlob(*f)
	if err != nil {
		return err
	}
	defer blob.Close()

	for f.Has(f.Hashed) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := extendDigest(f, blob, filepart.Part{}, maxHashedParts); err != nil {
			return err
		}
	}
	return nil
}
