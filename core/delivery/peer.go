package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Found is a peer whose descriptor was looked up.
type Found struct {
	Agent   *descriptor.PublishedAgent // usable now
	Pin     *kel.State
	Outcome kel.Outcome // what the lookup did to the pin
}

// Lookup fetches a peer's descriptor, verifies it against the pin and pins it
// (04#caching). It asks the peer's known relays and then the home relay, and stops at
// the first usable descriptor.
//
// Codes: unknown_peer if no relay knows the peer, a transient code if a relay could not
// be reached, otherwise the code of the verification failure.
func (n *Node) Lookup(ctx context.Context, id string, now int64) (Found, error) {
	found, err := n.peers.Lookup(ctx, id, now)
	return Found(found), err
}

// ImportAt pins the descriptor that a relay serves for a peer which is not known yet.
// Codes: those of [Node.Lookup].
func (n *Node) ImportAt(ctx context.Context, relay, id string, now int64) (Found, error) {
	p, err := n.peers.View(ctx, id, now)
	if err != nil {
		return Found{}, err
	}

	found, err := n.peers.LookupAt(ctx, relay, p, now)
	return Found(found), err
}

// ImportAgent adopts a PublishedAgent that was shared out of band, as if a relay had
// served it.
//
// Codes: invalid_argument for this identity's own, those of 04#verification, and
// stale_descriptor or stale_peer_binding if it is not usable now.
func (n *Node) ImportAgent(ctx context.Context, published wire.Value, now int64) (Found, error) {
	id := descriptor.StatedID(published)
	if !wire.IsACEID(id) {
		return Found{}, fault.New(fault.InvalidAuthorization, "descriptor.aceId: %.80q is not an ACE ID", id)
	}
	if err := n.checkOther(id); err != nil {
		return Found{}, err
	}
	p, err := n.peers.View(ctx, id, now)
	if err != nil {
		return Found{}, err
	}

	found, err := n.peers.AdoptFound(ctx, p, published, now)
	return Found(found), err
}

// PinnedLog returns a peer's pinned log, or nil (01#pinning). Code: storage_failed.
func (n *Node) PinnedLog(ctx context.Context, id string, now int64) (pin *kel.State, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		pin, err = n.peers.LoadPin(tx, id, now)
		return err
	})
	return pin, err
}

// HasMoved reports whether a card record shows that a descriptor is outdated: the
// record is newer, and its home is not one of the descriptor's relays (04#card-record).
// Those relays may still serve the old descriptor, so a lookup asks the home first.
func HasMoved(agent *descriptor.PublishedAgent, card *descriptor.CardBundle) bool {
	return peers.HasMoved(agent, card)
}

// AdoptCard verifies and stores the CardBundle that a relay served for an ACE ID
// (04#card-record). The bundle must agree with that identity's pinned log, card horizon
// and pinned handle. AdoptCard does not pin a log.
//
// Codes: those of 04#card-record, stale_descriptor, invalid_authorization.
func (n *Node) AdoptCard(ctx context.Context, id string, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	return n.peers.AdoptCard(ctx, id, served, now)
}

// AdoptResolved is like [Node.AdoptCard], for the result of resolving a handle. It also
// checks that the record names that home and handle. The first resolution pins the
// handle to the ACE ID (04#card-record).
//
// Codes: those of AdoptCard, unknown_peer.
func (n *Node) AdoptResolved(ctx context.Context, a descriptor.HandleAddress, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	return n.peers.AdoptResolved(ctx, a, served, now)
}

// AdoptListed is like [Node.AdoptCard], for an entry in a relay's directory. A relay
// can list any number of entries, so only the horizon is stored for an unknown
// identity.
//
// Codes: those of AdoptCard.
func (n *Node) AdoptListed(ctx context.Context, served wire.Value, now int64) (bundle *descriptor.CardBundle, err error) {
	return n.peers.AdoptListed(ctx, served, now)
}

// SealedPermitsDue returns the descriptors of up to room contacts for which this identity's
// descriptor should carry a permit. The lapsed contacts come first, and then the peers that a
// feature has not reached yet.
func (n *Node) SealedPermitsDue(tx *store.Tx, room int, now int64) (due []*descriptor.PublishedAgent, err error) {
	lapsed, err := tx.Reconnecting(now)
	if err != nil {
		return nil, err
	}
	due = n.peers.SealedPermitRecipients(tx, lapsed, room, now)

	unreached, err := n.features.Unreached(tx, now)
	if err != nil {
		return due, err
	}
	more := n.peers.SealedPermitRecipients(tx, unreached, room-len(due), now)
	return append(due, more...), nil
}

// SealPermits issues a permit to each contact of [Node.SealedPermitsDue] and encrypts it.
// The permits do not count as delivered, so the refreshes stay due.
func (n *Node) SealPermits(tx *store.Tx, contacts []*descriptor.PublishedAgent, now int64) (sealed []wire.Value, err error) {
	return n.peers.SealPermits(tx, contacts, now)
}

// LoadPublished returns the identity's current and superseded published prekeys
// (04#prekey). The caller must destroy the seeds.
func LoadPublished(tx *store.Tx) (prekey.Published, error) {
	return peers.LoadPublished(tx)
}

// RotatePublished generates a new published prekey and supersedes the current one
// (04#prekey). The caller publishes a descriptor with the new key.
//
// A restored backup has no current prekey, and admitted peers may still use the lost
// one. They are all marked as needing the new descriptor; see [Node.RefreshesDue].
func RotatePublished(tx *store.Tx, now int64) (publicKey []byte, err error) {
	return peers.RotatePublished(tx, now)
}

// DestroyPublished clears the seeds that LoadPublished returned.
func DestroyPublished(p prekey.Published) {
	peers.DestroyPublished(p)
}
