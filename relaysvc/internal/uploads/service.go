package uploads

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/uploadapi"
)

const (
	// Lifetime is how long an upload is kept after its latest Begin, in seconds.
	Lifetime = 7 * 24 * 60 * 60
	// maxOwnerUploads and maxUploads limit the records, which the quotas in bytes do not.
	maxOwnerUploads = 1024
	maxUploads      = 32768
	// bufferSize is the memory of one piece or download in progress.
	bufferSize = 128 << 10
	// holdTime is how long the bytes of a slow piece are collected before they are stored.
	holdTime = 100 * time.Millisecond
	// recheckTime is how often a download checks that its owner is not suspended.
	recheckTime = time.Second
)

// Standing is the state of an identity at the relay.
type Standing int

// The standings.
const (
	Unregistered Standing = iota
	Suspended
	Active
)

// Config connects a service to its relay.
type Config struct {
	Store Store
	// IdentityBytes and TotalBytes are the quotas.
	IdentityBytes, TotalBytes int64
	// Standing returns the standing of an identity.
	Standing func(ctx context.Context, aceID string) (Standing, error)
	// Fits reports whether the store can take an upload of size bytes in addition to used,
	// and still has room for packets.
	Fits func(used Usage, size int64) bool
	// Connections returns the relay's limit of connections.
	Connections func() int
}

// Service applies the rules of uploads. It is safe for concurrent use. Its refusals have the
// codes of 07#errors.
type Service struct {
	config    Config
	store     Store
	transfers transfers
	buffers   sync.Pool // of *[bufferSize]byte

	// Received and Served count the bytes of content.
	Received, Served atomic.Int64
}

// New returns a service.
func New(c Config) *Service {
	s := &Service{config: c, store: c.Store}
	s.buffers.New = func() any { return new([bufferSize]byte) }
	return s
}

// Limit returns the size of the largest upload in bytes.
func (s *Service) Limit() int64 {
	const largest = 1 << 50 // keeps an allowance within an int64
	return min(s.config.IdentityBytes, s.config.TotalBytes, largest)
}

// Begin creates an upload for an authenticated owner, or renews the existing one and returns
// its status.
// An upload whose downloads are used up starts again without content.
func (s *Service) Begin(ctx context.Context, owner, id string, size, recipients, now int64) (uploadapi.Status, error) {
	if size > s.Limit() {
		return uploadapi.Status{}, fault.New(relayapi.PayloadTooLarge, "an upload can have at most %d bytes", s.Limit())
	}
	if err := s.checkOwner(ctx, owner, fault.NotPermitted); err != nil {
		return uploadapi.Status{}, err
	}
	fresh := Upload{
		ID: id, Owner: owner, Token: hex.EncodeToString(suite.RandomBytes(32)), Size: size, Recipients: recipients,
		Created: now, Missing: uploadapi.Ranges{{End: size}},
	}
	admit := func(used Usage) error { return s.admit(used, size) }
	u, err := s.store.Create(ctx, fresh, admit)
	if err == nil && (u.Deleted || u.Owner == owner && u.Served >= u.Allowance()) {
		if err = s.store.Delete(ctx, u); err == nil {
			u, err = s.store.Create(ctx, fresh, admit)
		}
	}
	if err != nil {
		return uploadapi.Status{}, err
	}
	if u.Owner != owner || u.Size != size {
		return uploadapi.Status{}, fault.New(relayapi.IdentityConflict, "another upload has this ID")
	}
	missing, err := s.store.Commit(ctx, u)
	return uploadapi.Status{Token: u.Token, Missing: missing}, err
}

func (s *Service) admit(used Usage, size int64) error {
	switch c := s.config; {
	case used.OwnerBytes+size > c.IdentityBytes || used.OwnerCount >= maxOwnerUploads:
		return fault.New(relayapi.LimitExceeded, "an identity can have at most %d uploads with %d bytes in total", maxOwnerUploads, c.IdentityBytes)
	case used.Bytes+size > c.TotalBytes || used.Count >= maxUploads || !c.Fits(used, size):
		return ErrNoRoom
	}
	return nil
}

// checkOwner returns refusal unless an identity is registered and not suspended.
func (s *Service) checkOwner(ctx context.Context, owner string, refusal error) error {
	standing, err := s.config.Standing(ctx, owner)
	if err == nil && standing != Active {
		return refusal
	}
	return err
}

// Write stores a piece from body. If body fails, the whole blocks that have arrived are kept.
func (s *Service) Write(ctx context.Context, id, token string, piece uploadapi.Range, body io.Reader) (uploadapi.Status, error) {
	u, err := s.store.Find(ctx, id)
	switch {
	case err != nil:
		return uploadapi.Status{}, err
	case subtle.ConstantTimeCompare([]byte(token), []byte(u.Token)) != 1:
		return uploadapi.Status{}, ErrUnknown
	case !piece.Aligned(u.Size):
		return uploadapi.Status{}, fault.New(fault.InvalidArgument, "a piece must consist of whole blocks of %d bytes within the upload", uploadapi.Block)
	case len(u.Missing) > 0 && !s.config.Fits(Usage{}, 0):
		return uploadapi.Status{}, ErrNoRoom
	}
	if err := s.checkOwner(ctx, u.Owner, fault.NotPermitted); err != nil {
		return uploadapi.Status{}, err
	}
	buf, done, err := s.start(lane{owner: u.Owner})
	if err != nil {
		return uploadapi.Status{}, err
	}
	defer done()
	ctx = context.WithoutCancel(ctx) // a broken connection cancels it
	if err := s.receive(ctx, u, piece, body, buf); err != nil {
		return uploadapi.Status{}, err
	}
	missing, err := s.store.Commit(ctx, u)
	return uploadapi.Status{Missing: missing}, err
}

