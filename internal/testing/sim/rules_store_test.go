package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile/delegation"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// rule is an invariant of a store between two steps. check describes a
// violation, or returns "". A lost or restored store is never compared with its
// predecessor.
type rule struct {
	name, cite string
	check      func(h *host, before, after *view) string
}

var rules = []rule{
	{"an accepted message stays", "06#outbox-sender", outboxStays},
	{"a message changes as receipts and time allow", "06#outbox-sender", outboxStates},
	{"a receipt ends its message", "06#outbox-sender", receiptsEnd},
	{"the delay after an attempt is that of the schedule", "06#outbox-sender", delaysGrow},
	{"delivered follows a delivery", "06#receipts", deliveredWasStored},
	{"a rejection has a reason", "06#receipts", rejectedForAReason},
	{"a claim ends", "06#outbox-sender", claimsEnd},
	{"a delivered message is the one that was sent", "06#receive-pipeline step 10", messagesAreSent},
	{"a delivered message stays", "06#receive-pipeline", messagesStay},
	{"a message is handed over once", "06#deduplication", reportedOnce},
	{"a delivery record has its seen entry", "06#receive-pipeline step 10", messagesAreSeen},
	{"seen entries leave below a horizon only", "06#deduplication", seenLeaves},
	{"horizons never go back", "06#deduplication", horizonsRise},
	{"admission changes as chapter 05 allows", "05#flow", admissionChanges},
	{"nothing of a blocked peer is taken in", "05#blocks", blockedIsDropped},
	{"an admitted peer has a pin and a permit", "05#flow step 3", admittedIsPinned},
	{"no message of a stranger is taken in", "05#receiver-admission", strangersAreNot},
	{"held requests are few", "05#flow step 2", requestsBounded},
	{"a pin only grows", "01#pinning", pinsGrow},
	{"the newest permit is held", "06#outbox-sender step 3", permitsRenew},
	{"prekeys are few", "04#prekey", prekeysBounded},
	{"prekey seeds are kept for their time", "04#prekey", prekeysKept},
	{"prekey seeds are deleted in time", "04#prekey", prekeysEnd},
	{"a packet is dropped for a reason", "06#receive-pipeline", droppedForAReason},
	{"an entry is given up after MAX_FETCH_ATTEMPTS", "06#receive-pipeline", quarantineIsLate},
	{"a message is taken in within its time", "06#receive-pipeline step 5", takenInTime},
	{"what a lookup shows is pinned", "01#pinning", lookupsPin},
	{"a block decision outranks the one before", "05#blocks", revisionsRise},
	{"a held prekey that is unknown is dropped", "06#outbox-sender", unknownIsDropped},
	{"an offered prekey that was used is offered no more", "04#peer-prekeys", offersMove},
	{"a full receiver holds", "06#receive-pipeline step 10", fullHolds},
	{"an issued permit is on record", "05#delivery-permits", issuedIsRecorded},
	{"a thread is a run of its table", "commerce#parties-and-roles", threadsRun},
	{"a thread names what it refers to", "commerce#references", threadsRefer},
	{"a thread only grows", "commerce#bounds-and-retention", threadsGrow},
	{"what the sender has committed the receiver has", "08#sender-state-and-busy-threads", threadsFollow},
	{"the delivered receipt commits a message", "08#sender-state-and-busy-threads", deliveredCommits},
	{"one message of a thread is in flight", "08#sender-state-and-busy-threads", threadsAreBusy},
	{"a commerce message is rejected for its reason", "commerce#check-order", tradesRejected},
	{"a task is a run of its table", "08#profile-rules", tasksRun},
	{"an attempt tries every relay", "06#outbox-sender step 3", triesEveryRelay},
	{"only the owner readmits a revoked peer", "05#admission-recovery", revokedStaysOut},
	{"a message keeps its lifetime", "06#outbox-sender", lifetimesHold},
	{"a delivered file is whole and arrives once", "docs/spec/file-profile.md", filesArriveWhole},
}

