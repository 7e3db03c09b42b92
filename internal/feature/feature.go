// Package feature is how a feature attaches to an endpoint. A feature is a package above
// core that owns its tables and its rules. It exports a function or method Hooks, which
// internal/app/features.go calls for each endpoint through core.Config.Features. The endpoint
// calls the [Hooks]. The feature's own operations start from core.Endpoint.FeatureHost, which
// returns a [Host]. core/feature_test.go has a complete example.
//
// # Tables
//
// A feature's tables are a numbered file in core/store/migrations. The store therefore has
// one version, and backups carry the tables. The SQL stays in the feature's package and
// runs through [Tx].
//
//   - Names and content go into a column named sealed; see [SQL.Seal]. If the vault key
//     is lost, every table with such a column is emptied.
//   - A row about a message is deleted with it if the table has an indexed foreign key,
//     REFERENCES message (message_id, peer) ON DELETE CASCADE or
//     REFERENCES outbox (message_id) ON DELETE CASCADE.
//   - Hooks.Forget deletes the rows about a peer. Do not refer to the table contact, whose
//     rows are replaced.
//   - core/store/scan_test.go checks that no statement of a package that uses [Tx] reads a
//     whole table. A statement that may do so says why, in a comment /* scans: reason */.
//
// # Control messages
//
// The messages of Hooks.Profiles are control messages. Only [Tx.Queue] can queue them. They
// get retries and receipts like other messages. They are not mail: the inbox, the outbox
// listing, news and events omit them, and the owner's policy and budget do not apply. A
// feature that needs the outcome reads it from the outbox within seven days.
//
// # Transactions
//
// A hook that has a [Tx] runs inside a transaction that other messages share. It must not
// use the network or call the endpoint, and it must keep its state in the store, because
// the transaction may be rolled back and repeated. If it returns an error, its writes are
// undone.
package feature

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Hooks is what a feature gives the endpoint. Every field is optional.
type Hooks struct {
	// Profiles define the feature's control messages. The endpoint enables them.
	Profiles []*profile.Manifest

	// Control consumes a control message from a contact. Its body matches the schema.
	// A message can arrive twice, and after a later one. An error with a permanent fault
	// code rejects the message with that code. After any other error, it is fetched again.
	Control func(tx *Tx, m Message) error

	// Discards reports whether an arriving message counts as deleted already. Its content is not
	// stored. Its sender gets the receipt "delivered", or for a file the code file_cancelled.
	Discards func(tx *Tx, m Message) (bool, error)

	// Received sees each message that has just entered the inbox: a text, a profile's
	// message or a complete file. It sees a quarantined message when that is released.
	// Errors act as for Control, except that a release fails and leaves the quarantine as is.
	Received func(tx *Tx, m Message) error

	// Withheld sees each message that has just entered the quarantine. After an error, the
	// message is fetched again.
	Withheld func(tx *Tx, m Message) error

	// Queued sees each message that has just entered the outbox, including one that awaits
	// approval, but no control message. An error refuses the message.
	Queued func(tx *Tx, m Message) error

	// Decided sees each decision of the owner or the author about a message in the outbox,
	// before it takes effect. An error refuses the decision. m has a body only for [Approved].
	Decided func(tx *Tx, m Message, d Decision) error

	// Obstacle gives the feature's reason why a message to or from a peer cannot pass, with the
	// step that changes it. Sending, receiving and every explanation use the result; see package
	// access. It is asked for each message, so it must be cheap if p.Connected, and it must not
	// write. Its result is ignored for a blocked peer.
	Obstacle func(tx *Tx, p Passage) (Obstacle, error)

	// Unreached returns the admitted peers with whom the feature is arranging a first contact, and
	// from whom no permit has arrived. The descriptor carries a sealed permit for those that have
	// been looked up; see package sealedpermit. It must be cheap, and it must not write.
	Unreached func(tx *Tx) ([]string, error)

	// Changed is called in the transaction of a decision about a contact. An error refuses it.
	Changed func(tx *Tx, peer string, change ContactChange) error

	// Covers reports whether the feature has a group of peers with a name that a rule of the
	// policy uses, and whether that rule applies to a message. m has no body, and tx no time.
	Covers func(tx *Tx, name string, m Message) (known, covers bool, err error)

	// Account returns the name under which the budget and the detection of loops count an
	// outgoing message, or "" for its peer. counted says that another copy was already counted.
	// m may have no body, and tx has no time.
	Account func(tx *Tx, m Message) (account string, counted bool, err error)

	// Forget is called when the owner forgets a peer. If erase is true, the owner also
	// deletes everything that is stored about the peer.
	Forget func(tx *Tx, peer string, erase bool) error

	// Expire deletes the content that peers sent at or before until and that is no message.
	// Upkeep calls it if the owner has set a retention period.
	Expire func(tx *Tx, until int64) error

	// Returned is called once when the identity fetches again after an absence or a restore.
	Returned func(tx *Tx, a store.Absence) error

	// Turn does the network work that the feature's tables call for, outside any
	// transaction. It runs in upkeep and after a pull, so it must be cheap when there is no
	// work. A listener runs it at the start, after [Tx.WantTurn], after a contact or a
	// pairing has changed, and with a growing delay after an error. Two processes may run it
	// at once. It must not call Pull, Upkeep or [Host.Turn].
	Turn func(ctx context.Context) error
}

