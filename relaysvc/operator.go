package relaysvc

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Operator administers a running relay. The public HTTP routes cannot reach it.
type Operator struct{ server *Server }

// Operator returns the operator's side of the relay.
func (s *Server) Operator() Operator { return Operator{s} }

// Status is the state of the relay now.
type Status struct {
	PublicURL string
	Data      string // folder of its store
	Draining  bool
	Streams   int   // open listen streams
	Failure   error // of the store, nil while it accepts writes
	Now       int64
	Full      bool // the relay refuses new data until there is room
}

// Now returns the time of the relay in Unix seconds.
func (o Operator) Now() int64 { return o.server.config.Clock() }

// Status returns the state of the relay. A store that does not respond within 5
// s counts as failed.
func (o Operator) Status(ctx context.Context) Status {
	s := o.server
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	failure := s.Probe(ctx)
	if failure == nil {
		_, failure = s.readClosed(ctx)
	}
	return Status{
		PublicURL: s.audience,
		Data:      s.dataDir(),
		Draining:  s.hub.isDraining(),
		Streams:   s.hub.count(),
		Failure:   failure,
		Now:       o.Now(),
		Full:      s.storeFull(),
	}
}

// dataDir returns the absolute path of the data folder.
func (s *Server) dataDir() string {
	dir := filepath.Dir(s.config.DBPath)
	if whole, err := filepath.Abs(dir); err == nil {
		return whole
	}
	return dir
}

// Drain overrides the timeouts of a drain. A nil field keeps the configured
// value.
type Drain struct{ Deadline, Spread *time.Duration }

// or returns t with the overrides applied. The spread is capped at the deadline.
func (d Drain) or(t Timeouts) Timeouts {
	if d.Deadline != nil {
		t.Drain = max(0, *d.Deadline)
	}
	if d.Spread != nil {
		t.Spread = max(0, *d.Spread)
	}
	t.Spread = min(t.Spread, t.Drain)
	return t
}

// Drain makes Serve drain and return. It does not wait for that; asking again
// changes nothing.
func (o Operator) Drain(d Drain) {
	select {
	case o.server.drains <- d:
	default:
	}
}

// Account returns what the relay knows of an identity. Codes: unknown_peer,
// storage_failed.
func (o Operator) Account(ctx context.Context, aceID string) (relaydb.Account, error) {
	a, err := o.server.db.Account(ctx, aceID)
	return a, operatorError(err)
}

// QueueShares returns the senders of the packets that wait for an identity. The sender of the
// oldest packet comes first. Code: storage_failed.
func (o Operator) QueueShares(ctx context.Context, aceID string) ([]relaydb.QueueShare, error) {
	shares, err := o.server.db.QueueShares(ctx, aceID, o.Now())
	return shares, operatorError(err)
}

// Uploads returns the number and the total size of an identity's uploads, or of all for "".
// Code: storage_failed.
func (o Operator) Uploads(ctx context.Context, aceID string) (count, bytes int64, err error) {
	used, err := o.server.uploads.UsageOf(ctx, aceID)
	if aceID == "" {
		return used.Count, used.Bytes, operatorError(err)
	}
	return used.OwnerCount, used.OwnerBytes, operatorError(err)
}

// Accounts lists at most limit identities that follow after, by ACE ID.
// Code: storage_failed.
func (o Operator) Accounts(ctx context.Context, after string, limit int) ([]relaydb.Account, error) {
	all, err := o.server.db.Accounts(ctx, after, limit)
	return all, operatorError(err)
}

// Suspend suspends or resumes an identity. To senders and lookups, a suspended
// identity appears unknown, and its uploads are not served. Its owner can still fetch
// its queue. Codes: unknown_peer, storage_failed.
func (o Operator) Suspend(ctx context.Context, aceID string, suspended bool) error {
	return operatorError(o.server.db.Suspend(ctx, aceID, suspended))
}

// Purge unregisters an identity and deletes its queue, documents and uploads. Codes:
// unknown_peer, not_registered, storage_failed.
func (o Operator) Purge(ctx context.Context, aceID string) error {
	err := o.server.hub.supersede(aceID, func() error {
		return o.server.db.Purge(ctx, aceID, o.server.config.Clock())
	})
	if err == nil {
		o.server.dropUploads(ctx, aceID)
	}
	return operatorError(err)
}

// SetQuota sets the queue limits of one identity; nil restores the defaults.
// Codes: invalid_argument, unknown_peer, storage_failed.
func (o Operator) SetQuota(ctx context.Context, aceID string, q *relaydb.Quota) error {
	if q != nil && (q.Entries < 1 || q.Bytes < 1) {
		return fault.New(fault.InvalidArgument, "a quota needs at least 1 entry and 1 byte, not %d and %d", q.Entries, q.Bytes)
	}
	return operatorError(o.server.db.SetQuota(ctx, aceID, q))
}

// Handles lists at most limit bound and reserved handles that follow after.
// Code: storage_failed.
func (o Operator) Handles(ctx context.Context, after string, limit int) ([]relaydb.Handle, error) {
	all, err := o.server.db.Handles(ctx, after, limit)
	return all, operatorError(err)
}

// Reserve keeps a handle, and all that look like it, from being claimed.
// Codes: invalid_argument, handle_taken, storage_failed.
func (o Operator) Reserve(ctx context.Context, handle string) error {
	if !wire.IsHandle(handle) {
		return fault.New(fault.InvalidArgument, "%.80q is not a handle", handle)
	}
	err := o.server.db.Reserve(ctx, handle, relayapi.Skeleton(handle), o.server.config.Clock())
	if errors.Is(err, relaydb.Taken) {
		return fault.New(relayapi.HandleTaken, "%s or a look-alike is permanently bound to an identity", handle)
	}
	return operatorError(err)
}

// Release lifts a reservation. A bound handle cannot be released. Codes:
// invalid_argument, unknown_peer, storage_failed.
func (o Operator) Release(ctx context.Context, handle string) error {
	if !wire.IsHandle(handle) {
		return fault.New(fault.InvalidArgument, "%.80q is not a handle", handle)
	}
	err := o.server.db.Release(ctx, relayapi.Skeleton(handle))
	if errors.Is(err, relaydb.Unknown) {
		return fault.New(fault.UnknownPeer, "%s is not reserved", handle)
	}
	return operatorError(err)
}

// Verify checks the whole store. Code: storage_failed.
func (o Operator) Verify(ctx context.Context) (relaydb.Report, error) {
	return o.server.db.Verify(ctx)
}

// Collect removes what has expired without waiting for the next sweep.
// Code: storage_failed.
func (o Operator) Collect(ctx context.Context) error {
	return o.server.collect(ctx, o.server.config.Clock())
}

// operatorError gives a refusal of the store its code.
func operatorError(err error) error {
	var refusal relaydb.Refusal
	if !errors.As(err, &refusal) {
		return err
	}
	if refusal == relaydb.Unknown {
		return fault.New(fault.UnknownPeer, "this identity has never registered at this relay")
	}
	return fault.Wrap(codes[refusal], refusal)
}
