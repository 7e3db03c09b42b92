package delivery

import (
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

// txCache caches the rows that a chunk's transaction has read or written, for the
// chunk's later packets. No other writer can change them meanwhile. A peer's rows are
// dropped when a packet changes them or the clock reading changes. The next chunk
// reuses the cache if nothing was committed in between.
type txCache struct {
	version store.Version // of the store at the end of the chunk
	own     *kel.State    // this identity's log
	now     int64
	pruned  bool // the seeds that have expired at now are deleted
	peers   map[string]*peerCache
	seen    *seenTx
	room    int64 // the inbox has room for at least this many messages
}

// peerCache holds the cached rows of one peer. Each field is nil until it is read.
type peerCache struct {
	peer   *peers.Peer
	issuer *prekey.Issuer // without seeds
	held   *prekey.Held
	permit **admission.Permit // the peer's permit; cached only if the peer is due no renewal
	key    **suite.EncapsulationKey
}

func newTxCache(tx *store.Tx, s SeenStore) *txCache { return &txCache{seen: s.in(tx)} }

// takeCache returns the previous chunk's cache if it is still valid, or a new one.
func (n *Node) takeCache(tx *store.Tx) (*txCache, error) {
	cache := n.lastCache.Swap(nil)
	version, err := tx.Version()
	if err != nil {
		return nil, err
	}

	valid := cache != nil && cache.version == version && cache.own == n.id.State()
	if !valid {
		cache = newTxCache(tx, n.seen)
		cache.own = n.id.State()
	}

	cache.seen.tx = tx
	cache.room = 0 // the version does not cover handled marks
	return cache, nil
}

// at sets the clock reading. It empties the peer caches if the time has changed or
// there are too many.
func (c *txCache) at(now int64) {
	reusable := c.now == now && c.peers != nil && len(c.peers) <= peers.CacheSize
	if reusable {
		return
	}

	c.now = now
	c.pruned = false
	c.peers = map[string]*peerCache{}
}

// of returns the cache of a peer.
func (c *txCache) of(id string) *peerCache {
	p := c.peers[id]
	if p == nil {
		p = &peerCache{}
		c.peers[id] = p
	}
	return p
}

// forget drops the cached rows of a peer.
func (c *txCache) forget(id string) { delete(c.peers, id) }

// once returns the cached value, calling read to fill the cache if necessary.
func once[T any](cached **T, read func() (T, error)) (T, error) {
	if *cached != nil {
		return **cached, nil
	}

	value, err := read()
	if err != nil {
		return value, err
	}
	*cached = &value
	return value, nil
}

// loadPeer returns the sender's stored state.
func (in *incoming) loadPeer(tx *store.Tx) (peers.Peer, error) {
	from := in.packet.From
	cache := in.cache.of(from)
	return once(&cache.peer, func() (peers.Peer, error) {
		return in.n.peers.Load(tx, from, in.now)
	})
}

// deleteExpiredSeeds deletes expired seeds once per clock reading.
func (in *incoming) deleteExpiredSeeds(tx *store.Tx) error {
	if in.cache.pruned {
		return nil
	}
	in.cache.pruned = true
	return peers.DeleteExpiredSeeds(tx, in.now)
}

// reserveRoom is the capacity check of step 10. It counts the unhandled messages only
// when the room found by the last count is used up.
func (in *incoming) reserveRoom(tx *store.Tx) error {
	if in.cache.room == 0 {
		waiting, err := tx.CountWaiting()
		if err != nil {
			return err
		}
		if waiting >= in.n.capacity {
			return hold(fault.New(fault.ReceiverCapacity, "%d messages are waiting to be handled", waiting))
		}
		in.cache.room = in.n.capacity - waiting
	}
	in.cache.room--
	return nil
}

// applyIssuer applies the issuer rule of 04#peer-prekeys to a packet that was decrypted
// with a peer prekey.
func (in *incoming) applyIssuer(tx *store.Tx) error {
	cache := in.cache.of(in.packet.From)
	before, err := cache.loadIssuer(tx, in.packet.From)
	if err != nil {
		return err
	}

	after, deleted := before.Opened(in.packet.Prekey, in.now)
	cache.issuer = &after
	return peers.SaveIssuer(tx, before, after, deleted)
}

// recordHeld applies the holder rule of 04#peer-prekeys to a decrypted packet.
func (in *incoming) recordHeld(tx *store.Tx, carried prekey.Carried) error {
	from := in.packet.From
	cache := in.cache.of(from)
	held, err := once(&cache.held, func() (prekey.Held, error) { return peers.LoadHeldPrekey(tx, from) })
	if err != nil {
		return err
	}

	next, recorded := held.Record(carried)
	if !recorded {
		return nil
	}

	cache.held = &next
	return tx.SetHeldPrekey(from, store.HeldPrekey{
		PublicKey: next.PublicKey,
		Timestamp: next.Timestamp,
		Pin:       next.Pin,
	})
}

// changesPeer reports whether the packet may have invalidated its sender's cache. The
// peer prekey rules do not count, because they update the cache themselves.
func (in *incoming) changesPeer() bool {
	changesContact := in.contact != nil || in.recovery != nil
	renewsPermit := in.receipt != nil && in.permit != nil
	refusesPrekey := in.receipt != nil && in.receipt.Prekey != ""
	hasRecoveryData := in.content != nil && in.content.Admission != nil
	return changesContact || renewsPermit || refusesPrekey || hasRecoveryData
}

// loadIssuer returns the state of the prekeys that this identity has offered to a peer.
func (p *peerCache) loadIssuer(tx *store.Tx, id string) (prekey.Issuer, error) {
	return once(&p.issuer, func() (prekey.Issuer, error) { return peers.LoadIssuer(tx, id) })
}

// offer returns the peer prekey to carry in the next packet to a peer. The packet must
// not be posted before tx commits (04#peer-prekeys).
func (p *peerCache) offer(tx *store.Tx, id string, signedAt, now int64) (publicKey []byte, err error) {
	before, err := p.loadIssuer(tx, id)
	if err != nil {
		return nil, err
	}

	after, carried, deleted := before.Offer(now, signedAt)
	if err := peers.SaveIssuer(tx, before, after, deleted); err != nil {
		return nil, err
	}

	// A newly generated seed is now stored, and must not stay in the cache.
	if carried.Seed != nil {
		carried.Seed.Destroy()
		after.Offered.Seed = nil
	}
	p.issuer = &after
	return carried.PublicKey, nil
}
