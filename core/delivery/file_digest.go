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
// It does not read the part that it is given, which may be zero.
func extendDigest(f *store.File, blob *store.Blob, given filepart.Part, limit int64) error {
	digest, err := resumeDigest(f.Hash)
	if err != nil {
		return err
	}
	for end := f.Hashed + limit; f.Hashed < end && f.Has(f.Hashed); f.Hashed++ {
		if given.Data != nil && f.Hashed == given.Index {
			digest.Write(given.Data)
		} else if err := blob.Use(f.Hashed, func(data []byte) { digest.Write(data) }); err != nil {
			return err
		}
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

// finishDigest hashes the rest of a file whose message has arrived after all its parts.
// That may be gigabytes, so it runs outside any transaction.
func (in *incoming) finishDigest(ctx context.Context) error {
	var f store.File
	err := in.view(ctx, func(tx *store.Tx) (err error) {
		f, _, err = tx.ReceivedFile(in.packet.From, in.packet.MessageID)
		return err
	})
	switch {
	case err != nil || f.State != store.FileOpen || f.Parts < filepart.Count(f.Size) || f.Hashed == f.Parts:
		return err
	case in.tx != nil:
		return errNeedsNetwork // the packet is processed alone
	}
	switch err := in.n.hashRest(ctx, &f); {
	case isLostCopy(err):
		return nil // step 10 refuses the file
	case err != nil:
		return err
	}
	return in.n.store.Update(ctx, func(tx *store.Tx) error {
		current, _, err := tx.ReceivedFile(f.Peer, f.MessageID)
		if err != nil || current.State != store.FileOpen || !bytes.Equal(current.Key, f.Key) { // cancelled meanwhile
			return err
		}
		current.Hash, current.Hashed = f.Hash, f.Hashed
		return tx.SaveFile(current)
	})
}

func (n *Node) hashRest(ctx context.Context, f *store.File) error {
	blob, err := n.store.OpenBlob(*f)
	if err != nil {
		return err
	}
	defer blob.Close()
	for err == nil && f.Has(f.Hashed) {
		if err = ctx.Err(); err == nil {
			err = extendDigest(f, blob, filepart.Part{}, maxHashedParts)
		}
	}
	return err
}