func outboxStays(h *host, before, after *view) string {
	for _, e := range before.outbox {
		switch {
		case after.entry(e.MessageID) != nil:
		case !delivery.MayDelete(e, h.clock()):
			return fmt.Sprintf("%s, which was %s, has left the outbox", e.MessageID, e.State)
		default:
			h.w.sent.byID[e.MessageID].gone = true
		}
	}
	for _, m := range h.w.sent.of(h) {
		if !m.gone && before.entry(m.id) == nil && after.entry(m.id) == nil {
			return fmt.Sprintf("%s was accepted and is not in the outbox", m.id)
		}
	}
	return ""
}

// redated reports whether a first attempt, made while the clock was behind,
// was redated to the time at which the message was queued.
func redated(was *store.OutboxEntry, e store.OutboxEntry) bool {
	return was.FirstAttemptAt < was.CreatedAt && e.FirstAttemptAt == e.CreatedAt
}

// progressed reports whether the progress of a file has started its retry window again.
func progressed(was *store.OutboxEntry, e store.OutboxEntry) bool {
	return e.Type == file.ID && e.FirstAttemptAt > was.FirstAttemptAt
}

func outboxStates(h *host, before, after *view) string {
	for _, e := range after.outbox {
		m := h.w.sent.add(e.MessageID, h, e.Peer)
		if m.body == "" {
			content, err := delivery.StoredContent(e)
			if err != nil {
				return err.Error()
			}
			m.body, m.kind, m.thread = string(content.Body.Canonical()), e.Type, e.ThreadID
		}
		m.expired = m.expired || e.State == store.Expired
		was := before.entry(e.MessageID)
		switch {
		case was == nil:
		case was.Attempts > e.Attempts || was.Attempts > 0 && was.FirstAttemptAt != e.FirstAttemptAt && !redated(was, e) && !progressed(was, e):
			return fmt.Sprintf("%s had %d attempts, and now %d", e.MessageID, was.Attempts, e.Attempts)
		case (was.State == store.PendingApproval || was.Reason == delivery.ReasonApprovalExpired) && e.Abandoned && isRevoked(e):
		case was.State == store.PendingApproval && e.Abandoned && h.owner.approved[e.MessageID]: // both in one step
		case resent(was): // whatever has become of it since
		case was.State != e.State && !slices.Contains(next[was.State], e.State):
			return fmt.Sprintf("%s was %s and is %s", e.MessageID, was.State, e.State)
		}
		over := isOver(e, h.clock()) || isPost(e) && isRevoked(e) && !after.listed[e.Peer]
		if e.State == store.Expired && !e.Abandoned && !over && (was == nil || was.State != store.Expired) {
			return fmt.Sprintf("%s expired early", e.MessageID)
		}
	}
	return ""
}

// resent reports whether a rejected text may be sent again when its peer has a newer descriptor.
func resent(e *store.OutboxEntry) bool {
	return e.State == store.Rejected && e.RemoteCode == string(fault.UnknownPrekey) && e.Type != file.ID
}

// isOver reports whether a message's lifetime or its retry window has ended.
func isOver(e store.OutboxEntry, now int64) bool {
	if isPost(e) {
		return now >= e.CreatedAt+delivery.MaxLifetime
	}
	started := e.Attempts > 0
	if !started && e.Type == file.ID && e.Deadline == 0 {
		// A file starts with its content. Its expiry clears that time, which is not before its creation.
		started, e.FirstAttemptAt = e.FirstAttemptAt != 0 || e.State == store.Expired, max(e.FirstAttemptAt, e.CreatedAt)
	}
	return e.Deadline != 0 && now >= e.Deadline || started && now >= e.FirstAttemptAt+wire.OfflineWindowSeconds
}

// lifetimesHold checks that a message's deadline is the one that its sender asked for.
// isOver then decides when it may be sent and when it may expire.
func lifetimesHold(h *host, _, after *view) string {
	for _, e := range after.outbox {
		m := h.w.sent.byID[e.MessageID]
		if m.deadline != 0 && e.Deadline != m.deadline {
			return fmt.Sprintf("%s ends at %d, not %d", e.MessageID, e.Deadline, m.deadline)
		}
		if m.deadline != 0 && e.State == store.Expired && !e.Abandoned {
			h.w.count("lifetime ended")
		}
	}
	return ""
}

