package delivery

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// claimSeconds is the longest time that a claim blocks other attempts.
const claimSeconds = 120

// isClaimed reports whether a message's claim is in force. A claim ends with its
// process. One that was made before the clock was set back is ignored.
func isClaimed(tx *store.Tx, messageID string, until, now int64) (bool, error) {
	if until <= now || until > now+claimSeconds {
		return false, nil
	}
	abandoned, err := tx.ClaimAbandoned(messageID)
	return !abandoned, err
}

// attempt is the state and result of one attempt (06#outbox-sender).
type attempt struct {
	entry  store.OutboxEntry
	number int
	now    int64
	peer   peer
	permit *admission.Permit // the peer's permit, presented to the relay

	prekey string            // ID of the prekey that the packet is encrypted to, or ""
	isPeer bool              // that prekey is a peer prekey
	issued *admission.Permit // permit in the content, recorded as issued once a relay accepts it
	asked  string            // the relay that accepted the packet or whose error is reported, or ""
	relay  string            // the relay that accepted the packet, or ""
	reason string            // local reason for the failure, or ""

	content   packet.Content
	keys      sealingKeys
	sealLater bool // prepare stops when the keys are chosen; only for first attempts
	sealed    *packet.Packet
	failure   error
	linked    bool // a direct link took the packet
	answered  bool // a receipt arrived before any relay accepted the packet
	stopped   bool // cancelled before the post completed, so the attempt does not count
}

// Attempt makes one attempt to deliver a message (06#outbox-sender) and returns the
// updated entry. If the attempt fails, Attempt returns its error and the message stays
// queued. A message that has an outcome or is awaiting approval is returned unchanged.
//
// First attempts to one peer are made in outbox order, so Attempt begins with any
// earlier messages that have had none.
//
// Codes: invalid_argument for an unknown message, lock_busy while another process is
// attempting this message or an earlier one ([ErrNotItsTurn]), not_permitted,
// identity_unavailable, and those of lookups and relays.
func (n *Node) Attempt(ctx context.Context, messageID string, now int64) (store.OutboxEntry, error) {
	entry, claimed, err := n.claimInOrder(ctx, messageID, now, anyTime)
	if err != nil || !claimed {
		return entry, err
	}
	return n.attemptClaimed(ctx, entry, now)
}

// AttemptDue is like [Node.Attempt], but only for a message that is due or has had no
// attempt yet. It reports whether a relay accepted the packet. Any other message is
// returned unchanged, because another process has attempted it meanwhile.
func (n *Node) AttemptDue(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, taken bool, err error) {
	entry, claimed, err := n.claimInOrder(ctx, messageID, now, func(e store.OutboxEntry) bool { return e.Attempts == 0 || e.NextAttemptAt <= now })
	if err != nil || !claimed {
		return entry, false, err
	}
	entry, err = n.attemptClaimed(ctx, entry, now)
	return entry, err == nil, err
}

func (n *Node) attemptClaimed(ctx context.Context, entry store.OutboxEntry, now int64) (store.OutboxEntry, error) {
	a := &attempt{entry: entry, number: entry.Attempts + 1, now: now}
	a.failure = n.prepare(ctx, a)
	n.sendOverLink(ctx, a)
	n.awaitLinked(ctx, a)
	n.postAttempt(ctx, a)
	// The attempt is recorded even if the caller has stopped waiting.
	err := n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		entry, err = n.record(tx, a)
		return err
	})
	return entry, cmp.Or(err, a.failure)
}

// attemptFilter reports whether a pending message should be attempted.
type attemptFilter func(store.OutboxEntry) bool

func anyTime(store.OutboxEntry) bool { return true }

// claim reserves a pending message for one attempt if wanted accepts it, and reports
// whether it did. If an earlier message must be attempted first, claim returns that
// message's ID instead.
func (n *Node) claim(ctx context.Context, messageID string, now int64, wanted attemptFilter) (entry store.OutboxEntry, claimed bool, ahead string, err error) {
	err = n.store.UpdateUnsynced(ctx, func(tx *store.Tx) error {
		if entry, err = findEntry(tx, messageID); err != nil {
			return err
		}
		if ahead, err = messageAhead(tx, entry, wanted); err != nil || ahead != "" {
			return err
		}
		switch {
		case entry.Attempts == 0 && expire(&entry, now): // later messages wait for its first attempt
			return tx.SaveOutbox(entry)
		case AsOf(entry, now).State != entry.State: // ExpireDue records the expiry
			return nil
		case entry.State != store.Pending || !wanted(entry):
			return nil
		}
		if busy, err := isClaimed(tx, messageID, entry.ClaimedUntil, now); err != nil {
			return err
		} else if busy {
			return fault.New(fault.LockBusy, "another process is attempting to deliver %s; its claim expires in %d s", messageID, entry.ClaimedUntil-now)
		}
		entry.ClaimedUntil, claimed = now+claimSeconds, true
		return tx.Claim(messageID, entry.ClaimedUntil)
	})
	return entry, claimed && err == nil, ahead, err
}

