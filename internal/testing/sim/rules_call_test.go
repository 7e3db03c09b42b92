package sim

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// checkCall checks an outgoing request's contents, and the state that the host
// must have made durable before sending it.
func (w *world) checkCall(c *call) {
	if id, ok := strings.CutPrefix(c.url.Path, "/v1/descriptor/"); ok {
		c.from.read(func(tx *store.Tx) error { return c.from.noteLookup(tx, id) })
	}
	switch c.url.Path {
	case "/v1/descriptor":
		c.from.read(func(tx *store.Tx) error { return c.from.noteKeys(tx, "") })
	case "/v1/inbox/ack":
		c.from.checkAck(c.to, c.url.Query().Get("through"))
	case relayapi.BatchPath:
		c.from.checkBatch(c)
	case "/v1/send":
		c.from.checkSend(c)
	}
}

// noteLookup records the retries that a lookup of peer serves: those that are claimed, before
// or after a race. The retries that share a request also share their lookup.
func (h *host) noteLookup(tx *store.Tx, peer string) error {
	attempted, err := tx.OutboxAttempted(peer)
	for _, id := range attempted {
		e, _, err := tx.Outbox(id)
		if err != nil {
			return err
		}
		h.asked[id] = e.ClaimedUntil > h.clock()
	}
	for _, p := range h.beforeRaces[peer] {
		for _, id := range p.claimed {
			h.asked[id] = h.asked[id] || p.at == h.w.now.Load()
		}
	}
	return err
}

// noteKeys records the prekeys stored for peer, or the published ones for "".
// It runs when a request may offer a prekey, because the key may be deleted by
// the end of the step.
func (h *host) noteKeys(tx *store.Tx, peer string) error {
	kept, err := tx.Prekeys(peer)
	for _, k := range kept {
		h.keys[k.ID] = true
		k.Seed.Destroy()
	}
	return err
}

// checkAck checks that every acknowledged entry was fetched and is settled in
// the store (06#receive-pipeline, Acknowledgement).
func (h *host) checkAck(at *relay, through string) {
	if h.fetches[entryID{at, through}] == 0 {
		h.w.violate("what is acknowledged was fetched", "06#receive-pipeline", "%s: %s", h.name, through)
	}
	h.read(func(tx *store.Tx) error {
		settled, err := settledIn(tx)
		if err != nil {
			return err
		}
		times := h.timesShown()
		for entry, raw := range h.shown {
			if entry.at != at || wire.CompareStreamIDs(entry.id, through) > 0 {
				continue
			}
			id := entry.id
			settled[id] = settled[id] || settled[at.url()+" "+id]
			p, err := packet.DecodeValue(raw)
			if err != nil {
				return err
			}
			seen, err := tx.HasSeen(p.From, p.MessageID)
			if err != nil {
				return err
			}
			late := p.CheckWindow(h.clock()) != nil // dropped before the duplicate check
			if m := h.w.sent.byID[p.MessageID]; m != nil && !m.notice && m.from.id.ACEID() == p.From && seen && !late && !settled[id] && times[m.id] == 1 {
				row, _, err := tx.Contact(p.From, h.clock())
				if err != nil {
					return err
				}
				if row.State == "admitted" { // another process may have decided about it just now
					h.checkReceipted(m)
				}
			}
			_, announced, err := tx.ReceivedFile(p.From, p.MessageID) // its message waits for the content
			if err != nil {
				return err
			}
			if !seen && !announced && !settled[id] && !settled[p.From+p.MessageID] {
				h.w.violate("what is acknowledged is settled", "06#receive-pipeline", "%s: %s, the packet %s of %s, is not", h.name, id, p.MessageID, p.From)
			}
		}
		return nil
	})
}

// timesShown counts the fetched, unacknowledged entries by message ID.
func (h *host) timesShown() map[string]int {
	times := map[string]int{}
	for _, raw := range h.shown {
		if p, err := packet.DecodeValue(raw); err == nil {
			times[p.MessageID]++
		}
	}
	return times
}

