package prekey

import "github.com/ace-toolkit/ace/core/suite"

// Held is the prekey received from one peer, used for the first attempt of the
// next message to it. The zero value has no key (04#peer-prekeys).
type Held struct {
	ID        string // hex SHA-256 of PublicKey
	PublicKey []byte // 1216 bytes
	Timestamp int64  // of the packet that carried it
	Pin       string // hash of the last pinned KEL event it was authenticated under
}

// Carried describes the key that a decrypted packet offers.
type Carried struct {
	PublicKey []byte // nil when the content had none that is well formed
	Timestamp int64
	Pin       string // hash of the sender's last pinned KEL event, "" without a pin
	Contact   bool   // the packet was an ace:contact:1
}

// None reports whether no key is held.
func (h Held) None() bool { return len(h.PublicKey) == 0 }

// Record returns the key to hold after decrypting a packet from the peer, and
// whether that is the packet's key. It records the key of any packet that is
// newer than the one that carried the held key, whatever the packet's
// disposition (04#peer-prekeys).
func (h Held) Record(c Carried) (Held, bool) {
	if len(c.PublicKey) == 0 || c.Pin == "" || c.Contact {
		return h, false
	}
	if !h.None() && c.Timestamp <= h.Timestamp {
		return h, false
	}
	return Held{ID: suite.Hex256(c.PublicKey), PublicKey: c.PublicKey, Timestamp: c.Timestamp, Pin: c.Pin}, true
}

// Usable reports whether a first attempt at now may use the held key. pin is the
// hash of the peer's last pinned KEL event (04#peer-prekeys).
func (h Held) Usable(now int64, pin string) bool {
	return !h.None() && h.Pin == pin && !ended(h.Timestamp, now)
}

// Drop discards the held key if it has the given ID. Call it after a
// rejected:unknown_prekey receipt or a failed encapsulation. To drop a blocked
// peer's key, store the zero value.
func (h Held) Drop(id string) (Held, bool) {
	if h.None() || h.ID != id {
		return h, false
	}
	return Held{}, true
}
