// Package filestream encrypts the content of a file with the STREAM construction of age
// (c2sp.org/age, "Payload"), using AES-256-GCM instead of ChaCha20-Poly1305.
//
// The result depends only on the key and the content. The sender's stored copy, the upload
// and the recipient's stored copy are therefore the same bytes, and any range of them can be
// sent again. A key must encrypt only one content.
package filestream

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	// KeyBytes is the size of a key.
	KeyBytes = 32
	// Chunk is the size of the content of every chunk but the last.
	Chunk = 64 << 10
	// Overhead is what encryption adds to each chunk.
	Overhead = 16
	// SealedChunk is the size of an encrypted full chunk.
	SealedChunk = Chunk + Overhead
)

// ErrForged means that a chunk was changed, moved, cut or encrypted with another key.
var ErrForged = errors.New("a chunk of the file does not decrypt")

// SealedSize returns the size of encrypted content. It is also the offset of the chunk
// that starts at a multiple of [Chunk].
func SealedSize(size int64) int64 { return size + (size+Chunk-1)/Chunk*Overhead }

// Cipher encrypts and decrypts the chunks of one file. It is safe for concurrent use.
type Cipher struct{ aead cipher.AEAD }

// New returns the cipher for a key.
func New(key []byte) (*Cipher, error) {
	if len(key) != KeyBytes {
		return nil, fmt.Errorf("a file's key has %d bytes, not %d", len(key), KeyBytes)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	return &Cipher{aead}, err
}

// nonce is the chunk's index in 11 bytes, big-endian, and 1 for the last chunk or else 0.
func nonce(offset int64, last bool) []byte {
	n := make([]byte, 12)
	binary.BigEndian.PutUint64(n[3:], uint64(offset/Chunk))
	if last {
		n[11] = 1
	}
	return n
}

// Seal appends the chunks of content, which starts at offset of the file, to dst. The offset
// must be a multiple of [Chunk], and so must the length unless the file ends with content.
func (c *Cipher) Seal(dst, content []byte, offset int64, ends bool) []byte {
	for len(content) > 0 {
		n := min(len(content), Chunk)
		dst = c.aead.Seal(dst, nonce(offset, ends && n == len(content)), content[:n], nil)
		content, offset = content[n:], offset+Chunk
	}
	return dst
}

// Open appends the content of whole chunks, which starts at offset of a file of the given
// size, to dst. dst must not overlap sealed. It fails with [ErrForged].
func (c *Cipher) Open(dst, sealed []byte, offset, size int64) (_ []byte, err error) {
	for ; len(sealed) > 0; offset += Chunk {
		n := min(size-offset, Chunk) + Overhead
		if offset >= size || int64(len(sealed)) < n {
			return nil, ErrForged
		}
		if dst, err = c.aead.Open(dst, nonce(offset, offset+Chunk >= size), sealed[:n], nil); err != nil {
			return nil, ErrForged
		}
		sealed = sealed[n:]
	}
	return dst, nil
}