// record releases an attempt's claim, counts the attempt and schedules the next one. If
// a receipt has settled the message meanwhile, its outcome stays.
//
// A stopped attempt is not counted. Neither is an attempt when both the peer's relay
// and the home relay refuse the local clock, because the message's seven days would
// start at the wrong time.
func (n *Node) record(tx *store.Tx, a *attempt) (store.OutboxEntry, error) {
	entry, ok, err := tx.Outbox(a.entry.MessageID)
	if err != nil {
		return entry, err
	}
	if !ok { // the owner deleted the message during the attempt
		entry = a.entry
		entry.State, entry.Abandoned = store.Expired, true
		return entry, nil
	}
	if a.stopped {
		entry.ClaimedUntil = a.now
		return entry, tx.SetClaim(entry.MessageID, a.now)
	}
	entry.ClaimedUntil = 0
	if a.reason == ReasonClock {
		entry.NextAttemptAt = a.now + clockDelay
	} else if err := a.count(tx, &entry, a.failure); err != nil {
		return entry, err
	}
	entry.LastError = string(fault.CodeOf(a.failure))
	if !entry.Abandoned { // an entry abandoned meanwhile keeps its reason
		entry.Reason = a.reason
	}
	if a.relay != "" {
		entry.Relay = a.relay
	}
	if (a.relay != "" || a.answered) && a.issued != nil {
		if err := n.issued(tx, a.peer.id, a.issued, a.now); err != nil {
			return entry, err
		}
	}
	if err := postponeIfRateLimited(tx, entry.Peer, a.failure, a.now); err != nil {
		return entry, err
	}
	if err := tx.AddAttempt(a.row(entry, a.failure)); err != nil {
		return entry, err
	}
	return entry, tx.SaveOutbox(entry)
}

func (a *attempt) count(tx *store.Tx, e *store.OutboxEntry, failure error) (err error) {
	e.Attempts, e.NextAttemptAt = a.number, a.now+nextDelay(a.number, failure)
	e.Prekey, e.PrekeyIsPeer = a.prekey, a.isPeer
	if a.number == 1 {
		e.FirstAttemptAt, err = a.windowStart(tx)
	}
	return err
}

// windowStart returns the start of the seven-day retry window for a first attempt. A
// relay that accepts the packet also confirms the clock. Otherwise the clock may be far
// behind, and correcting it would expire the message. The window then starts no earlier
// than this identity's published descriptor, whose time a relay has accepted.
func (a *attempt) windowStart(tx *store.Tx) (int64, error) {
	if a.relay != "" {
		return a.now, nil
	}
	own, _, err := tx.Own(store.OwnDescriptor)
	// Each of the two times may be off by the timestamp window.
	if own.Relay != "" && own.IssuedAt > a.now+2*wire.TimestampWindowSeconds {
		return own.IssuedAt, err
	}
	return a.now, err
}

// row returns the history row of an attempt, given the updated entry. The next attempt
// replaces the row of one that was not counted.
func (a *attempt) row(e store.OutboxEntry, failure error) store.Attempt {
	row := store.Attempt{
		MessageID: e.MessageID, Number: a.number, At: a.now, Relay: a.asked, Code: e.LastError,
		Prekey: a.prekey, PrekeyIsPeer: a.isPeer, NextAttemptAt: e.NextAttemptAt,
	}
	if a.permit != nil {
		row.PermitExpiresAt = a.permit.ExpiresAt
	}
	var f *fault.Error
	if a.asked != "" && errors.As(failure, &f) {
		row.Status = f.Status
		if isCode(f.Remote) {
			row.RemoteCode = f.Remote
		}
	}
	return row
}