// checkReceipted checks that an accepted or duplicate message is acknowledged
// only after its receipt was sent (06#receive-pipeline step 11). A receipt with
// no route is exempt.
func (h *host) checkReceipted(m *sentMessage) {
	w := h.w
	sent, tried := h.receipted[m.id]
	switch {
	case h.excused() || m.from.excused() || m.from.exhausted || h.view.contacts[m.from.id.ACEID()].State != "admitted" || h.renewed(m.from.id.ACEID()) || len(m.from.unregistered) > 0:
	case !tried && h.routeless[m.id]:
	case !tried:
		w.violate("a message that was taken in is receipted", "06#receipts", "%s acknowledges %s, and no receipt has left", h.name, m.id)
	case !sent:
		w.violate("a receipt that failed transiently is sent again", "06#receive-pipeline step 11", "%s acknowledges %s", h.name, m.id)
	}
}

// settledIn returns the packets that a store dropped, rejected or quarantined,
// keyed by sender and message ID or by stream ID.
func settledIn(tx *store.Tx) (map[string]bool, error) {
	settled := map[string]bool{}
	audits, err := tx.Audits(refused)
	if err != nil {
		return nil, err
	}
	for _, a := range audits {
		settled[a.Peer+a.MessageID] = true
	}
	given, err := tx.Quarantine()
	for _, q := range given {
		settled[q.StreamID] = true
	}
	return settled, err
}

// sending is an outgoing packet and the related state of the sender's store.
type sending struct {
	h       *host
	packet  *packet.Packet
	permit  *admission.Permit // nil if there is none
	entry   store.OutboxEntry // zero for receipts and contact packets
	ofFile  bool              // a round of the file sender posts the packet
	before  []*call           // the earlier entries of its batch
	ahead   string            // ID of an earlier message that must be attempted first, or ""
	current *peerState        // of the recipient
	issues  []byte            // the permit that the content carries, nil for none
	answers string            // for a receipt, the ID of the message it answers
}

func (h *host) checkSend(c *call) {
	digest := sha256.Sum256(c.body)
	if p := h.posted[digest]; p != nil {
		c.peer, c.issues, c.answers, c.message, c.attempt, c.again = p.first.peer, p.first.issues, p.first.answers, p.first.message, p.first.attempt, true
		c.ofFile = p.first.ofFile
		p.record(c)
		return
	}
	p := &post{first: c}
	p.record(c)
	h.posted[digest] = p
	s, err := h.readSend(c)
	if err != nil {
		h.w.violate("a send can be read", "07#send", "%s: %v", h.name, err)
		return
	}
	c.peer = s.packet.To
	c.ofFile = s.ofFile
	defer func() { c.issues, c.answers = s.issues, s.answers }()
	id := strings.Clone(s.packet.MessageID) // clone, here and below, so as not to retain the request
	h.w.packets[id] = append(h.w.packets[id], passage{at: s.packet.Timestamp, prekey: strings.Clone(s.packet.Prekey)})
	s.checkSignature()
	s.checkPermit()
	if s.entry.MessageID != "" {
		c.message, c.attempt = s.entry.MessageID, s.entry.Attempts+1
		delete(h.retryAfter, nthAttempt{c.message, c.attempt}) // left by an attempt that was not recorded
		for state := range h.states(c.peer, s.current) {
			if state.agent != nil {
				p.listed, h.posts[nthAttempt{c.message, c.attempt}] = append(p.listed, state.agent.Relays), p
			}
		}
		s.checkAttempt()
		s.checkPrekey()
		s.checkRetry()
		return
	}
	s.checkCore()
}

func (h *host) readSend(c *call) (*sending, error) {
	v, err := relayapi.ParseBody(c.body)
	if err != nil {
		return nil, err
	}
	parsed, err := relayapi.ParseSend(v)
	if err != nil {
		return nil, err
	}
	s := &sending{h: h, before: c.before}
	if s.packet, err = packet.DecodeValue(parsed.Packet); err != nil {
		return nil, err
	}
	if parsed.HasPermit {
		if s.permit, err = admission.DecodePermit(parsed.Permit); err != nil {
			return nil, err
		}
	}
	if h.read(s.load); s.current == nil {
		return nil, errors.New("the store cannot be read")
	}
	return s, nil
}

