package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// revoke ends the contact with a peer, and checks that nothing of it remains.
func (h *host) revoke(peer *host) {
	id := peer.id.ACEID()
	h.deciding, h.forgot[id] = true, true
	r, err := h.endpoint.Revoke(h.w.ctx, id)
	if err != nil || h.disk.dead.Load() {
		h.expect("revoke", err, fault.InvalidArgument) // there has been no contact
		return
	}
	h.expect("notice", r.NoticeErr, ofSend...)
	h.w.count("revoked")
	v, current := h.load(), h.stateOf(id)
	isStranger := func(p *peerState) string {
		return unless((p.contact == "" || p.contact == "blocked") && p.permit == nil && p.issued.Raw == nil && p.prekey.PublicKey == nil, "%s is %q", peer.name, p.contact)
	}
	if isStranger(current) == "" {
		h.revoked[id] = true
	}
	if what := h.judge(id, current, isStranger); what != "" {
		h.w.violate("a revoked peer is a stranger", "05#receiver-admission", "%s: %s", h.name, what)
	}
	what := h.judge(id, current, func(p *peerState) string {
		for _, pending := range p.pending {
			if e := v.entry(pending); e != nil && !isOver(*e, h.clock()) {
				return pending
			}
		}
		return ""
	})
	if what != "" {
		h.w.violate("revoking abandons the messages", "06#outbox-sender", "%s: %s", h.name, what)
	}
}

// revokedStaysOut checks that only the owner readmits a revoked peer. Neither an old
// permit nor an accept rule does.
func revokedStaysOut(h *host, _, after *view) string {
	for peer := range h.revoked {
		state := after.contacts[peer].State
		if state != "admitted" && state != "pending" {
			continue
		}
		if delete(h.revoked, peer); !h.deciding && !h.requested[peer] {
			return fmt.Sprintf("%s is %s", peer, state)
		}
	}
	return ""
}

// noteNotice records a revocation notice, which bypasses the outbox.
func (s *sending) noteNotice(body string) {
	w := s.h.w
	m := w.sent.add(strings.Clone(s.packet.MessageID), s.h, strings.Clone(s.packet.To))
	m.body, m.gone, m.notice = body, true, true
	w.count("revocation notice")
}

// gotNotice reports whether the host accepted a peer's revocation notice in this step.
func (h *host) gotNotice(peer string, before, after *view) bool {
	for key := range after.seen {
		_, was := before.seen[key]
		if m := h.w.sent.byID[key.id]; !was && key.from == peer && m != nil && m.notice {
			return true
		}
	}
	return false
}

// isRevoked reports whether a revocation by either side has abandoned a message.
func isRevoked(e store.OutboxEntry) bool {
	return e.Reason == delivery.ReasonRevoked || e.Reason == delivery.ReasonRevokedByPeer
}

// noticeSent reports whether the host or a peer has sent the other a revocation notice,
// which may end the contact whenever it arrives.
func (h *host) noticeSent(peer *host) bool {
	return slices.ContainsFunc(h.w.sent.list, func(m *sentMessage) bool {
		return m.notice && (m.from == h && m.to == peer.id.ACEID() || m.from == peer && m.to == h.id.ACEID())
	})
}