// next lists the allowed transitions between Outbox states.
var next = map[string][]string{
	store.PendingApproval: {store.Pending, store.Rejected, store.Delivered}, // see heldIsDecided
	store.Pending:         {store.Delivered, store.Rejected, store.Expired},
	store.Expired:         {store.Delivered, store.Rejected},
}

// receiptsEnd checks that an accepted receipt settles its message, even an
// expired one.
func receiptsEnd(h *host, _, after *view) string {
	for _, r := range h.w.receipts {
		if r.to != h || r.outcome != delivery.OutcomeDelivered {
			continue
		}
		e := after.entry(r.answers)
		if _, taken := after.seen[received{r.from, r.packet}]; taken && e != nil && e.State != store.Delivered && e.State != store.Rejected {
			return fmt.Sprintf("%s is %s although its receipt has come", e.MessageID, e.State)
		}
	}
	return ""
}

// maxRetryAfter is the longest Retry-After that a simulated relay sends.
const maxRetryAfter = 200

// delaysGrow checks that the delay after attempt n is min(60 · 2^(n-1), 3600)
// seconds, or the relay's Retry-After if that is longer.
func delaysGrow(h *host, before, after *view) string {
	for _, e := range after.outbox {
		attempts := 0
		if was := before.entry(e.MessageID); was != nil {
			attempts = was.Attempts
		}
		if attempts+1 != e.Attempts || e.State != store.Pending {
			continue
		}
		if e.Type == file.ID {
			continue // the progress of its content moves its next attempt
		}
		delay := int64(3600)
		if e.Attempts < 7 {
			delay = 60 << (e.Attempts - 1)
		}
		delay = max(delay, h.retryAfter[nthAttempt{e.MessageID, e.Attempts}])
		if h.unsure && e.Attempts == 1 && e.NextAttemptAt == e.FirstAttemptAt+delay {
			continue // the attempt may belong to an earlier step
		}
		if e.LastError == "" && e.NextAttemptAt <= h.clock() && h.missed(e) {
			continue // an unknown_prekey receipt in the same step made it due
		}
		if e.NextAttemptAt <= h.clock() && h.reconnected(e.Peer, before, after) {
			continue // the permit that ended a lapse in the same step made it due
		}
		if e.NextAttemptAt <= h.clock() && h.mayRetryEarly(e, before, after) {
			continue
		}
		if isPost(e) && (e.NextAttemptAt == store.Parked && hasProbe(after, e.Peer) || e.NextAttemptAt <= h.clock() && e.NextAttemptAt >= h.clock()-(h.w.now.Load()-h.w.began)) {
			continue // another copy keeps the schedule, or the member's return in the same step made it due
		}
		// The attempt was made at some time during this step.
		if waits := e.NextAttemptAt - h.clock(); waits < delay-(h.w.now.Load()-h.w.began) || waits > max(delay, maxRetryAfter) {
			return fmt.Sprintf("%s waits %d s after attempt %d", e.MessageID, waits, e.Attempts)
		}
	}
	return ""
}

// hasProbe reports whether the copy of a post for a peer is on the retry schedule.
func hasProbe(v *view, peer string) bool {
	return slices.ContainsFunc(v.outbox, func(e store.OutboxEntry) bool {
		return e.Peer == peer && isPost(e) && e.State == store.Pending && e.NextAttemptAt != store.Parked
	})
}

func deliveredWasStored(h *host, _, after *view) string {
	for _, e := range after.outbox {
		m := h.w.sent.byID[e.MessageID]
		if e.State != store.Delivered || m.stored {
			continue
		}
		h.w.other(m.to).read(func(tx *store.Tx) (err error) { // its view may be stale in the middle of a step
			if m.stored, err = tx.HasMessage(h.id.ACEID(), m.id); err == nil && !m.stored {
				m.stored, err = tx.HasWithheld(h.id.ACEID(), m.id)
			}
			return err
		})
		if !m.stored {
			return fmt.Sprintf("%s is delivered, and its recipient never had it", e.MessageID)
		}
	}
	return ""
}

