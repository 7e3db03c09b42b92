package filestream

import (
	"hash"
	"io"
	"sync"
)

// Copy is the recipient's stored copy of the encrypted content.
type Copy interface {
	io.ReaderAt
	io.WriterAt
}

// Receiver fills a [Copy] from a source that it does not trust. It stores only chunks that
// decrypt, and needs two blocks of memory.
type Receiver struct {
	Cipher *Cipher
	Copy   Copy
	Size   int64 // of the content
	// Block is the number of bytes that are hashed at once, a multiple of Chunk.
	Block int
	// Digest has been given the first Offset bytes, a multiple of Block.
	Digest hash.Hash
	Offset int64
	// Open returns the encrypted content from an offset. It is called at most once, for the
	// first chunk that Copy lacks.
	Open func(offset int64) (io.ReadCloser, error)
	// Hashed is called after each block, one call at a time, with the bytes that Digest has
	// been given. They are written, but not synced. An error ends the transfer.
	Hashed func(done int64) error

	source io.ReadCloser
	sealed []byte
}

// Run receives the rest of the content. Besides the errors of its arguments, it returns
// [ErrForged], also for content that ends early.
func (r *Receiver) Run() (err error) {
	r.sealed = make([]byte, SealedChunk)
	var hashing sync.WaitGroup
	var failure error
	defer func() {
		if hashing.Wait(); err == nil {
			err = failure
		}
		if r.source != nil {
			_ = r.source.Close() // every byte that counts has been authenticated
		}
	}()
	length := min(int64(r.Block), r.Size)
	for block, spare := make([]byte, 0, length), make([]byte, 0, length); r.Offset < r.Size; block, spare = spare[:0], block {
		for len(block) < r.Block && r.Offset < r.Size {
			if block, err = r.appendChunk(block); err != nil {
				return err
			}
			r.Offset = min(r.Offset+Chunk, r.Size)
		}
		if hashing.Wait(); failure != nil {
			return failure
		}
		full, done := block, r.Offset
		hashing.Go(func() {
			r.Digest.Write(full)
			failure = r.Hashed(done)
		})
	}
	return nil
}

// appendChunk appends the content of the next chunk. The chunks that an interrupted
// transfer has left in the copy authenticate themselves, so they are not fetched again.
func (r *Receiver) appendChunk(block []byte) (_ []byte, err error) {
	at, sealed := SealedSize(r.Offset), r.sealed[:min(r.Size-r.Offset, Chunk)+Overhead]
	if r.source == nil {
		if _, err := r.Copy.ReadAt(sealed, at); err == nil {
			if longer, err := r.Cipher.Open(block, sealed, r.Offset, r.Size); err == nil {
				return longer, nil
			}
		}
		source, err := r.Open(at)
		if err != nil {
			return nil, err
		}
		r.source = source
	}
	switch _, err := io.ReadFull(r.source, sealed); {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return nil, ErrForged
	case err != nil:
		return nil, err
	}
	if block, err = r.Cipher.Open(block, sealed, r.Offset, r.Size); err != nil {
		return nil, err
	}
	_, err = r.Copy.WriteAt(sealed, at)
	return block, err
}
