package main

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

const partBytes = 768 << 10

// floor does the encoding and cryptography that the wire format requires of a transfer, with
// reused buffers and without I/O. It keeps the first error.
type floor struct {
	aead    cipher.AEAD
	signing *suite.SigningKey
	verify  *suite.VerifyKey
	opening *suite.DecapsulationKey
	sealing *suite.EncapsulationKey

	nonce                       [12]byte
	data, body, payload, packet []byte
	err                         error
}

func newFloor() (f *floor, err error) {
	f = &floor{signing: suite.NewSigningKey(suite.NewSeed()), opening: suite.NewDecapsulationKey(suite.NewSeed()), data: make([]byte, partBytes)}
	block, err := aes.NewCipher(make([]byte, 32))
	if err != nil {
		return nil, err
	}
	if f.aead, err = cipher.NewGCM(block); err != nil {
		return nil, err
	}
	if f.verify, err = suite.ParseVerifyKey(f.signing.PublicKey()); err != nil {
		return nil, err
	}
	f.sealing, err = suite.ParseEncapsulationKey(f.opening.PublicKey())
	return f, err
}

// measureFloor returns the CPU time of the floor for a file.
func measureFloor(mebibytes int64) (time.Duration, error) {
	f, err := newFloor()
	if err != nil {
		return 0, err
	}
	random().Read(f.data)
	start := f.cpuTime()
	for left := mebibytes << 20; left > 0 && f.err == nil; left -= partBytes {
		f.carry()
	}
	return f.cpuTime() - start, f.err
}

func (f *floor) cpuTime() time.Duration {
	var used syscall.Rusage
	f.check(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func (f *floor) check(err error) { f.err = cmp.Or(f.err, err) }

func (f *floor) bytes(b []byte, err error) []byte {
	f.check(err)
	return b
}

// carry seals a part as a packet, checks it as a relay must, and opens it. The small
// receipt is left out.
func (f *floor) carry() {
	sha256.Sum256(f.data)
	f.body = wire.AppendBase64(f.body[:0], f.data)
	_, ciphertext, err := f.sealing.Encapsulate()
	f.check(err)
	f.payload = f.aead.Seal(f.payload[:0], f.nonce[:], f.body, nil)
	signature := f.bytes(f.signing.Sign(f.payload, kel.ActionPacket))
	f.packet = wire.AppendBase64(f.packet[:0], f.payload)

	_, err = wire.CheckBase64(f.packet)
	f.check(err)

	f.payload = f.bytes(wire.AppendDecodedBase64(f.payload[:0], f.packet))
	if !f.verify.Verify(f.payload, signature, kel.ActionPacket) {
		f.check(errors.New("a signature does not verify"))
	}
	f.bytes(f.opening.Decapsulate(ciphertext))
	f.body = f.bytes(f.aead.Open(f.body[:0], f.nonce[:], f.payload, nil))
	f.data = f.bytes(wire.AppendDecodedBase64(f.data[:0], f.body))
	sha256.Sum256(f.data)
}