// rejectedForAReason checks why messages are rejected. Every simulated message
// matches its schema, so the only valid reasons are a lost or deleted prekey
// and profile rules.
func rejectedForAReason(h *host, before, after *view) string {
	for _, e := range after.outbox {
		if e.State != store.Rejected {
			continue
		}
		was, to := before.entry(e.MessageID), h.w.other(e.Peer)
		switch code := e.RemoteCode; {
		case was != nil && was.State == store.Rejected:
		case unsent(e): // see heldIsDecided
		case code == string(fault.UnknownPrekey) && to.excused() && !e.PrekeyIsPeer && (was == nil || was.State == store.Pending) && h.missed(e):
		case shortType(e.Type) != "" && slices.Contains(ofTrade, code): // see tradesRejected
		case isPost(e) && code == string(fault.NotPermitted): // see droppedForAReason
		case isTask(e.Type) && slices.Contains(ofTask, code): // see tasksRun
		case e.Type == delegation.MessageType && code == string(fault.InvalidBody): // see droppedForAReason
		default:
			return fmt.Sprintf("%s was rejected with %s", e.MessageID, e.RemoteCode)
		}
	}
	return ""
}

// missed reports whether a receipt says that the latest attempt's prekey is
// unknown. Receipts for earlier attempts are stale (06#outbox-sender).
func (h *host) missed(e store.OutboxEntry) bool {
	return slices.ContainsFunc(h.w.receipts, func(r sentReceipt) bool {
		return r.to == h && r.answers == e.MessageID && r.prekey == e.Prekey
	})
}

// reconnected reports whether a valid permit from the peer has replaced one that has
// expired or that the peer's new signing key has voided.
func (h *host) reconnected(peer string, before, after *view) bool {
	was := before.held[peer]
	return was.Raw != nil && !h.canUse(was, peer, after) && h.canUse(after.held[peer], peer, after)
}

// canUse reports whether a permit from the peer is unexpired and valid under the view's pin.
func (h *host) canUse(permit store.Permit, peer string, v *view) bool {
	return permit.ExpiresAt > h.clock() && signedBy(permit, v.pins[peer], peer)
}

// unknownIsDropped checks that the held peer prekey is deleted when a receipt
// reports it as unknown for the latest attempt.
func unknownIsDropped(h *host, before, after *view) string {
	for _, r := range h.w.receipts {
		e := before.entry(r.answers)
		if r.to != h || r.prekey == "" || e == nil || e.State != store.Pending || e.Prekey != r.prekey || !e.PrekeyIsPeer {
			continue
		}
		_, was := before.seen[received{r.from, r.packet}]
		if _, is := after.seen[received{r.from, r.packet}]; is && !was && after.heldKey[r.from] == r.prekey {
			return fmt.Sprintf("%.8s of %s", r.prekey, r.from)
		}
	}
	return ""
}

// offersMove checks that an offered prekey becomes the key in use once it has
// opened an accepted packet.
func offersMove(h *host, before, after *view) string {
	for key := range after.seen {
		if _, was := before.seen[key]; was {
			continue
		}
		for _, p := range h.w.packets[key.id] {
			for _, k := range after.prekeys[key.from] {
				if k.ID == p.prekey && k.Slot == store.SlotOffered && len(h.w.packets[key.id]) == 1 {
					return fmt.Sprintf("%.8s, which opened %s of %s", k.ID, key.id, key.from)
				}
			}
		}
	}
	return ""
}

func takenInTime(h *host, before, after *view) string {
	for key := range after.seen {
		if _, was := before.seen[key]; !was && !inTime(h.w.packets[key.id], h.clock()) && !beforeAWait(h, key.id) {
			return key.id
		}
	}
	return ""
}

// beforeAWait reports whether a packet was within its window at the start of a
// step in which a listener may have waited but no host slept.
func beforeAWait(h *host, id string) bool {
	return h.w.now.Load()-h.w.began <= maxSlow && inTime(h.w.packets[id], h.w.began+h.skew)
}

// lookupsPin checks that a successful lookup pins the returned log, unless the
// pin already supersedes it.
func lookupsPin(h *host, _, after *view) string {
	for peer, shown := range h.lookups {
		is := after.pins[peer]
		if is != nil && !supersedes(is.Events(), shown.Events()) {
			return fmt.Sprintf("of %s up to %d, and up to %d was shown", peer, is.Seq(), shown.Seq())
		}
	}
	return ""
}

