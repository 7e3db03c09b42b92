package filepart

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"sync"
)

// Digest computes the SHA-256 of a file's parts while its caller handles the next one.
type Digest struct {
	hash    hash.Hash
	hashing sync.WaitGroup
}

// NewDigest returns the digest of no parts. The caller must call Sum, even after an error.
func NewDigest() *Digest { return &Digest{hash: sha256.New()} }

// Add starts to hash a part, which must not change until the next Add or Sum has returned.
func (d *Digest) Add(part []byte) {
	d.hashing.Wait()
	d.hashing.Go(func() { d.hash.Write(part) })
}

// Sum returns the digest in hex.
func (d *Digest) Sum() string {
	d.hashing.Wait()
	return hex.EncodeToString(d.hash.Sum(nil))
}