func (s *Service) receive(ctx context.Context, u Upload, rest uploadapi.Range, body io.Reader, buf []byte) error {
	held, stored := 0, time.Now()
	for rest.Len() > 0 {
		n, broken := body.Read(buf[held:min(bufferSize, rest.Len())])
		s.Received.Add(int64(n))
		held += n
		ready := held - held%uploadapi.Block
		last := int64(held) == rest.Len()
		if last {
			ready, broken = held, nil
		}
		if ready > 0 && (last || held == bufferSize || broken != nil || time.Since(stored) >= holdTime) {
			if err := s.store.Write(ctx, u, rest.Start, buf[:ready]); err != nil {
				return err
			}
			rest.Start += int64(ready)
			held, stored = copy(buf, buf[ready:held]), time.Now()
		}
		if broken != nil {
			return ErrBroken
		}
	}
	return nil
}

// ErrBroken is the failure of a piece whose body has not arrived. Its code is transient,
// because the client should send the rest.
var ErrBroken = &fault.Error{Code: relayapi.RateLimited, Msg: "the piece did not arrive completely", RetryAfter: 1}

// Read passes a range of a complete upload to write, together with the size of the whole
// upload. A range that extends beyond the end is cut there.
func (s *Service) Read(ctx context.Context, id string, rest uploadapi.Range, write func(size int64, data []byte) error) error {
	u, err := s.store.Find(ctx, id)
	if err != nil || len(u.Missing) > 0 {
		return cmp.Or(err, error(ErrUnknown))
	}
	if err := s.checkOwner(ctx, u.Owner, ErrUnknown); err != nil {
		return err
	}
	if rest.End = min(rest.End, u.Size); rest.Len() <= 0 {
		return fault.New(fault.InvalidArgument, "the offset is not within the upload's %d bytes", u.Size)
	}
	buf, done, err := s.start(lane{owner: u.Owner, download: true})
	if err != nil {
		return err
	}
	defer done()
	if err := s.store.Charge(ctx, u, rest.Len()); err != nil {
		return err
	}
	defer func() {
		if rest.Len() > 0 {
			_ = s.store.Charge(context.WithoutCancel(ctx), u, -rest.Len()) // a lost refund only lowers the allowance
		}
	}()
	for checked := time.Now(); rest.Len() > 0; {
		if time.Since(checked) >= recheckTime {
			if err := s.checkOwner(ctx, u.Owner, ErrUnknown); err != nil {
				return err
			}
			checked = time.Now()
		}
		data := buf[:min(bufferSize, rest.Len())]
		if err := s.store.Read(ctx, u, rest.Start, data); errors.Is(err, ErrUnknown) {
			// If only the content is lost, the owner must be able to upload it again.
			deleteErr := s.store.Delete(ctx, u)
			return cmp.Or(deleteErr, err)
		} else if err != nil {
			return err
		}
		rest.Start += int64(len(data))
		s.Served.Add(int64(len(data)))
		if err := write(u.Size, data); err != nil {
			return err
		}
	}
	return nil
}

// start admits a transfer and lends it a buffer until done is called.
func (s *Service) start(l lane) (buf []byte, done func(), err error) {
	if err := s.transfers.enter(l, s.config.Connections()); err != nil {
		return nil, nil, err
	}
	b := s.buffers.Get().(*[bufferSize]byte)
	return b[:], func() {
		s.buffers.Put(b)
		s.transfers.leave(l)
	}, nil
}

// Release deletes an upload if it exists and belongs to owner.
func (s *Service) Release(ctx context.Context, owner, id string) error {
	u, err := s.store.Find(ctx, id)
	if errors.Is(err, ErrUnknown) || err == nil && u.Owner != owner {
		return nil
	}
	if err != nil {
		return err
	}
	return s.store.Delete(context.WithoutCancel(ctx), u)
}

// Purge deletes the uploads of an identity.
func (s *Service) Purge(ctx context.Context, owner string) error {
	all, err := s.store.List(ctx, owner)
	for _, u := range all {
		deleteErr := s.store.Delete(ctx, u)
		err = cmp.Or(err, deleteErr)
	}
	return err
}

// Sweep deletes the uploads that have expired at now or whose owner is not registered, and
// finishes interrupted deletions. It returns the first failure.
func (s *Service) Sweep(ctx context.Context, now int64) error {
	all, failed := s.store.List(ctx, "")
	standings := map[string]Standing{}
	for _, u := range all {
		if _, known := standings[u.Owner]; !known {
			standing, err := s.config.Standing(ctx, u.Owner)
			if err != nil {
				return err
			}
			standings[u.Owner] = standing
		}
		if u.Deleted || now >= u.Created+Lifetime || standings[u.Owner] == Unregistered {
			deleteErr := s.store.Delete(ctx, u)
			failed = cmp.Or(failed, deleteErr)
		}
	}
	flushErr := s.store.Flush()
	return cmp.Or(failed, flushErr)
}

// UsageOf is [Service.Usage] with the figures of one identity.
func (s *Service) UsageOf(ctx context.Context, owner string) (Usage, error) {
	return s.store.Usage(ctx, owner)
}

// Usage returns what all uploads occupy.
func (s *Service) Usage(ctx context.Context) (Usage, error) { return s.store.Usage(ctx, "") }

// Close saves what the store holds only in memory.
func (s *Service) Close() error { return s.store.Flush() }