// revisionsRise checks that block revisions increase and are at least the
// current time, so that a decision outranks those of a lost store.
func revisionsRise(h *host, before, after *view) string {
	for peer, is := range after.blocks {
		was, ok := before.blocks[peer]
		decided := !ok || was.Blocked != is.Blocked || was.Revision != is.Revision
		if decided && (is.Revision <= was.Revision || is.Revision < h.clock()-max(maxSlow, h.w.now.Load()-h.w.began)) {
			return fmt.Sprintf("%+v after %+v", is, was)
		}
	}
	return ""
}

// maxSlow is how much time may pass within a step in which no host sleeps.
const maxSlow = 6000

// maxClaim is how long a dead process's claim may block an attempt.
const maxClaim = 120

func claimsEnd(h *host, before, after *view) string {
	for _, e := range after.outbox {
		if was := before.entry(e.MessageID); was != nil && was.ClaimedUntil == e.ClaimedUntil {
			continue // the clock may have been set back since
		}
		if e.ClaimedUntil > h.clock()+maxClaim {
			return fmt.Sprintf("%s is claimed for %d s", e.MessageID, e.ClaimedUntil-h.clock())
		}
	}
	return ""
}

func messagesAreSent(h *host, _, after *view) string {
	for _, m := range after.messages {
		sent := h.w.sent.byID[m.MessageID]
		switch {
		case sent == nil:
			return fmt.Sprintf("%s was never sent", m.MessageID)
		case sent.to != h.id.ACEID() || sent.from.id.ACEID() != m.Peer || sent.body != string(m.Body):
			return fmt.Sprintf("%s is another message than was sent", m.MessageID)
		}
		sent.stored = true
	}
	return ""
}

func messagesStay(h *host, before, after *view) string {
	for _, m := range before.messages {
		n := countMessages(after, m.Peer, m.MessageID)
		if n == 0 && h.keep > 0 && m.Handled && m.ReceivedAt <= h.clock()-h.keep {
			continue // the owner's retention removed it
		}
		if n != 1 {
			return fmt.Sprintf("%s is there %d times", m.MessageID, n)
		}
	}
	return ""
}

func countMessages(v *view, peer, id string) (n int) {
	for _, m := range v.messages {
		if m.Peer == peer && m.MessageID == id {
			n++
		}
	}
	return n
}

func reportedOnce(h *host, _, _ *view) string {
	for m, n := range h.told {
		if n > 1 {
			return fmt.Sprintf("%s was handed over %d times", m.id, n)
		}
	}
	return ""
}

func messagesAreSeen(_ *host, _, after *view) string {
	for _, m := range after.messages {
		if _, ok := after.seen[received{m.Peer, m.MessageID}]; !ok && m.SentAt > max(after.horizon, after.horizons[m.Peer]) {
			return fmt.Sprintf("%s could be delivered again", m.MessageID)
		}
	}
	return ""
}

func seenLeaves(_ *host, before, after *view) string {
	for key, e := range before.seen {
		if _, ok := after.seen[key]; !ok && e.Timestamp > max(after.horizon, after.horizons[e.Peer]) {
			return fmt.Sprintf("%s was forgotten", e.MessageID)
		}
	}
	return ""
}

func horizonsRise(h *host, before, after *view) string {
	if after.horizon < before.horizon {
		return fmt.Sprintf("H goes from %d to %d", before.horizon, after.horizon)
	}
	if floor := h.clock() - 2*wire.OfflineWindowSeconds; after.horizon > max(before.horizon, floor) {
		return fmt.Sprintf("H is %d s above the floor", after.horizon-floor)
	}
	for peer, was := range before.horizons {
		if max(after.horizon, after.horizons[peer]) < was {
			return fmt.Sprintf("H[%s] goes back", peer)
		}
	}
	return ""
}

