package delivery

import (
	"bytes"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// Message is a message to send.
type Message struct {
	To        string // ACE ID
	Type      string
	ThreadID  string // "" for none
	Body      wire.Value
	RequestID string        // local idempotency key, "" for none
	Lifetime  int64         // seconds from now until the retries stop, 0 for the default; see [LongestLifetime]
	File      *store.Staged // the content, if Type is that of a file
	ValidFor  int64         // seconds from now until the recipient must not act on it, or 0
}

// Enqueue stores a message in the outbox, due immediately (06#outbox-sender). If the
// policy requires approval, the message waits for the owner instead. Repeating a
// RequestID for the same peer returns the first entry, even if the policy has changed.
//
// Codes, in the order of the checks: invalid_argument, including for a RequestID used
// with other content or a policy that cannot be applied; unsupported_schema if the type
// is not installed; invalid_body; not_permitted if the policy denies the message
// ([policy.Denied]); unknown_peer or a transient code if no descriptor is cached and
// the lookup fails; not_permitted without a valid permit from the peer; thread_busy;
// and those of the type's profile rule.
func (n *Node) Enqueue(ctx context.Context, m Message, now int64) (store.OutboxEntry, error) {
	result := n.EnqueueAll(ctx, []Message{m}, now)[0]
	return result.Entry, result.Err
}

// judgeEntry returns the earlier entry with the same RequestID, if there is one.
// Otherwise it returns entry with its deadline set and the policy applied. It stores nothing.
func (n *Node) judgeEntry(
	tx *store.Tx, entry store.OutboxEntry, search secretSearch, now int64,
) (_ store.OutboxEntry, isNew bool, err error) {
	earlier, isRepeat, err := tx.OutboxByRequest(entry.Peer, entry.RequestID)
	if err != nil {
		return store.OutboxEntry{}, false, err
	}
	if isRepeat {
		if err := checkSameContent(tx, earlier, entry); err != nil {
			return store.OutboxEntry{}, false, err
		}
		return earlier, false, nil
	}

	if entry.Deadline == 0 {
		entry.Deadline, err = n.defaultDeadline(tx, entry, now)
		if err != nil {
			return store.OutboxEntry{}, false, err
		}
	}

	if err := n.setEnforced(tx, &entry, now); err != nil {
		return store.OutboxEntry{}, false, err
	}

	entry, err = n.underPolicy(tx, entry, search, now)
	if err != nil {
		return entry, false, err
	}
	return entry, true, nil
}

// checkSameContent fails unless a message that repeats a request ID also repeats its content.
func checkSameContent(tx *store.Tx, earlier, repeat store.OutboxEntry) error {
	if earlier.Damaged != nil { // its content cannot be compared
		return earlier.Damaged
	}
	if bytes.Equal(earlier.Content, repeat.Content) {
		return nil
	}

	// The sender repeats what it wrote, which the owner may have edited since.
	review, err := tx.Review(earlier.Peer, earlier.MessageID)
	if err != nil {
		return err
	}
	if !bytes.Equal(review.Original, repeat.Content) {
		return errOtherContent(repeat.RequestID, earlier.MessageID)
	}
	return nil
}

// ensureDescribed looks up a peer if no descriptor is cached. An expired or stale
// descriptor is enough to enqueue (06#outbox-sender).
func (n *Node) ensureDescribed(ctx context.Context, id string, now int64) error {
	peer, err := n.peers.View(ctx, id, now)
	if err != nil {
		return err
	}
	if peer.Agent != nil {
		return nil
	}

	_, err = n.Lookup(ctx, id, now)
	return err
}

// enqueue checks and stores a new entry. The caller has applied the policy.
func (n *Node) enqueue(tx *store.Tx, entry store.OutboxEntry, body wire.Value, now int64) error {
	if err := n.mayEnqueue(tx, entry, body, now); err != nil {
		return err
	}

	author := string(n.policy().Sender)
	save := func() error { return tx.AddOutbox(entry) }
	if err := n.features.Enqueue(tx, featureEntry(entry, body), author, now, save); err != nil {
		return err
	}

	// The message is counted last, because a feature may exempt it from a chain of replies.
	return n.recordSender(tx, entry, now)
}

// mayEnqueue runs the checks that 06#outbox-sender and 08#sender-state-and-busy-threads
// require before a message enters the outbox. Approve runs them again.
func (n *Node) mayEnqueue(tx *store.Tx, entry store.OutboxEntry, body wire.Value, now int64) error {
	if err := n.checkMayQueue(tx, featureEntry(entry, body), now); err != nil {
		return err
	}
	return n.checkSend(tx, entry, body, now)
}

// content checks a message and returns its private content in stored form: canonical,
// without the members that each attempt adds.
func (n *Node) content(m Message) ([]byte, error) {
	if !wire.IsACEID(m.To) || m.To == n.id.ACEID() {
		return nil, fault.New(fault.InvalidArgument, "recipient %.80q is not the ACE ID of another agent", m.To)
	}
	return n.encodeContent(m)
}

// encodeContent is [Node.content] without the check of the recipient.
func (n *Node) encodeContent(m Message) ([]byte, error) {
	longest := LongestLifetime(m.Type)
	if m.Lifetime < 0 || m.Lifetime > longest {
		return nil, fault.New(fault.InvalidArgument, "the lifetime must be 0 to %d seconds, not %d", longest, m.Lifetime)
	}

	installed, ok := n.profiles.Type(m.Type)
	if !ok {
		return nil, fault.New(fault.UnsupportedSchema, "message type %.80q is not installed", m.Type)
	}
	if err := checkFileMessage(m); err != nil {
		return nil, err
	}
	if isCore(m.Type) {
		return nil, fault.New(fault.InvalidArgument, "%s never goes through the outbox", m.Type)
	}

	if err := installed.Schema.Match(m.Body); err != nil {
		return nil, fault.Wrapf(fault.InvalidBody, err, "body")
	}
	if m.ThreadID != "" && !wire.IsThreadID(m.ThreadID) {
		return nil, fault.New(fault.InvalidArgument, "thread ID %.80q is malformed", m.ThreadID)
	}

	// The content must fit together with the prekey that each attempt adds.
	content := packet.Content{
		Type:         m.Type,
		SchemaDigest: installed.Digest,
		ThreadID:     m.ThreadID,
		Body:         m.Body,
		Prekey:       make([]byte, wire.PrekeyBytes),
	}
	if _, err := content.Canonical(); err != nil {
		return nil, err
	}
	return content.Value().Without("prekey").Canonical(), nil
}

// StoredContent decodes the content of an outbox entry. Code: storage_failed.
func StoredContent(e store.OutboxEntry) (packet.Content, error) {
	if e.Damaged != nil {
		return packet.Content{}, e.Damaged
	}

	stored, err := wire.Parse(e.Content, wire.MaxJSONDepth)
	if err != nil {
		return packet.Content{}, fault.Wrapf(fault.StorageFailed, err, "outbox entry %s", e.MessageID)
	}

	// The parser requires a prekey. Each attempt adds the real one.
	placeholder := wire.NewString(wire.EncodeBase64(make([]byte, wire.PrekeyBytes)))
	content, err := packet.ParseContentValue(stored.With("prekey", placeholder))
	if err != nil {
		return packet.Content{}, fault.Wrapf(fault.StorageFailed, err, "outbox entry %s", e.MessageID)
	}
	return *content, nil
}

// checkMayQueue fails unless [access.Decide] lets a new message wait in the outbox.
func (n *Node) checkMayQueue(tx *store.Tx, m feature.Message, now int64) error {
	peer, err := n.peers.Load(tx, m.Peer, now)
	if err != nil {
		return err
	}
	facts, permit, err := n.accessFacts(tx, peer, access.Queue, m, now)
	if err != nil {
		return err
	}

	decision := access.Decide(facts)
	if !decision.Queues {
		return decision.Err()
	}

	// Marking the contact as lapsed starts the attempts to reconnect.
	if permit == nil && n.reconnect {
		_, err := n.checkLapse(tx, peer, now)
		return err
	}
	return nil
}
