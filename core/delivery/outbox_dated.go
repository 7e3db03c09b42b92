package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/dated"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The outbox stores a message without its wrapper; see package dated. Each attempt decides
// whether to add one.

// maxUndatedAge is the age in seconds up to which a packet's timestamp serves as the time of writing.
const maxUndatedAge = 300

// mayBeInWrapper reports whether a receiver accepts a wrapper around a message type.
func (n *Node) mayBeInWrapper(messageType string) bool {
	isFile := messageType == file.ID || messageType == fileoffer.ID || filepart.Is(messageType)
	isInternal := isCore(messageType) || messageType == dated.ID || n.features.IsControl(messageType)
	return !isFile && !isInternal
}

// wrapsType reports whether this node wraps messages of a type. A profile rule has its own
// notion of expiry, on which both sides of a thread must agree.
func (n *Node) wrapsType(messageType string) bool {
	_, governed := n.profiles.Rule(messageType)
	return !governed && n.mayBeInWrapper(messageType)
}

// setValidity gives a new entry a deadline validFor seconds after its creation, unless validFor
// is 0. Its retries end then at the latest. Codes: invalid_argument, invalid_body.
func (n *Node) setValidity(entry *store.OutboxEntry, validFor int64) error {
	if validFor == 0 {
		return nil
	}
	if !n.wrapsType(entry.Type) {
		return fault.New(fault.InvalidArgument,
			"a message of type %s cannot have a deadline; only texts and types without a profile rule can", entry.Type)
	}
	if longest := LongestLifetime(entry.Type); validFor < 0 || validFor > longest {
		return fault.New(fault.InvalidArgument, "the validity must be 0 to %d seconds, not %d", longest, validFor)
	}

	entry.ValidUntil = entry.CreatedAt + validFor
	if entry.Deadline == 0 || entry.Deadline > entry.ValidUntil {
		entry.Deadline = entry.ValidUntil
	}
	return checkRoomForDeadline(*entry)
}

// checkRoomForDeadline fails if an entry has a deadline but does not fit into a wrapper.
// Code: invalid_body.
func checkRoomForDeadline(entry store.OutboxEntry) error {
	if entry.ValidUntil == 0 {
		return nil
	}
	content, err := StoredContent(entry)
	if err != nil {
		return err
	}

	_, err = dated.Wrap(content, dated.Times{WrittenAt: entry.TimeOfWriting(), ValidUntil: entry.ValidUntil})
	return fault.Wrapf(fault.InvalidBody, err, "the message leaves no room for its deadline")
}

// setEnforced records in a new entry whether its recipient is known to enforce its deadline.
func (n *Node) setEnforced(tx *store.Tx, entry *store.OutboxEntry, now int64) error {
	if entry.ValidUntil == 0 {
		return nil
	}

	peer, err := n.peers.Load(tx, entry.Peer, now)
	if err != nil {
		return err
	}
	entry.Enforced = dated.Listed(peer.Agent)
	return nil
}

// datedContent returns the content to seal in an attempt. That is a wrapper if the message is
// late or has a deadline, and the recipient accepts wrappers.
func (n *Node) datedContent(a *attempt) (packet.Content, error) {
	times := dated.Times{WrittenAt: a.entry.TimeOfWriting()}

	// A recipient that no longer lists the profile gets the wrapper all the same. It may
	// reject the message, but it cannot miss the deadline that the sender relies on.
	if a.entry.ValidUntil != 0 && (a.entry.Enforced || dated.Listed(a.peer.Agent)) {
		times.ValidUntil = n.correctedTime(a.entry.ValidUntil)
		return dated.Wrap(a.content, times)
	}

	_, isPost := threadid.ParsePost(a.entry.ThreadID) // its thread ID has the time of writing
	isLate := times.WrittenAt > 0 && a.now-times.WrittenAt > maxUndatedAge
	if !isLate || isPost || !n.wrapsType(a.content.Type) || !dated.Listed(a.peer.Agent) {
		return a.content, nil
	}

	wrapper, err := dated.Wrap(a.content, times)
	if err != nil {
		return a.content, nil // the message itself fits, and must not be lost
	}
	return wrapper, nil
}

// correctedTime converts a time of the local clock into the time in which deadlines travel.
func (n *Node) correctedTime(local int64) int64 {
	if n.clockOffset == nil {
		return local
	}
	return local + n.clockOffset()
}