// admissionChanges checks transitions in the admission table. A row starts as
// pending, or as admitted through a decision, a rule or a recovery. A pending
// row is admitted or removed. Only the owner's decision changes an admitted row
// or a block (05#blocks).
func admissionChanges(h *host, before, after *view) string {
	if h.deciding {
		return ""
	}
	for peer, was := range before.contacts {
		if is := after.contacts[peer]; was.State != "pending" && is != was && !h.gotNotice(peer, before, after) {
			return fmt.Sprintf("%s was %+v and is %+v", peer, was, is)
		}
	}
	for peer, is := range after.contacts {
		was := before.contacts[peer]
		switch {
		case is == was:
		case is.State == "pending" && is.ExpiresAt != is.Since+wire.OfflineWindowSeconds:
			return fmt.Sprintf("%s is pending for %d s", peer, is.ExpiresAt-is.Since)
		case is.State == "admitted" && (was.State == "" || was.ExpiresAt <= is.Since) && !h.shape.obliges && !h.proved(peer) && !h.requested[peer] && !after.lists(peer):
			return fmt.Sprintf("%s was a stranger and is admitted without a decision", peer)
		case is.State != "admitted" && is.State != "pending":
			return fmt.Sprintf("%s is %q", peer, is.State)
		}
	}
	return ""
}

// proved reports whether a peer has presented a permit that verifies under this
// host's log (05#admission-recovery step 2).
func (h *host) proved(peer string) bool {
	return slices.ContainsFunc(h.w.proofs[[2]string{peer, h.id.ACEID()}], func(p *admission.Permit) bool {
		good := func(log *kel.State) bool { return p.Verify(log, h.id.ACEID(), peer, p.IssuedAt) == nil }
		return good(h.id.State()) || h.was != nil && h.wasIn == h.w.step && good(h.was)
	})
}

// blockedIsDropped checks that no message, request or prekey from a blocked
// peer is accepted (05#blocks).
func blockedIsDropped(h *host, before, after *view) string {
	for peer, is := range after.contacts {
		if is.State != "blocked" {
			continue
		}
		if slices.ContainsFunc(after.requests, func(q store.Request) bool { return q.Peer == peer }) {
			return "a request of " + peer + " is held"
		}
		if after.heldKey[peer] != "" {
			return "a prekey of " + peer + " is held"
		}
		if before.contacts[peer] != is {
			continue
		}
		h.w.count("blocked")
		for key := range after.seen {
			if _, was := before.seen[key]; !was && key.from == peer {
				return key.id + " of " + peer + " was taken in"
			}
		}
	}
	return ""
}

// admittedIsPinned checks that a newly admitted peer has a pin and a held
// permit. An invited peer, or the member of a room, has not sent a permit yet (05#invitations).
func admittedIsPinned(h *host, before, after *view) string {
	for peer, is := range after.contacts {
		if is.State != "admitted" || before.contacts[peer].State == "admitted" || after.lists(peer) {
			continue
		}
		if after.pins[peer] == nil || after.held[peer].Raw == nil && !h.inviting {
			return peer
		}
	}
	return ""
}

// strangersAreNot checks that no message from a stranger is stored. A message
// that restores admission admits its sender too (05#admission-recovery).
func strangersAreNot(h *host, before, after *view) string {
	if h.deciding {
		return ""
	}
	for _, m := range after.messages {
		known := []string{"admitted", "pending"}
		if state := after.contacts[m.Peer].State; !slices.Contains(known, state) && !before.message(m.Peer, m.MessageID) && !before.isWithheld(m.Peer, m.MessageID) && !h.gotNotice(m.Peer, before, after) {
			return fmt.Sprintf("%s of %s, which is %q", m.MessageID, m.Peer, state)
		}
	}
	return ""
}

func requestsBounded(_ *host, _, after *view) string {
	if len(after.requests) > wire.MaxPendingContactRequests {
		return fmt.Sprintf("%d", len(after.requests))
	}
	return ""
}

