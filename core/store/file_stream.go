package store

import (
	"io"
	"os"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/filestream"
)

// sealedStreamPart is the size of a full part in the format of package filestream. It is
// larger than sealedPartSize.
const sealedStreamPart = filepart.Size / filestream.Chunk * filestream.SealedChunk

// readStream is [Blob.Read] for a copy in the format of package filestream.
func (b *Blob) readStream(part int64, buffer []byte) ([]byte, error) {
	pooled := partBuffers.Get(sealedStreamPart)
	defer partBuffers.Put(pooled)
	length := filepart.Length(b.size, part)
	sealed := (*pooled)[:filestream.SealedSize(length)]
	_, err := b.file.ReadAt(sealed, part*sealedStreamPart)
	if err != nil && err != io.EOF {
		return nil, blobError(err)
	}
	if int64(cap(buffer)) < length {
		buffer = make([]byte, length)
	}
	data, openErr := b.stream.Open(buffer[:0], sealed, part*filepart.Size, b.size)
	if err != nil || openErr != nil {
		return nil, fault.Wrapf(fault.StorageFailed, ErrDamaged, "part %d of the stored file", part)
	}
	return data, nil
}

// ReadAt reads the encrypted bytes of the copy. It is safe for concurrent use.
func (b *Blob) ReadAt(p []byte, offset int64) (int, error) {
	n, err := b.file.ReadAt(p, offset)
	if err == io.EOF {
		return n, fault.Wrapf(fault.StorageFailed, ErrDamaged, "the stored file is too short")
	}
	return n, blobError(err)
}

// WriteAt writes encrypted bytes. It may run concurrently with [Blob.Sync].
func (b *Blob) WriteAt(p []byte, offset int64) (int, error) {
	n, err := b.file.WriteAt(p, offset)
	return n, blobError(err)
}

// flushBytes is how much is written before the disk starts on it.
const flushBytes = 8 << 20

// flusher syncs a file in the background while it is written, so that the last sync has
// little left to do.
type flusher struct {
	file    *os.File
	pending int64
	due     chan struct{}
	running sync.WaitGroup
	err     error // of the first failed sync, which a later one would not repeat
}

func startFlusher(file *os.File) *flusher {
	f := &flusher{file: file, due: make(chan struct{}, 1)}
	f.running.Go(func() {
		for range f.due {
			if f.err == nil {
				f.err = file.Sync()
			}
		}
	})
	return f
}

func (f *flusher) wrote(n int) {
	if f.pending += int64(n); f.pending >= flushBytes && len(f.due) == 0 {
		f.pending = 0
		f.due <- struct{}{}
	}
}

// finish makes all that was written durable.
func (f *flusher) finish() error {
	f.due <- struct{}{}
	close(f.due)
	f.running.Wait()
	return blobError(f.err)
}
