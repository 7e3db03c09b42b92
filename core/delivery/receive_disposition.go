package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Outcome is the result of processing an inbox entry: delivered, duplicate, or one of
// the dispositions of 06#receive-pipeline.
type Outcome string

// The outcomes of an entry.
const (
	Delivered   Outcome = "delivered"
	Duplicate   Outcome = "duplicate"
	Rejected    Outcome = "rejected"
	Dropped     Outcome = "dropped"
	Quarantined Outcome = "quarantined" // given up after MAX_FETCH_ATTEMPTS
	Retry       Outcome = "retry"       // to be fetched again
	Hold        Outcome = "hold"        // the receiver is full
)

// Final reports whether an entry with this outcome may be acknowledged.
func (o Outcome) Final() bool { return o != Retry && o != Hold }

// Result describes how one entry was processed. The changes that its event fields
// report are already committed.
type Result struct {
	Outcome   Outcome
	Code      fault.Code // the reason; "" for a delivered or duplicate packet
	MessageID string     // like From, as the packet claims it; "" if it does not decode
	From      string
	// Type and Member describe a rejected message: its type, and the path of the first
	// member of its body that is at fault. Each is "" if it is unknown.
	Type, Member string
	// Elsewhere means that a retry waits for another peer's relay, so it does not block
	// later entries. Unreceipted means that the packet itself is processed and only its
	// receipt is unsent.
	Elsewhere, Unreceipted bool
	early                  bool            // the retry only preserves the order of the sender's packets
	rateLimited            bool            // the receipt was rate-limited
	pending                *pendingReceipt // the receipt is queued or in flight
	// Transfer means that the packet is a step of a file transfer, which the owner does
	// not see. Only the file's message is reported and audited.
	Transfer bool

	Message  *store.Message // delivered
	Withheld *store.Message // reported to the sender as delivered, but quarantined by the policy
	Receipt  *ReceiptEvent  // a receipt settled a message
	Request  *store.Request // a contact request is held
	Contact  *store.Contact // the admission table changed; State "" means removed
	Pairing  bool           // a pairing changed its state
}

// blocksInbox reports whether later entries must wait: after a hold or a local failure.
func (r Result) blocksInbox() bool { return !r.Outcome.Final() && !r.Elsewhere }

// stop ends the processing of a packet with a disposition. It is an error, so that
// steps can return it in the usual way.
type stop struct {
	outcome Outcome
	cause   error
}

func (s *stop) Error() string { return string(s.outcome) + ": " + s.cause.Error() }
func (s *stop) Unwrap() error { return s.cause }

func drop(cause error) error   { return &stop{Dropped, cause} }
func reject(cause error) error { return &stop{Rejected, cause} }
func retry(cause error) error  { return &stop{Retry, cause} }
func hold(cause error) error   { return &stop{Hold, cause} }

// isLocalFailure reports whether a step has failed without a disposition for the packet, as it
// does when the store fails.
func isLocalFailure(err error) bool {
	_, isDisposition := errors.AsType[*stop](err)
	return err != nil && !isDisposition
}
