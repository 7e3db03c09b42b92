package room

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// A legacy peer has only the first profile. Package roster translates its rosters and leaves.

// keep tells a legacy peer that the sender has chosen the contact. That peer ends the contact
// with its last room unless both have.
type keep struct {
	Asks bool `json:"asks"` // the sender wants a keep in return
}

// lists reports whether a peer's cached descriptor lists a profile.
func (tx txn) lists(peer string, m *profile.Manifest) (bool, error) {
	raw, err := tx.Store.Descriptor(peer)
	if err != nil || raw == nil {
		return false, err
	}
	agent, err := descriptor.DecodeStored(raw)
	return err == nil && slices.Contains(agent.Profiles, descriptor.Profile{ID: m.ID, Digest: m.Digest}), err
}

// canSync reports whether a peer is known to have the second profile.
func (tx txn) canSync(room, peer string) (bool, error) {
	if stated, err := tx.Exists("SELECT 1 FROM room_member WHERE room = ? AND peer = ? AND stated <> ''", room, peer); err != nil || stated {
		return stated, err
	}
	return tx.lists(peer, syncManifest())
}

func (tx txn) onRoster(from string, body roster.LegacyRoster) error {
	before, err := tx.load(body.Room)
	if err != nil {
		return err
	}
	c, err := tx.consent(&before, from, body.Owner, body.Links)
	canSync, err2 := tx.canSync(body.Room, from)
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	after, err := roster.Apply(before, roster.GotLegacyRoster{LegacyRoster: body, From: from, Consent: c.Consent, Legacy: !canSync}, roster.Time(tx.Now))
	if err != nil {
		return err
	}
	return tx.saveReceived(&before, &after, from, c)
}

// onLeave declines an invitation, or takes a member's own word that it has left.
func (tx txn) onLeave(from string, body roster.LegacyLeave) error {
	if err := tx.dropInvitation(body.Room, from, true); err != nil {
		return err
	}
	return tx.apply(body.Room, roster.GotLegacyLeave{LegacyLeave: body, From: from})
}

// confirmByLegacy applies a sign of life of a legacy peer, if it is enough for [roster.LegacyConfirmed].
func (tx txn) confirmByLegacy(s *roster.State, peer string) error {
	if !s.Unconfirmed {
		return nil
	}
	for _, m := range s.Members.Present() {
		if canSync, err := tx.canSync(s.Room, m.ACEID); err != nil || canSync && m.ACEID != tx.self && peer != s.Owner {
			return err
		}
	}
	return tx.record(s, roster.LegacyConfirmed{})
}

// legacyMessage returns the message of the first profile for a notice. body is nil if there is none.
func (tx txn) legacyMessage(s *roster.State, peer string, kind roster.NoticeKind) (messageType string, body any, err error) {
	switch kind {
	case roster.NoticeDeparture:
		if leave, ok := s.ComposeLegacyLeave(); ok {
			return leaveType, leave, nil
		}
	case roster.NoticeState:
		r, ok := s.ComposeLegacyRoster(peer)
		if ok && s.Members.Has(peer) {
			r.Links, err = tx.usedLinks(s.Room, peer)
		}
		if ok {
			return rosterType, r, err
		}
		if s.Status == roster.Joined && s.Members.Has(peer) {
			return reportType, report{Room: s.Room, Number: int64(s.Number)}, nil
		}
	}
	return "", nil, nil
}

// announceChoice tells a legacy member that the user has chosen the contact.
func (tx txn) announceChoice(peer string) error {
	if canSync, err := tx.lists(peer, syncManifest()); err != nil || canSync {
		return err
	}
	_, err := tx.queue().Send(peer, keepType, keep{Asks: true})
	return err
}

// onKeep answers a legacy peer if the contact outlasts the rooms on this side too.
func (tx txn) onKeep(from string, body keep) error {
	switch ends, err := tx.Exists("SELECT 1 FROM room_contact WHERE peer = ? AND NOT chosen", from); {
	case err != nil:
		return err
	case ends && !body.Asks:
		return fault.New(fault.NotPermitted, "the recipient has not chosen the contact")
	case !ends && body.Asks:
		_, err := tx.queue().Send(from, keepType, keep{})
		return err
	}
	return nil
}

// isLegacy reports whether a peer is known to lack the second profile.
func (tx txn) isLegacy(room, peer string) (bool, error) {
	raw, err := tx.Store.Descriptor(peer)
	if err != nil || raw == nil {
		return false, err
	}
	canSync, err := tx.canSync(room, peer)
	return !canSync, err
}