// ofNewerLog reports whether the permit verifies under the peer's current log.
// A reply that declines a contact request uses that request's permit, and the
// pin is not updated from the request's source (05#flow step 3).
func (s *sending) ofNewerLog() bool {
	for _, peer := range s.h.w.hosts {
		if peer.id.ACEID() == s.packet.To {
			return s.permit.Verify(peer.id.State(), s.packet.To, s.h.id.ACEID(), s.h.clock()) == nil
		}
	}
	return false
}

func (s *sending) load(tx *store.Tx) error {
	to := s.packet.To
	err := s.h.noteKeys(tx, to)
	if err != nil {
		return err
	}
	if s.entry, _, err = tx.Outbox(s.packet.MessageID); err != nil {
		return err
	}
	if _, s.ofFile, err = tx.Flight(to, s.packet.MessageID); err != nil {
		return err
	}
	unattempted, err := tx.OutboxUnattempted(to, -1)
	if err != nil {
		return err
	}
	for _, d := range unattempted {
		if d.MessageID == s.entry.MessageID {
			break
		}
		// An earlier message of the same group is posted and claimed, but not yet recorded.
		// It may still be in flight to another relay only if this batch carries it too.
		carried := slices.ContainsFunc(s.before, func(c *call) bool { return c.message == d.MessageID })
		if len(s.h.w.packets[d.MessageID]) == 0 || s.h.posting[d.MessageID] && !carried || d.ClaimedUntil != s.entry.ClaimedUntil {
			s.ahead = d.MessageID
		}
	}
	if s.current, err = s.h.loadPeerState(tx, to); err != nil {
		return err
	}
	return s.current.decode(s.h)
}

func (s *sending) violate(rule, cite, format string, args ...any) {
	s.h.w.violate(rule, cite, s.h.name+" sends "+s.packet.MessageID+": "+format, args...)
}

// checkSignature checks that a packet is signed at the signer's t with its
// current key (01#operational-signatures).
func (s *sending) checkSignature() {
	now := s.h.clock()
	if err := s.packet.VerifySignature(s.h.id.State(), now); err != nil {
		s.violate("a packet verifies", "01#operational-signatures", "%v", err)
	}
	if s.packet.Timestamp != s.h.id.SigningTime(now) {
		s.violate("a packet is signed at t", "06#outbox-sender step 2", "at %d, and it is %d", s.packet.Timestamp, now)
	}
}

// checkPermit checks that no packet presents a superseded permit (04#caching). An
// application message presents its recipient's newest permit, and is never sent as a
// stranger (06#outbox-sender step 3).
func (s *sending) checkPermit() {
	isMessage := s.entry.MessageID != ""
	if s.permit == nil {
		if isMessage {
			s.violate("no attempt is a stranger's", "06#outbox-sender step 3", "no permit")
		}
		return
	}
	s.require("a superseded permit is not presented", "04#caching", func(p *peerState) string {
		valid := p.pin == nil || s.permit.Verify(p.pin, s.packet.To, s.h.id.ACEID(), s.h.clock()) == nil
		return unless(valid || s.ofNewerLog(), "that of %d", s.permit.IssuedAt)
	})
	if isMessage {
		s.require("the newest permit is presented", "06#outbox-sender step 3", func(p *peerState) string {
			return unless(string(s.permit.Raw()) == string(p.permit), "that of %d", s.permit.IssuedAt)
		})
	}
}

// checkAttempt checks that the message is pending, unexpired, due and claimed
// by the process that attempts it (06#outbox-sender).
func (s *sending) checkAttempt() {
	now := s.h.clock()
	e := s.entry
	s.require("nothing goes to a blocked peer", "05#blocks", func(p *peerState) string {
		return unless(p.contact != "blocked", "attempt %d", e.Attempts+1)
	})
	switch {
	case e.State != store.Pending:
		s.require("a message with an end is not sent", "06#outbox-sender", func(p *peerState) string {
			return unless(slices.Contains(p.pending, e.MessageID), "it is %s", e.State)
		})
	case isOver(e, now):
		s.violate("an expired message is not sent", "06#outbox-sender", "first attempt at %d", e.FirstAttemptAt)
	case e.Attempts > 0 && now < e.NextAttemptAt: // not for first attempts: the clock may have been set back
		s.violate("a retry waits for its time", "06#outbox-sender", "%d s early", e.NextAttemptAt-now)
	case e.Attempts == 0 && s.ahead != "":
		s.violate("first attempts are made in order", "06#outbox-sender", "%s was queued before", s.ahead)
	case s.h.posting[e.MessageID]:
		s.violate("one attempt at a time", "06#outbox-sender", "another one is under way")
	case e.ClaimedUntil <= now:
		s.violate("an attempt is claimed", "06#outbox-sender", "until %d", e.ClaimedUntil)
	}
}

