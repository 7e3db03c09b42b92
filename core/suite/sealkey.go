package suite

import (
	"crypto/cipher"
	"crypto/rand"
)

// SealKey is an expanded AES-256-GCM key for encrypting many stored rows. It is
// not part of the wire protocol. It is safe for concurrent use and cannot be
// printed. Nonces are random, so one key is good for 2^32 seals.
type SealKey struct {
	aead hidden[cipher.AEAD]
}

// NewSealKey expands a 32-byte key, which the caller still owns and clears.
func NewSealKey(key []byte) (*SealKey, error) {
	aead, err := newGCM(key)
	if err != nil {
		return nil, err
	}
	return &SealKey{aead: hide(&aead)}, nil
}

// Seal returns nonce[12] ‖ ciphertext ‖ tag[16], as [Seal] does.
func (k *SealKey) Seal(plaintext, aad []byte) []byte {
	return k.AppendSealed(make([]byte, 0, GCMNonceBytes+len(plaintext)+GCMTagBytes), plaintext, aad)
}

// AppendSealed appends the result of Seal to dst, which must not overlap plaintext.
func (k *SealKey) AppendSealed(dst, plaintext, aad []byte) []byte {
	dst = append(dst, make([]byte, GCMNonceBytes)...)
	nonce := dst[len(dst)-GCMNonceBytes:]
	rand.Read(nonce)
	return (*k.aead()).Seal(dst, nonce, plaintext, aad)
}

// Open reverses Seal in place and returns a part of sealed. All failures give
// the same error and leave sealed unusable.
func (k *SealKey) Open(sealed, aad []byte) ([]byte, error) {
	if len(sealed) < GCMNonceBytes+GCMTagBytes {
		return nil, errOpen
	}
	ciphertext := sealed[GCMNonceBytes:]
	plaintext, err := (*k.aead()).Open(ciphertext[:0], sealed[:GCMNonceBytes], ciphertext, aad)
	if err != nil {
		return nil, errOpen
	}
	return plaintext, nil
}
