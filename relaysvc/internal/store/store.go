// Package store defines what the relay needs from its storage. Package relaydb
// implements it on SQLite and documents each method; package pgdb implements it
// on PostgreSQL. The tests of this package are the contract that both must meet.
package store

import (
	"context"

	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Store is a relay's storage. Each method is atomic and safe for concurrent use.
// A rejected operation returns a [relaydb.Refusal].
type Store interface {
	Registry
	Queues
	Documents
	Wakes
	Admission
	Admin
	Lifecycle
}

// Registry holds identities, their nonces and their blocks.
type Registry interface {
	Identity(ctx context.Context, aceID string) (relaydb.Identity, error)
	KEL(ctx context.Context, aceID, kelEnd string) ([]byte, error)
	Register(ctx context.Context, r relaydb.Registration, seen *relaydb.Identity) error
	Unregister(ctx context.Context, c relaydb.Caller, seen relaydb.Identity, timestamp, now int64) error
	Spend(ctx context.Context, c relaydb.Caller) error
	Block(ctx context.Context, c relaydb.Caller, b relaydb.Block, peersMax int) error
}

// Queues holds the packets of each recipient.
type Queues interface {
	Recipient(ctx context.Context, p relaydb.Packet) (relaydb.Recipient, error)
	Enqueue(ctx context.Context, p relaydb.Packet, room relaydb.Room) (queued bool, err error)
	EnqueueAll(ctx context.Context, packets []relaydb.Packet, room relaydb.Room) []relaydb.Outcome
	Entries(ctx context.Context, span relaydb.Span, yield func(relaydb.Entry) bool) (more bool, err error)
	Newest(ctx context.Context, aceID string, incarnation int64) (string, error)
	Ack(ctx context.Context, c relaydb.Caller, through string) error
}

// Documents holds descriptors, cards, handles and the directory.
type Documents interface {
	CheckPublisher(ctx context.Context, aceID, kelEnd string) error
	PublishDescriptor(ctx context.Context, p relaydb.Descriptor) error
	PublishCard(ctx context.Context, c relaydb.Card, since, now int64, decide func(relaydb.Bindings) (bind bool, err error)) error
	Descriptor(ctx context.Context, aceID string, now int64) ([]byte, error)
	Card(ctx context.Context, aceID string) ([]byte, error)
	Handle(ctx context.Context, handle, home string) ([]byte, error)
	Directory(ctx context.Context, l relaydb.Listing, yield func(aceID string, bundle []byte) bool) error
	SetHome(ctx context.Context, home string) error
}

// Wakes holds wake registrations and the wakes that are due.
type Wakes interface {
	SetWake(ctx context.Context, c relaydb.Caller, w relaydb.WakeTarget, budget, now int64) error
	DeleteWake(ctx context.Context, c relaydb.Caller) error
	Unwoken(ctx context.Context, aceIDs []string, now int64) ([]string, error)
	Disarm(ctx context.Context, aceIDs []string, now, interval int64) error
	DueWakes(ctx context.Context, now, limit int64) ([]relaydb.Wake, error)
	WakeSent(ctx context.Context, w relaydb.Wake, at, interval int64) error
	ForgetWake(ctx context.Context, w relaydb.Wake) error
}

// Admission holds the mode of registration, the allowed identities, the banned
// networks and the invitations.
type Admission interface {
	RegistrationClosed(ctx context.Context) (bool, error)
	SetRegistrationClosed(ctx context.Context, closed bool) error
	AddAccess(ctx context.Context, list relaydb.AccessList, e relaydb.AccessEntry) error
	RemoveAccess(ctx context.Context, list relaydb.AccessList, value string) error
	HasAccess(ctx context.Context, list relaydb.AccessList, value string) (bool, error)
	Access(ctx context.Context, list relaydb.AccessList) ([]relaydb.AccessEntry, error)
	Invite(ctx context.Context, i relaydb.Invitation) error
	Redeem(ctx context.Context, digest, aceID string, now int64) error
	Uninvite(ctx context.Context, digest string) error
	Invitations(ctx context.Context) ([]relaydb.Invitation, error)
}

// Admin has the operator's actions.
type Admin interface {
	Account(ctx context.Context, aceID string) (relaydb.Account, error)
	Accounts(ctx context.Context, after string, limit int) ([]relaydb.Account, error)
	QueueShares(ctx context.Context, aceID string, now int64) ([]relaydb.QueueShare, error)
	Suspend(ctx context.Context, aceID string, suspended bool) error
	Purge(ctx context.Context, aceID string, now int64) error
	SetQuota(ctx context.Context, aceID string, q *relaydb.Quota) error
	Handles(ctx context.Context, after string, limit int) ([]relaydb.Handle, error)
	Reserve(ctx context.Context, handle, skeleton string, now int64) error
	Release(ctx context.Context, skeleton string) error
	Backup(ctx context.Context, path string, now int64) (relaydb.Backup, error)
	Snapshot(ctx context.Context, path string, now int64) (relaydb.Backup, error)
	RecordBackup(ctx context.Context, now int64)
	Verify(ctx context.Context) (relaydb.Report, error)
}

// Lifecycle has maintenance, statistics and health.
type Lifecycle interface {
	Sweep(ctx context.Context, now int64) error
	Stats(ctx context.Context, now int64) (relaydb.Stats, error)
	Totals(ctx context.Context) (identities, entries int, err error)
	RestoredAt() int64
	LastBackup() int64
	Check(ctx context.Context) error
	Err() error
	Broken() <-chan struct{}
	Close() error
}