// isCode reports whether text from a relay has the form of an error code. No other text
// from a relay is stored.
func isCode(text string) bool {
	return len(text) <= 64 && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

// prepare runs an attempt of 06#outbox-sender up to the post.
func (n *Node) prepare(ctx context.Context, a *attempt) error {
	return n.prepareWith(ctx, a, n.findDescriptor)
}

func (n *Node) prepareWith(ctx context.Context, a *attempt, findDescriptor func(context.Context, *attempt) error) (err error) {
	if a.content, err = StoredContent(a.entry); err != nil {
		return err
	}
	if err := n.checkSender(ctx, a); err != nil {
		return err
	}
	if err := findDescriptor(ctx, a); err != nil { // step 1
		return err
	}
	if err := n.findPermit(ctx, a); err != nil { // step 3's condition, checked before sealing
		return err
	}
	a.sealed, err = n.sealAttempt(ctx, a, a.content) // step 2
	return err
}

// postAttempt is step 3, unless the preparation has failed or a receipt has arrived.
func (n *Node) postAttempt(ctx context.Context, a *attempt) {
	if a.failure == nil && !a.answered {
		n.repeatReceipt(ctx, a)
		n.postOrOffer(ctx, a)
		switch {
		case a.failure == nil:
			a.relay = a.asked
		case clockRefused(a.failure) && n.net.ClockRefused(ctx, a.now):
			a.reason = ReasonClock
		}
	}
	if a.relay == "" && !a.answered && ctx.Err() != nil {
		a.stopped, a.failure = true, ctx.Err()
	}
}

// findDescriptor is step 1. It refreshes the peer's descriptor if the cached one is
// unusable, and on every attempt after the first. A link keeps a neighbour's current.
func (n *Node) findDescriptor(ctx context.Context, a *attempt) error {
	p, err := n.viewPeer(ctx, a.entry.Peer, a.now)
	if err != nil {
		return err
	}
	usable := p.usable(a.now)
	a.peer = p
	if usable && (a.number == 1 || n.Linked(ctx, p.id)) {
		return nil
	}
	refreshed, err := n.refreshed(ctx, p, a.now)
	switch {
	case err == nil:
		a.peer = refreshed
	case !usable:
		return err
	default:
		// The pin may have moved although no relay served a usable descriptor.
		a.peer, err = n.viewPeer(ctx, p.id, a.now)
		if err == nil && !a.peer.usable(a.now) {
			err = fault.New(fault.StalePeerBinding, "the descriptor of %s has an older key event log than the pinned one", p.id)
		}
		return err
	}
	return nil
}

// findPermit checks the condition of step 3: the newest permit from the peer must be
// valid under the peer's current pin. There is no fallback to the stranger path.
func (n *Node) findPermit(ctx context.Context, a *attempt) error {
	return n.store.View(ctx, func(tx *store.Tx) (err error) {
		a.permit, err = n.heldPermit(tx, a.peer, a.now)
		if err == nil && a.permit == nil {
			a.reason = ReasonNoPermit
			err = n.noPermit(tx, a.peer.id, a.now)
		}
		return err
	})
}

// sealAttempt is step 2. The first attempt encrypts to the held peer prekey if it is
// usable. All other attempts encrypt to the published prekey.
func (n *Node) sealAttempt(ctx context.Context, a *attempt, c packet.Content) (*packet.Packet, error) {
	if err := n.addAdmission(ctx, a, &c); err != nil {
		return nil, err
	}
	key, err := n.chooseKey(ctx, a)
	if err != nil {
		return nil, err
	}
	if a.keys, err = n.sealingKeys(ctx, a.peer.id, key, a.now); err != nil || a.sealLater {
		return nil, err
	}
	sealed, err := n.sealWith(a.keys, a.peer.id, a.entry.MessageID, c)
	if err != nil {
		return nil, err
	}
	a.prekey = sealed.Prekey
	return sealed, nil
}

func (n *Node) chooseKey(ctx context.Context, a *attempt) ([]byte, error) {
	if a.number > 1 {
		return a.peer.agent.Prekey, nil
	}
	var key []byte
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		held, err := loadHeld(tx, a.peer.id)
		if err != nil || !held.Usable(a.now, a.peer.pin.LastHash()) {
			return err
		}
		if _, err := suite.ParseEncapsulationKey(held.PublicKey); err != nil {
			// 04#peer-prekeys: a key that cannot be encapsulated to is dropped.
			_, err := dropHeld(tx, a.peer.id, held.ID)
			return err
		}
		key, a.isPeer = held.PublicKey, true
		return nil
	})
	if err != nil || key != nil {
		return key, err
	}
	return a.peer.agent.Prekey, nil
}

// addAdmission is 05#admission-recovery step 1. Every retry to an admitted peer carries
// recovery data, in case the peer has lost its state. The data is omitted if it does
// not fit or this identity has no unexpired PublishedAgent.
func (n *Node) addAdmission(ctx context.Context, a *attempt, c *packet.Content) error {
	if a.number == 1 || a.peer.state() != admission.Admitted {
		return nil
	}
	var source *descriptor.PublishedAgent
	var reply *admission.Permit
	var due bool
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		if source, err = n.ownAgent(tx, a.now); err != nil {
			return err
		}
		reply, due, err = n.issuedPermit(tx, a.peer.id, a.now)
		return err
	})
	if err != nil || source == nil {
		return err
	}
	if due {
		if reply, err = n.issue(a.peer.id, a.now); err != nil {
			return err
		}
	}
	with := *c
	with.Admission = &packet.Admission{Proof: a.permit.Value(), Permit: reply.Value(), Source: source.Value()}
	with.Prekey = make([]byte, wire.PrekeyBytes) // only its size matters here
	if _, err := with.Canonical(); err != nil {
		return nil
	}
	c.Admission = with.Admission
	if due {
		a.issued = reply
	}
	return nil
}
