package relaydb

import (
	"encoding/binary"

	"github.com/ace-toolkit/ace/core/fault"
)

// metadata is stored with each packet in the packet log. It is enough to rebuild
// the queue entry after a power failure.
type metadata struct {
	identity, generation, seq, expires int64
	stranger                           bool
	alone                              bool // its batch had only packets
	digest                             [32]byte
	network, sender                    []byte
}

const (
	metadataFixed = 4*8 + 1 + 32 + 2 + 2
	// metadataSize is the zero-padded length of the metadata. It is fixed, so the
	// range of a packet in the log follows from its size. Senders have at most 32
	// bytes and networks 43.
	metadataSize = 160
)

// append appends metadataSize bytes, or more if the names exceed those limits.
func (s *metadata) append(b []byte) []byte {
	start := len(b)
	for _, n := range [...]int64{s.identity, s.generation, s.seq, s.expires} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	b = append(b, byte(boolean(s.stranger)|boolean(s.alone)<<1))
	b = append(b, s.digest[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.network)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(s.sender)))
	b = append(append(b, s.network...), s.sender...)
	return append(b, make([]byte, max(0, start+metadataSize-len(b)))...)
}

func parseMetadata(b []byte) (*metadata, error) {
	s := &metadata{}
	if len(b) < metadataFixed {
		return nil, errMetadata
	}
	for i, n := range [...]*int64{&s.identity, &s.generation, &s.seq, &s.expires} {
		*n = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
	s.stranger, s.alone = b[32]&1 != 0, b[32]&2 != 0
	copy(s.digest[:], b[33:])
	network, sender := int(binary.BigEndian.Uint16(b[65:])), int(binary.BigEndian.Uint16(b[67:]))
	if b = b[metadataFixed:]; network+sender > len(b) {
		return nil, errMetadata
	}
	s.network, s.sender = b[:network], b[network:network+sender]
	return s, nil
}

var errMetadata = fault.New(fault.StorageFailed, "a record in the packet log has metadata in an unknown format")
