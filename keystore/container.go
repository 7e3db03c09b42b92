package keystore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// A container is a file encrypted with a passphrase. It starts with a header,
// one line of canonical JSON, followed by chunks. Each chunk is a 4-byte
// big-endian length and a ciphertext that also authenticates the header, the
// chunk number and whether it is the last chunk. Changing, reordering, adding or
// removing chunks is therefore detected.
const (
	chunkBytes     = 64 << 10
	sealedOverhead = suite.GCMNonceBytes + suite.GCMTagBytes
	headLimit      = 1 << 12
	chunkLabel     = "ace/container/1"
)

// ErrNoBackup is wrapped, with code storage_failed, when a file does not start
// with a valid backup header.
var ErrNoBackup = errors.New("the file is not an identity backup")

// containerHead is a container's unencrypted header.
type containerHead struct {
	kind      string
	aceID     string
	createdAt int64
	cost      cost
	salt      []byte
}

func (h containerHead) encode() []byte {
	return append(wire.NewObject(
		wire.M("ace_container", wire.NewString(h.kind)),
		wire.M("version", wire.NewInt(1)),
		wire.M("aceId", wire.NewString(h.aceID)),
		wire.M("createdAt", wire.NewInt(h.createdAt)),
		wire.M("kdf", h.cost.object(h.salt)),
	).Canonical(), '\n')
}

func decodeHead(line []byte, kind string) (h containerHead, err error) {
	v, err := wire.Parse(line, wire.MaxJSONDepth)
	if err != nil {
		return h, err
	}
	r := wire.NewReader(v, "container")
	h.kind = r.String("ace_container")
	if h.kind != kind {
		r.FailMember("ace_container", "is %.40q, not %q", h.kind, kind)
	}
	if r.Int("version") != 1 {
		r.FailMember("version", "unsupported version; the file may need a newer release of ace")
	}
	h.aceID, h.createdAt = r.ACEID("aceId"), r.Int("createdAt")
	kdf := r.Object("kdf")
	h.cost, h.salt = readCost(kdf)
	_ = kdf.Close() // r.Close reports the same error
	if err := r.Close(); err != nil {
		return h, err
	}
	if !bytes.Equal(line, h.encode()) {
		return h, errors.New("the header was modified: it is not canonical JSON")
	}
	return h, nil
}

// savedAsText reports whether an invalid header would be valid without a byte
// order mark and CRLF. The chunks are binary, so such a conversion cannot be
// reliably undone.
func savedAsText(line []byte, kind string) bool {
	line = bytes.TrimPrefix(line, []byte("\ufeff"))
	_, err := decodeHead(bytes.Replace(line, []byte("\r\n"), []byte("\n"), 1), kind)
	return err == nil
}

// chunk returns the additional authenticated data of chunk n.
func chunk(head string, n int64, last bool) []byte {
	end := ""
	if last {
		end = "last"
	}
	return []byte(wire.EncodePayload(chunkLabel, head, wire.Decimal(n), end))
}

// containerWriter seals what is written to it.
type containerWriter struct {
	w       io.Writer
	key     []byte
	head    string // hex digest of the head
	n       int64
	pending []byte
}

// newContainer writes the head, with a fresh salt.
func newContainer(w io.Writer, h containerHead, passphrase []byte) (*containerWriter, error) {
	h.salt = suite.RandomBytes(saltBytes)
	key, err := h.cost.derive(userinput.Passphrases(passphrase)[0], h.salt)
	if err != nil {
		return nil, fault.Wrap(fault.IdentityUnavailable, err)
	}
	text := h.encode()
	if _, err := w.Write(text); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return &containerWriter{w: w, key: key, head: suite.Hex256(text)}, nil
}

func (c *containerWriter) Write(p []byte) (written int, err error) {
	written = len(p)
	for len(p) > 0 {
		if len(c.pending) == chunkBytes { // there is more, so this is not the last
			if err := c.flush(false); err != nil {
				return 0, err
			}
		}
		n := min(chunkBytes-len(c.pending), len(p))
		c.pending, p = append(c.pending, p[:n]...), p[n:]
	}
	return written, nil
}

