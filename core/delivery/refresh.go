package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// 05#delivery-permits renews a permit with a receipt, so that peers who are quiet for
// MAX_PERMIT_LIFETIME would lose each other. A request renews both permits, since an
// admitted peer answers it without a decision (05#receiver-admission).
const (
	// renewAhead is how long before the end of a permit that is due, in seconds: below
	// PERMIT_RENEWAL_SECONDS, so that receipts come first.
	renewAhead = 10 * 86400
	// renewEvery is the least time from one permit to the next such request.
	renewEvery = 86400
)

func renewal(now int64) store.Renewal {
	return store.Renewal{Now: now, IssuedBy: now - renewEvery, EndsBy: now + renewAhead}
}

// delegation names the identity's current delegation by the hash of its event,
// "" without one. The seq alone would not do: a recovery gives it to another
// event (01#rotation-and-recovery).
func (n *Node) delegation() string {
	state := n.id.State()
	d := state.Delegated()
	if d == nil {
		return ""
	}
	return state.Events()[d.Seq].Hash
}

// RefreshesDue returns the admitted peers to whom a request is due: those that have
// not been issued a permit under the current delegation (05#delivery-permits), those
// that may encrypt to a prekey that was lost (see [RotatePublished]), whom it brings the
// descriptor, and once a day those with whom a permit is about to end or who have not
// answered the last one. It costs what is due. Without a usable identity nothing is.
func (n *Node) RefreshesDue(ctx context.Context, now int64) (due []store.Contact, err error) {
	if !n.id.State().Usable(now) {
		return nil, nil
	}
	err = n.store.View(ctx, func(tx *store.Tx) error {
		if due, err = tx.ContactsDueARefresh(n.delegation(), now); err != nil {
			return err
		}
		listed := map[string]bool{}
		for _, row := range due {
			listed[row.Peer] = true
		}
		ending, err := tx.ContactsDueARenewal(renewal(now))
		due = append(due, slices.DeleteFunc(ending, func(row store.Contact) bool { return listed[row.Peer] })...)
		return err
	})
	return due, err
}

// RefreshDue reports whether a peer is one of those of [Node.RefreshesDue], and a
// request could go now.
func (n *Node) RefreshDue(ctx context.Context, peer string, now int64) (due bool, err error) {
	if !n.id.State().Usable(now) {
		return false, nil
	}
	err = n.store.View(ctx, func(tx *store.Tx) error {
		if due, err = tx.ContactDueARefresh(peer, n.delegation(), now); err == nil && !due {
			due, err = tx.ContactDueARenewal(peer, renewal(now))
		}
		if err != nil || !due {
			return err
		}
		own, err := n.ownAgent(tx, now)
		due = own != nil
		return err
	})
	return due, err
}

// CheckOwnDescriptor reports whether there is an unexpired own descriptor for
// contact packets to carry. Code: identity_unavailable.
func (n *Node) CheckOwnDescriptor(ctx context.Context, now int64) error {
	_, err := n.needOwnAgent(ctx, now)
	return err
}

// contactProfile returns the profile that a request is about: the one asked for,
// which both have to list, else the one recorded, else one that both list
// (05#delivery-permits). Code: invalid_argument.
func (n *Node) contactProfile(p peer, asked string) (string, error) {
	if asked != "" {
		if !n.shares(asked, p.agent.Profiles) {
			return "", fault.New(fault.InvalidArgument, "you and the peer do not both support profile %.80q with the same digest", asked)
		}
		return asked, nil
	}
	if p.row.Profile != "" && n.shares(p.row.Profile, p.agent.Profiles) {
		return p.row.Profile, nil
	}
	for _, m := range n.profiles.Manifests() {
		if m.ID != profile.CoreID && n.shares(m.ID, p.agent.Profiles) {
			return m.ID, nil
		}
	}
	return "", fault.New(fault.InvalidArgument, "you and the peer share no profile with the same digest")
}