// Message is a received or an outgoing message.
type Message struct {
	ID       string // [Tx.Queue] ignores it
	Peer     string // the ACE ID of the sender or the recipient
	Type     string
	ThreadID string // "" for none
	Body     wire.Value
	SentAt   int64  // by the sender's clock; [Tx.Queue] ignores it
	Sender   string // for Hooks.Queued: the policy.Sender that wrote it
	// WrittenAt is the time of writing, and ValidUntil the sender's deadline or 0. [Tx.Queue]
	// ignores both.
	WrittenAt, ValidUntil int64
	// Withholds is set for Hooks.Control. It reports whether the owner's policy would quarantine
	// another message, so that a control message cannot carry content past the policy.
	Withholds func(Message) (bool, error)
}

// Decision is what the owner or the author does with a message in the outbox.
type Decision int

// The decisions. Only Approve and Retry make a stored message sendable.
const (
	Approve Decision = iota // also with an edit, or after the approval period
	Retry                   // an expired message is queued again
	Stop                    // the message is denied, withdrawn or abandoned
	// Approved follows Approve in the same transaction, when the approval has taken effect. The
	// message has its body, which the owner may have edited.
	Approved
)

// ErrHeld is the result of [Tx.Judge] for a message that now waits in the outbox for approval. The
// caller commits the transaction, and delivers the message when it sees [Approved].
var ErrHeld = errors.New("the message waits for approval")

// Approval says whether the content of a message may leave. Its values are stored.
type Approval int64

// The values of [Approval].
const (
	ApprovalNotNeeded Approval = iota
	ApprovalMissing
	ApprovalGiven
)

// Original is the outgoing message that [Tx.Copy] copies.
type Original struct {
	MessageID string
	Sender    string // the policy.Sender that wrote it
}

// SQL is a feature's access to the store within one transaction. Arguments and
// destinations are integers, booleans, strings and byte slices.
type SQL interface {
	// Exec runs a statement and returns how many rows it changed.
	Exec(query string, args ...any) (int64, error)
	// Erase is Exec for deleting content, which is then also removed from the store's log.
	Erase(query string, args ...any) (int64, error)
	// Row scans the first row of a query and reports whether there is one.
	Row(query string, args []any, into ...any) (bool, error)
	// Rows scans each row of a query and then calls each, which must not run a statement.
	Rows(query string, args []any, each func() error, into ...any) error
	// Seal encrypts a value with the vault key and binds it to a table and a row's key.
	Seal(table, key string, value []byte) []byte
	// Open decrypts the result of Seal in place. Its error wraps [store.ErrDamaged].
	Open(table, key string, sealed []byte) ([]byte, error)
	// Try runs f and undoes its writes if it fails. The transaction goes on.
	Try(f func() error) error
	// Context returns the context of the call that began the transaction. Its values can
	// tell Hooks.Queued who is sending.
	Context() context.Context
}

// Tx is a transaction. It is valid only during the function that received it.
type Tx struct {
	SQL
	Store *store.Tx // the same transaction, for the store's own queries
	Now   int64

	host *Host
}

// Queue puts a message into the outbox and returns its ID. It cannot queue a file, and it
// needs no descriptor of the peer. A message other than a control message is subject to the
// owner's policy. The next turn sends it; see [Host.Turn].
//
// Codes: those of core.Endpoint.Enqueue. The transaction can go on after a refusal.
func (tx *Tx) Queue(m Message) (id string, err error) {
	if id, err = tx.host.outbox.Queue(tx.Store, m, tx.Now); err == nil {
		tx.host.SendSoon(m.Peer)
	}
	return id, err
}

// Judge applies the owner's outgoing policy to a message that does not pass through the
// outbox, and counts it toward the budget.
//
// It returns [ErrHeld] if a message to this identity needs approval. A message to a peer cannot
// be held. Code: not_permitted if the policy denies the message, or would hold one to a peer.
func (tx *Tx) Judge(m Message) error {
	return tx.host.outbox.Judge(tx.Store, m, tx.Now)
}

// Copy queues an outgoing message again for another peer, also a file. The rules for the original's
// sender apply, and the budget does not. A copy that cannot be sent fails in the outbox. The next
// turn sends it.
func (tx *Tx) Copy(o Original, peer string) error {
	tx.host.SendSoon(peer)
	return tx.host.outbox.Copy(tx.Store, o, peer, tx.Now)
}

// Resume continues a pending message to peer that the feature has stopped as expired. The message
// keeps its deadline, and a file whose content is gone stays expired. The next turn sends it.
func (tx *Tx) Resume(messageID, peer string) error {
	tx.host.SendSoon(peer)
	return tx.host.outbox.Resume(tx.Store, messageID, tx.Now)
}

// Contacts returns the operations on contacts.
func (tx *Tx) Contacts() Contacts { return tx.host.outbox.Contacts(tx.Store, tx.Now) }

// WantTurn makes a listener in this process run Hooks.Turn after the transaction.
func (tx *Tx) WantTurn() { tx.host.WantTurn() }