func (c *containerWriter) flush(last bool) error {
	sealed, err := suite.Seal(c.key, c.pending, chunk(c.head, c.n, last))
	clear(c.pending)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	c.pending, c.n = c.pending[:0], c.n+1
	text := append(binary.BigEndian.AppendUint32(nil, uint32(len(sealed))), sealed...)
	_, err = c.w.Write(text)
	return fault.Wrap(fault.StorageFailed, err)
}

// Close seals the last chunk and clears the key.
func (c *containerWriter) Close() error {
	defer clear(c.key)
	return c.flush(true)
}

// containerReader decrypts a container chunk by chunk. The data it returns is
// authentic, but is known to be complete only at io.EOF.
type containerReader struct {
	r     *bufio.Reader
	head  containerHead
	key   []byte
	bound string // hex digest of the head
	n     int64
	rest  []byte // unread part of the current chunk
	ended bool
}

// openContainer reads the header and derives the key. Codes: storage_failed if
// the input is not a container of this kind, identity_unavailable.
func openContainer(r io.Reader, kind string, passphrase []byte) (*containerReader, error) {
	c := &containerReader{r: bufio.NewReaderSize(r, headLimit)}
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, ErrNoBackup)
	}
	line = bytes.Clone(line) // the reader reuses its buffer
	if c.head, err = decodeHead(line, kind); err != nil {
		if savedAsText(line, kind) {
			err = errors.New("it was converted to text, which added a byte order mark or CRLF; use the original binary file")
		}
		return nil, fault.Wrap(fault.StorageFailed, fmt.Errorf("%w: %w", ErrNoBackup, err))
	}
	c.bound = suite.Hex256(line)
	sealed, authenticated, err := c.readChunk()
	if err != nil {
		return nil, err
	}
	c.rest, c.key, err = c.head.cost.decrypt(passphrase, c.head.salt, sealed, authenticated)
	if errors.Is(err, ErrPassphrase) {
		err = wrongBackupPassphrase{}
	}
	if err != nil {
		return nil, fault.Wrap(fault.IdentityUnavailable, err)
	}
	return c, nil
}

// next decrypts the next chunk.
func (c *containerReader) next() error {
	sealed, authenticated, err := c.readChunk()
	if err != nil {
		return err
	}
	if c.rest, err = suite.Open(c.key, sealed, authenticated); err != nil {
		return fault.New(fault.StorageFailed, "the backup is damaged or cut off at chunk %d", c.n-1)
	}
	return nil
}

// readChunk returns the next ciphertext and its additional authenticated data.
func (c *containerReader) readChunk() (sealed, authenticated []byte, err error) {
	if sealed, err = c.sealed(); err != nil {
		return nil, nil, fault.Wrapf(fault.StorageFailed, err, "chunk %d of the backup", c.n)
	}
	_, peek := c.r.Peek(1)
	c.ended = errors.Is(peek, io.EOF)
	authenticated = chunk(c.bound, c.n, c.ended)
	c.n++
	return sealed, authenticated, nil
}

func (c *containerReader) sealed() ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(c.r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n < sealedOverhead || n > chunkBytes+sealedOverhead {
		return nil, errors.New("its length is out of range")
	}
	sealed := make([]byte, n)
	_, err := io.ReadFull(c.r, sealed)
	return sealed, err
}

func (c *containerReader) Read(p []byte) (int, error) {
	for len(c.rest) == 0 {
		if c.ended {
			return 0, io.EOF
		}
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.rest)
	clear(c.rest[:n])
	c.rest = c.rest[n:]
	return n, nil
}

// Close clears the key.
func (c *containerReader) Close() { clear(c.key) }

// wrongBackupPassphrase is the [ErrPassphrase] of a backup.
type wrongBackupPassphrase struct{}

func (wrongBackupPassphrase) Error() string {
	return "the passphrase is wrong or the backup is damaged"
}

func (wrongBackupPassphrase) Unwrap() error { return ErrPassphrase }