// pinsGrow checks that every pin is a log that the peer once had. A new pin
// extends the old one, or forks it with a rot if the old one has no rot from
// that seq on (01#verifier-rules rule 6).
func pinsGrow(h *host, before, after *view) string {
	for peer, is := range after.pins {
		if is != nil && !h.w.other(peer).logs[is.LastHash()] {
			return "the pin of " + peer + " is no log of it"
		}
	}
	for peer, was := range before.pins {
		is := after.pins[peer]
		switch {
		case was == nil:
		case is == nil:
			return "the pin of " + peer + " is gone"
		case !supersedes(is.Events(), was.Events()):
			return "the pin of " + peer + " goes back"
		}
	}
	return ""
}

func supersedes(is, was []kel.Event) bool {
	for i, e := range was {
		switch {
		case i == len(is):
			return false
		case e.Hash != is[i].Hash:
			rot := func(e kel.Event) bool { return e.Type == kel.Rotation }
			return rot(is[i]) && !slices.ContainsFunc(was[i:], rot)
		}
	}
	return true
}

// permitsRenew checks that a permit that is valid under the pin is replaced
// only by a newer one.
func permitsRenew(h *host, before, after *view) string {
	for peer, was := range before.held {
		if was.Raw == nil || after.held[peer].IssuedAt >= was.IssuedAt || h.forgot[peer] || h.gotNotice(peer, before, after) {
			continue
		}
		if h.canUse(was, peer, after) {
			return fmt.Sprintf("the permit of %s of %d gave way to one of %d", peer, was.IssuedAt, after.held[peer].IssuedAt)
		}
	}
	return ""
}

// signedBy reports whether a stored permit was signed under the current
// delegation of a log.
func signedBy(p store.Permit, log *kel.State, issuer string) bool {
	v, err := wire.Parse(p.Raw, wire.MaxJSONDepth)
	if err != nil || log == nil {
		return false
	}
	permit, err := admission.DecodePermit(v)
	return err == nil && permit.Verify(log, issuer, permit.Subject, permit.IssuedAt) == nil
}

func prekeysBounded(_ *host, _, after *view) string {
	most := map[string]int{store.SlotCurrent: 1, store.SlotSuperseded: wire.MaxRetainedPrekeys, store.SlotOffered: 1, store.SlotInUse: 1}
	for peer, kept := range after.prekeys {
		count := map[string]int{}
		for _, k := range kept {
			count[k.Slot]++
			if published := k.Slot == store.SlotCurrent || k.Slot == store.SlotSuperseded; published != (peer == "") {
				return fmt.Sprintf("a key of %q is %s", peer, k.Slot)
			}
			if count[k.Slot] > most[k.Slot] {
				return fmt.Sprintf("%d %s keys of %q", count[k.Slot], k.Slot, peer)
			}
		}
	}
	return ""
}

// prekeysKept checks that prekeys are not deleted early. A published key is
// kept for OFFLINE_WINDOW_SECONDS after it is replaced. A peer prekey is kept
// as long after a packet carried it, or until the peer uses the next
// (04#peer-prekeys).
func prekeysKept(h *host, before, after *view) string {
	for peer, kept := range before.prekeys {
		slots := map[string]string{}
		superseded := 0
		for _, k := range after.prekeys[peer] {
			slots[k.ID], slots[k.Slot] = k.Slot, k.ID
			if k.Slot == store.SlotSuperseded {
				superseded++
			}
		}
		for _, k := range kept {
			ended := k.Slot != store.SlotCurrent && h.clock()-k.At >= wire.OfflineWindowSeconds
			pushed := peer == "" && superseded == wire.MaxRetainedPrekeys
			passed := k.Slot == store.SlotInUse && slots[store.SlotInUse] != ""
			if slots[k.ID] == "" && !ended && !pushed && !passed {
				return fmt.Sprintf("the %s key %.8s of %q is gone after %d s", k.Slot, k.ID, peer, h.clock()-k.At)
			}
		}
	}
	return ""
}

// prekeysEnd checks that opening a packet deletes every expired seed. Growth of
// the seen store shows that a packet was opened at some time during this step.
func prekeysEnd(h *host, before, after *view) string {
	if len(after.seen) <= len(before.seen) {
		return ""
	}
	for peer, kept := range after.prekeys {
		for _, k := range kept {
			if k.Slot != store.SlotCurrent && h.w.began+h.skew-k.At >= wire.OfflineWindowSeconds {
				return fmt.Sprintf("a %s key of %q is %d s old", k.Slot, peer, h.clock()-k.At)
			}
		}
	}
	return ""
}