// checkPrekey checks that a first attempt uses the held peer prekey if that is
// usable and younger than a day, and that all others use the published prekey (06#outbox-sender step
// 2).
func (s *sending) checkPrekey() {
	s.require("a packet goes to a descriptor", "06#outbox-sender step 1", func(p *peerState) string {
		return unless(p.agent != nil, "none is held")
	})
	// On a slow line, the clock has advanced since the packet was sealed.
	sealedAt := min(s.h.clock(), s.packet.Timestamp)
	s.require("an attempt goes to the right prekey", "06#outbox-sender step 2", func(p *peerState) string {
		if p.agent == nil || p.pin == nil {
			return "no descriptor is held"
		}
		want := p.agent.PrekeyID
		usable := p.prekey.PublicKey != nil && p.prekey.Pin == p.pin.LastHash() && sealedAt-p.prekey.Timestamp < 86400
		if s.entry.Attempts == 0 && usable {
			want = suite.Hex256(p.prekey.PublicKey)
			s.h.w.count("sent to a peer prekey")
		}
		return unless(s.packet.Prekey == want, "attempt %d to %.8s, not %.8s", s.entry.Attempts+1, s.packet.Prekey, want)
	})
	s.require("no packet goes to a stale descriptor", "06#outbox-sender step 1", func(p *peerState) string {
		if p.agent == nil {
			return "none is held"
		}
		return unless(p.agent.Usable(s.h.clock(), p.pin), "it ends at %d", p.agent.ExpiresAt)
	})
}

// checkRetry checks that a retry follows a lookup and, for an admitted
// recipient, carries the recovery data (06#outbox-sender steps 1 and 2,
// 05#admission-recovery step 1). The test decrypts the packet with the
// recipient's published prekey.
func (s *sending) checkRetry() {
	asked := s.h.asked[s.entry.MessageID]
	delete(s.h.asked, s.entry.MessageID)
	if s.entry.Attempts == 0 {
		return
	}
	if !asked {
		s.violate("a retry looks the recipient up", "06#outbox-sender step 1", "attempt %d", s.entry.Attempts+1)
	}
	content := s.open()
	if content == nil {
		return
	}
	a := content.Admission
	s.require("a retry to an admitted peer carries its admission", "06#outbox-sender step 2", func(p *peerState) string {
		return unless((a != nil) == (p.contact == "admitted" && p.source), "it is %q", p.contact)
	})
	if a == nil {
		return
	}
	s.h.w.proofs[[2]string{s.packet.From, s.packet.To}] = append(s.h.w.proofs[[2]string{s.packet.From, s.packet.To}], s.permit)
	if !a.Proof.Equal(s.permit.Value()) {
		s.violate("the proof is the permit presented", "05#admission-recovery step 1", "it is not")
	}
}

// checkCore checks a receipt or contact packet. These are always encrypted to
// the recipient's published prekey, so the test can decrypt them.
func (s *sending) checkCore() {
	content := s.open()
	if content == nil {
		return // the recipient has lost the key
	}
	switch content.Type {
	case profile.ReceiptType:
		receipt, err := delivery.DecodeReceipt(content.Body)
		if err != nil {
			s.violate("a receipt is valid", "06#receipts", "%v", err)
			return
		}
		s.h.checkReceipt(s, receipt)
	case profile.ContactType: // open has recorded its permit
	case revoke.ID:
		s.noteNotice(string(content.Body.Canonical()))
	default:
		if !isFilePacket(content.Type) {
			s.violate("a message is in the outbox before it leaves", "06#outbox-sender", "it is not")
		}
	}
}

