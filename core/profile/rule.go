package profile

import (
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// Direction of a message, as a rule sees it (08#profile-rules).
type Direction string

// The two directions.
const (
	Send    Direction = "send"
	Receive Direction = "receive"
)

// Event is a message as a rule sees it (08#profile-rules).
type Event struct {
	Direction Direction
	From, To  string // ACE IDs
	MessageID string
	Timestamp int64 // of the packet; on send, when the Outbox entry was created
	Type      string
	ThreadID  string // "" for none
}

// Rule checks what a schema cannot express: references between messages, state
// machines and embedded signed objects (08#profile-rules). It has no state of
// its own and accesses the endpoint's only through State. The body that it
// receives already matches its schema.
type Rule interface {
	// Types lists the message types that the rule governs.
	Types() []string
	// Check validates a message before it is queued or accepted. It changes
	// nothing. A permanent error's code becomes the code of the rejected receipt.
	// A retryable error means that the check could not be completed.
	Check(s State, e Event, body wire.Value) error
	// Commit applies the message to the state, idempotently per sender and message
	// ID. It runs when a received message is accepted, or when the delivered
	// receipt of an outgoing one arrives. An error means a storage failure.
	Commit(s State, e Event, body wire.Value) error
}

// State is a rule's access to the endpoint, within the transaction for one
// message.
type State struct {
	Local   string // ACE ID of the endpoint
	Now     int64  // Unix seconds
	Threads Threads
	// VerifySender checks an operational signature of the message's sender under
	// its pinned log (01#operational-signatures). It is nil on send.
	VerifySender func(action string, s wire.Signature, t int64, payload []byte) error
	// EndContact makes the sender a stranger and abandons the messages to it. It is
	// nil except in the Commit of a received message.
	EndContact func() error
}

// Threads stores the threads of one profile, by peer and thread ID. Errors are
// those of the store.
type Threads interface {
	// Thread returns a thread, with Length 0 when it has no history.
	Thread(peer, threadID string) (Thread, error)
	// CountOpen returns how many threads with peer are not in a final state.
	CountOpen(peer string) (int, error)
	// Append makes e the head of a thread and sets its state. It does nothing if a
	// thread's history already has that sender's message.
	Append(peer, threadID string, e ThreadEntry, state string, final bool) error
}

// Thread is a rule's view of a thread.
type Thread struct {
	State  string // "" without history
	Length int    // entries of its history
	Opener string // ACE ID that sent the first
	Head   ThreadEntry
	Before ThreadEntry // the entry before the head
}

// ThreadEntry is one accepted message of a thread.
type ThreadEntry struct {
	Type      string
	MessageID string
	Timestamp int64
	From      string
}

// Govern installs a rule. Its types must be installed, must have no other rule,
// and must not belong to the core profile, whose rules are part of the pipeline.
// Code: invalid_argument.
func (s *Set) Govern(r Rule) error {
	for _, name := range r.Types() {
		msg, ok := s.types[name]
		switch {
		case !ok:
			return fault.New(fault.InvalidArgument, "rule for %q: the type is not installed", name)
		case msg.Profile == CoreID:
			return fault.New(fault.InvalidArgument, "rule for %q: the type belongs to the core profile", name)
		case s.rules[name] != nil:
			return fault.New(fault.InvalidArgument, "rule for %q: another rule governs the type", name)
		}
	}
	for _, name := range r.Types() {
		s.rules[name] = r
	}
	return nil
}

// late is a rule of a profile that is not enabled.
type late struct {
	rule    Rule
	profile string
}

// GovernLate registers the rule of a profile that is no longer installed. The
// rule only commits messages that were sent while it was.
func (s *Set) GovernLate(r Rule, profileID string) {
	for _, name := range r.Types() {
		s.late[name] = late{r, profileID}
	}
}

// CommitRule is like Rule for an outgoing message, and also returns the
// profile's ID. It finds the rule even if the profile has been removed, because
// the two parties' states would otherwise diverge permanently
// (08#sender-state-and-busy-threads step 2).
func (s *Set) CommitRule(messageType string) (r Rule, profileID string, ok bool) {
	if msg, installed := s.types[messageType]; installed {
		r, ok = s.rules[messageType]
		return r, msg.Profile, ok
	}
	l, ok := s.late[messageType]
	return l.rule, l.profile, ok
}

// Governed returns the message types that a rule governs, sorted.
func (s *Set) Governed() []string { return slices.Sorted(maps.Keys(s.rules)) }

// Rule returns the rule that governs a message type
// (08#sender-state-and-busy-threads).
func (s *Set) Rule(messageType string) (Rule, bool) {
	r, ok := s.rules[messageType]
	return r, ok
}