// droppedForAReason checks why packets are dropped. The valid reasons are that
// a packet is late, its sender is not a contact, or a key has changed.
func droppedForAReason(h *host, before, after *view) string {
	for _, a := range after.audits[min(len(before.audits), len(after.audits)):] {
		h.w.count(string(a.Event) + " " + a.Code)
		switch fault.Code(a.Code) {
		case fault.StaleTimestamp:
			if !allInTime(h.w.packets[a.MessageID], a.At) {
				continue
			}
		case fault.NotPermitted:
			if !h.admits(a.Peer, before, after) || h.renewed(a.Peer) {
				continue
			}
			if h.w.plan.rooms && a.Event == audit.MessageRejected && !(before.listed[a.Peer] && after.listed[a.Peer]) {
				continue // one of the two is not a member
			}
		case fault.UnknownPrekey:
			continue // see checkReceipt
		case fault.InvalidAuthorization:
			// The source in a contact packet can expire while the packet is queued.
			if h.renewed(a.Peer) || h.w.now.Load()-dawn > wire.MaxDescriptorLifetime/2 {
				continue
			}
		case fault.StalePeerBinding:
			if h.renewed(a.Peer) {
				continue
			}
		case fault.InvalidSignature, fault.KELConflict:
			if from := h.w.other(a.Peer); from.recovered {
				continue // recovery replaced the delegation at that seq
			}
		case fault.InvalidBody:
			// A credential expired in transit, or the key that signed it was
			// replaced.
			if m := h.w.sent.byID[a.MessageID]; m != nil && m.kind == delegation.MessageType &&
				(h.w.other(a.Peer).rotated || h.clock()-m.at > 60-2*maxSkew) {
				continue
			}
		default:
			if (slices.Contains(ofTrade, a.Code) || slices.Contains(ofTask, a.Code)) && a.Event == audit.MessageRejected {
				continue // see tradesRejected
			}
		}
		return fmt.Sprintf("%s of %s is %s with %q", a.MessageID, a.Peer, a.Event, a.Code)
	}
	return ""
}

// admits reports whether a peer was admitted before and after a step.
func (h *host) admits(peer string, before, after *view) bool {
	return !h.deciding && !h.gotNotice(peer, before, after) && before.contacts[peer].State == "admitted" && after.contacts[peer].State == "admitted"
}

// renewed reports whether the host or the peer has ever changed keys.
func (h *host) renewed(peer string) bool { return h.rotated || h.w.other(peer).rotated }

func (w *world) anyRotated() bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return h.rotated })
}

func (w *world) anyRecovered() bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return h.recovered })
}

// seesADescriptorEnded reports whether some descriptor has expired by this
// host's clock but not yet by the relays'.
func (h *host) seesADescriptorEnded() (ended bool) {
	for _, peer := range h.w.hosts {
		peer.read(func(tx *store.Tx) error {
			own, ok, err := tx.Own(store.OwnDescriptor)
			if err != nil || !ok {
				return err
			}
			agent, err := descriptor.DecodeStored(own.Raw)
			ended = ended || err == nil && h.w.began < agent.ExpiresAt && agent.ExpiresAt <= h.clock()
			return err
		})
	}
	return ended
}

func (w *world) anyExcused() bool { return slices.ContainsFunc(w.hosts, (*host).excused) }

func (w *world) anyUnregistered() bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return len(h.unregistered) > 0 })
}

func quarantineIsLate(h *host, before, after *view) string {
	for _, q := range after.quarantine[min(len(before.quarantine), len(after.quarantine)):] {
		h.w.count("quarantined " + q.Code)
		if q.Code == string(fault.ReceiverCapacity) {
			return q.StreamID + " was given up for lack of capacity"
		}
		n := 0
		for _, r := range h.w.relays {
			n += h.fetches[entryID{r, strings.TrimPrefix(q.StreamID, r.url()+" ")}]
		}
		if n < wire.MaxFetchAttempts {
			return fmt.Sprintf("%s was given up after %d fetches", q.StreamID, n)
		}
	}
	return ""
}
