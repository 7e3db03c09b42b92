package store

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
)

// Move records changes of the identity's relays. The zero value means none.
type Move struct {
	// Leaving is the relay that peers know, from when a descriptor for another relay
	// is signed until a home relay accepts a descriptor.
	Leaving string `json:"leaving,omitempty"`
	// Also lists the other relays that peers know during that time.
	Also []string `json:"also,omitempty"`
	// Disclosed is a temporary relay that some peers may have learned since then.
	Disclosed string `json:"disclosed,omitempty"`
	// Kept describes the descriptor that the identity's own relays still serve, while the
	// stored one is for a temporary relay.
	Kept *KeptDescriptor `json:"kept,omitempty"`
	// At is when the relays last changed.
	At int64 `json:"at,omitempty"`
	// Overlap means that the change kept a relay that peers knew.
	Overlap bool `json:"overlap,omitempty"`
	// Former lists the relays at which packets may still wait, oldest first.
	Former []FormerRelay `json:"former,omitempty"`
}

// KeptDescriptor describes a descriptor that relays serve and the store has replaced.
type KeptDescriptor struct {
	Relays    []string `json:"relays"` // that have confirmed it
	KELEnd    string   `json:"kel_end"`
	ExpiresAt int64    `json:"expires_at"`
}

// FormerRelay is a relay that the identity has left.
type FormerRelay struct {
	URL      string `json:"url"`
	Until    int64  `json:"until"`               // when to stop fetching from it
	FailedAt int64  `json:"failed_at,omitempty"` // when the last fetch failed, or 0
	Card     int64  `json:"card,omitempty"`      // issuedAt of the card record that it was given
}

// Move returns the record of home relay changes.
func (tx *Tx) Move() (m Move, err error) {
	text, err := tx.note("move")
	if err != nil || text == "" {
		return m, err
	}
	err = json.Unmarshal([]byte(text), &m)
	return m, fault.Wrapf(fault.StorageFailed, err, "record of former relays")
}

// SetMove replaces the record of home relay changes.
func (tx *Tx) SetMove(m Move) error {
	text, err := json.Marshal(m)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return tx.setNote("move", string(text))
}

// SetDescriptorDue marks every admitted or pending peer as due the current descriptor,
// until the given time. It is the mark of [Tx.SetPrekeyLost], and is cleared in the same
// way. A pending peer becomes due once it is admitted.
func (tx *Tx) SetDescriptorDue(until int64) error {
	return tx.run("UPDATE contact SET prekey_lost_until = ? WHERE state IN ('admitted', 'pending')", until)
}

// CountAdmitted counts the admitted peers.
func (tx *Tx) CountAdmitted() (n int, err error) {
	_, err = tx.get("SELECT count(*) FROM contact WHERE state = 'admitted'", nil, &n)
	return n, err
}

// CountDescriptorsDue counts the admitted peers that are due the current descriptor.
func (tx *Tx) CountDescriptorsDue(now int64) (n int, err error) {
	_, err = tx.get("SELECT count(*) FROM contact WHERE state = 'admitted' AND prekey_lost_until <> 0 AND prekey_lost_until > ?", []any{now}, &n)
	return n, err
}

// CountDescriptorsDueAway counts those of [Tx.CountDescriptorsDue] whose contact has lapsed, or whom
// a request has found away since a time.
func (tx *Tx) CountDescriptorsDueAway(now, since int64) (n int, err error) {
	_, err = tx.get(`SELECT count(*) FROM contact WHERE state = 'admitted' AND prekey_lost_until <> 0 AND prekey_lost_until > ?
		AND (EXISTS (SELECT 1 FROM repeated_request AS r WHERE r.peer = contact.peer AND r.failed_at >= ?)
			OR EXISTS (SELECT 1 FROM permit AS p WHERE p.peer = contact.peer AND p.direction = 'held' AND +p.reconnect_until <> 0))`, []any{now, since}, &n)
	return n, err
}
