package prekey

// Offer is a peer prekey that packets to its peer have carried.
type Offer struct {
	Key
	Carried int64 // greatest timestamp of a packet that carried it as the offered key
}

// Issuer holds the keys offered to one peer: the offered key and the in-use key,
// each of which may be nil (04#peer-prekeys). Equal values (==) hold the same
// keys and times.
//
// After a packet is decrypted with the offered key, there is no offered key
// until the next packet to the peer generates one.
type Issuer struct {
	Peer    string // ACE ID the keys are offered to
	Offered *Offer
	InUse   *Offer
}

// Offer returns the key for the next packet to the peer, generating one if
// necessary, and records that a packet with the given timestamp carries it.
// deleted lists the keys that have expired at now. The caller must store the
// result before posting the packet.
func (i Issuer) Offer(now, timestamp int64) (next Issuer, carried Key, deleted []Key) {
	next, deleted = i.Prune(now)
	switch {
	case next.Offered == nil:
		next.Offered = &Offer{Key: Generate(), Carried: timestamp}
	case next.Offered.Carried < timestamp:
		next.Offered = &Offer{Key: next.Offered.Key, Carried: timestamp}
	}
	return next, next.Offered.Key, deleted
}

// Opened records that a packet from the peer was decrypted with the key id. If
// that is the offered key, it replaces the in-use key; any other key changes
// nothing (04#peer-prekeys). deleted lists the replaced key and those that have
// expired at now. The caller must store the result before acknowledging the
// packet.
func (i Issuer) Opened(id string, now int64) (next Issuer, deleted []Key) {
	next, deleted = i.Prune(now)
	if next.Offered == nil || next.Offered.ID != id {
		return next, deleted
	}
	if next.InUse != nil {
		deleted = append(deleted, next.InUse.Key)
	}
	next.Offered, next.InUse = nil, next.Offered
	return next, deleted
}

// Prune deletes the keys last carried OFFLINE_WINDOW_SECONDS ago or longer.
func (i Issuer) Prune(now int64) (next Issuer, deleted []Key) {
	next = i
	for _, slot := range []**Offer{&next.Offered, &next.InUse} {
		if *slot != nil && ended((*slot).Carried, now) {
			deleted = append(deleted, (*slot).Key)
			*slot = nil
		}
	}
	return next, deleted
}

// Find returns the key with the given ID that may open a packet of from at now.
// A key opens only packets of the peer it was offered to (04#peer-prekeys).
func (i Issuer) Find(id, from string, now int64) (Key, bool) {
	if from != i.Peer {
		return Key{}, false
	}
	for _, o := range []*Offer{i.Offered, i.InUse} {
		if o != nil && o.ID == id && !ended(o.Carried, now) {
			return o.Key, true
		}
	}
	return Key{}, false
}