// open decrypts the packet with a prekey that its recipient has published, and records the
// permit in it. It returns nil if the recipient no longer has that prekey.
func (s *sending) open() *packet.Content {
	to := s.h.w.other(s.packet.To)
	if to == nil {
		return nil
	}
	held := false
	to.read(func(tx *store.Tx) error {
		keys, err := tx.Prekeys("")
		held = slices.ContainsFunc(keys, func(k store.Prekey) bool { return k.ID == s.packet.Prekey })
		to.keepPublished(keys)
		return err
	})
	seed := to.published[s.packet.Prekey]
	if seed == nil {
		return nil // the part of a file, which uses a peer prekey and has no permit
	}
	plaintext, err := s.packet.Open(suite.NewDecapsulationKey(seed))
	s.h.w.must(err)
	content, err := packet.ParseContent(plaintext)
	s.h.w.must(err)
	if s.issues = permitIn(content); !held {
		return nil
	}
	return content
}

// keepPublished takes over the seeds of published prekeys, so that the simulation can still
// open a packet after the host has deleted or lost its prekey.
func (h *host) keepPublished(keys []store.Prekey) {
	for _, k := range keys {
		h.published[k.ID] = k.Seed
	}
}

// checkReceipt checks that a delivered message is stored before its receipt is
// sent (06#receive-pipeline steps 10 and 11), that a prekey reported as unknown
// really is, and that an expiring permit is renewed.
func (h *host) checkReceipt(s *sending, r *delivery.ReceiptBody) {
	h.w.count("receipt " + r.Outcome + " " + r.Code)
	s.answers = strings.Clone(r.MessageID)
	if has := h.view.message(s.packet.To, r.MessageID); has && r.Outcome == delivery.OutcomeRejected && r.Code != string(fault.UnknownPrekey) {
		s.violate("what was taken in is not rejected", "06#receive-pipeline step 9", "%s is, with %s", r.MessageID, r.Code)
	}
	h.w.receipts = append(h.w.receipts, sentReceipt{
		from: h.id.ACEID(), to: h.w.other(s.packet.To), outcome: r.Outcome, prekey: strings.Clone(r.Prekey),
		packet: strings.Clone(s.packet.MessageID), answers: strings.Clone(r.MessageID), // do not retain the request
	})
	h.read(func(tx *store.Tx) error {
		seen, err := tx.HasSeen(s.packet.To, r.MessageID)
		if err != nil {
			return err
		}
		if r.Outcome == delivery.OutcomeDelivered && !seen {
			s.violate("a receipt follows the commit", "06#receive-pipeline step 11", "%s is not stored", r.MessageID)
		}
		return s.checkUnknown(tx, r.Prekey)
	})
	s.checkRenewal(r)
}

// checkRenewal checks that a receipt renews the recipient's newest permit if
// that is void or expires soon (05#delivery-permits, Renewal).
func (s *sending) checkRenewal(r *delivery.ReceiptBody) {
	renewed := r.Permit.Kind() == wire.Object
	s.require("a receipt renews a permit in time", "05#delivery-permits", func(p *peerState) string {
		if p.issued.Raw == nil {
			return ""
		}
		void := !signedBy(p.issued, s.h.id.State(), s.h.id.ACEID())
		ends := p.issued.ExpiresAt-s.h.clock() < wire.PermitRenewalSeconds
		return unless(renewed == (void || ends), "void %t, ends soon %t, renewed %t", void, ends, renewed)
	})
}

// checkUnknown checks that a prekey reported as unknown was once held and is
// now gone. Unless the host lost state, a key that it never held must have been
// offered before its seed was saved.
func (s *sending) checkUnknown(tx *store.Tx, id string) error {
	if id == "" {
		return nil
	}
	if !s.h.keys[id] && !s.h.excused() {
		s.violate("a prekey is stored before it is offered", "04#peer-prekeys", "%.8s never was", id)
	}
	for _, of := range []string{"", s.packet.To} {
		keys, err := tx.Prekeys(of)
		if err != nil {
			return err
		}
		for _, k := range keys {
			k.Seed.Destroy()
			if k.ID == id && (k.Slot == store.SlotCurrent || s.h.clock()-k.At < wire.OfflineWindowSeconds) {
				s.violate("an unknown prekey is unknown", "06#receive-pipeline step 6", "%.8s is %s", id, k.Slot)
			}
		}
	}
	return nil
}
