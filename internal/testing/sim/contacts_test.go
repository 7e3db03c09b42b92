package sim

import (
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// invitation is an invitation in transit outside the protocol.
type invitation struct {
	text      []byte
	from, to  *host
	expiresAt int64
	log       string // hash of the inviter's last event
	madeAt    int64
}

// renewKeys changes the identity's keys and publishes the result.
func (h *host) renewKeys(what string, change func() error) {
	if err := change(); err != nil {
		h.expect(what, err, fault.InvalidArgument) // the key log is full
		return
	}
	h.takeUp()
	h.expect("publish", h.publish(false))
}

// invite admits a peer and creates an invitation for it.
func (h *host) invite(peer *host) {
	h.deciding, h.inviting = true, true
	lifetime := int64(h.w.some(0, 600, day, 20*day))
	made, err := h.endpoint.Invite(h.w.ctx, peer.id.ACEID(), core.InviteOptions{Lifetime: lifetime})
	if err != nil {
		h.expect("invite", err, fault.UnknownPeer)
		return
	}
	decoded, err := admission.DecodeInvitation(made.Text)
	h.w.must(err)
	h.issued[peer.id.ACEID()] = append(h.issued[peer.id.ACEID()], decoded.Permit.Raw())
	h.w.invitations = append(h.w.invitations, invitation{
		text: made.Text, from: h, to: peer, expiresAt: made.ExpiresAt, log: h.id.State().LastHash(), madeAt: h.clock(),
	})
}

// importInvitation imports an invitation, which may be already imported,
// expired or meant for someone else. Only the invited peer can verify it
// (05#invitations step 2).
func (h *host) importInvitation() {
	i := slices.IndexFunc(h.w.invitations, func(i invitation) bool { return i.from != h && h.w.chance(0.6) })
	if i >= 0 {
		h.takeInvitation(h.w.invitations[i])
	}
}

// handInvitation invites a peer, which imports the invitation at once.
func (h *host) handInvitation(peer *host) {
	n := len(h.w.invitations)
	h.invite(peer)
	if len(h.w.invitations) > n {
		h.settleStep()
		peer.takeInvitation(h.w.invitations[n])
		peer.settleStep()
	}
}

// takeInvitation imports one invitation and checks the result.
func (h *host) takeInvitation(taken invitation) {
	_, err := h.endpoint.ImportInvitation(h.w.ctx, taken.text)
	switch {
	case err == nil && taken.to != h:
		h.w.violate("an invitation is for one peer", "05#invitations step 2", "%s imports one for %s", h.name, taken.to.name)
	case err == nil && h.clock() >= taken.expiresAt:
		h.w.violate("an invitation ends", "05#invitations step 2", "%s imports one that ended at %d", h.name, taken.expiresAt)
	case err == nil:
		h.w.count("imported")
		return
	}
	codes := []fault.Code{}
	superseded := taken.from.id.State().LastHash() != taken.log
	if taken.to != h || h.clock() >= taken.expiresAt || h.w.now.Load()-taken.madeAt > 3*day || superseded {
		codes = append(codes, fault.InvalidAuthorization) // or its descriptor has expired
	}
	if superseded {
		codes = append(codes, fault.StalePeerBinding, fault.KELConflict)
	}
	h.expect("import", err, codes...)
}

// forget removes a contact. Only the pin, the issued permit and the received
// messages remain (01#pinning).
func (h *host) forget(peer *host) {
	h.deciding = true
	id := peer.id.ACEID()
	h.forgot[id] = true
	_, err := h.endpoint.Forget(h.w.ctx, id)
	if err != nil {
		h.expect("forget", err, fault.InvalidArgument, fault.NotPermitted)
		return
	}
	h.read(func(tx *store.Tx) error {
		_, listed, err := tx.Contact(id, h.clock())
		if err != nil {
			return err
		}
		_, held, err := tx.Permit(id, store.PermitHeld)
		if err != nil {
			return err
		}
		_, key, err := tx.HeldPrekey(id)
		if listed || held || key {
			h.w.violate("a forgotten peer is a stranger", "05#receiver-admission", "%s: row %t, permit held %t, prekey %t", h.name, listed, held, key)
		}
		return err
	})
}

// newPrekeys publishes n prekeys in a row, which can delete the oldest early.
func (h *host) newPrekeys(n int) {
	h.exhausted = h.exhausted || n > wire.MaxRetainedPrekeys
	for range n {
		_, err := h.endpoint.Publish(h.w.ctx, core.PublishOptions{Force: true, Prekey: true})
		h.expect("publish", err)
		if err != nil {
			return
		}
		h.w.now.Add(1)
	}
	if n > wire.MaxRetainedPrekeys {
		h.w.count("prekeys exhausted")
	}
}

// unpublish unregisters the host, which deletes its queue at the relay.
func (h *host) unpublish() {
	_, err := h.endpoint.Unregister(h.w.ctx)
	h.expect("unpublish", err)
}

// handle marks the n oldest messages as handled, which frees inbox capacity.
func (h *host) handle(n int) error {
	waiting, err := h.endpoint.Inbox(h.w.ctx, core.InboxFilter{Unhandled: true})
	for _, m := range waiting[:min(n, len(waiting))] {
		h.handlers.acked[received{m.From, m.MessageID}] = true
		if err := h.endpoint.MarkHandled(h.w.ctx, m.From, m.MessageID); err != nil {
			return err
		}
	}
	return err
}

// keep simulates a few hours in which every host runs upkeep on time.
func (w *world) keep() {
	for range 1 + w.rand.IntN(5) {
		w.now.Add(3600)
		for _, h := range w.hosts {
			h.upkeep()
			h.expect("pull", h.pull(0))
			h.settleStep()
		}
	}
}
