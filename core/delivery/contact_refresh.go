package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// Receipts renew permits (05#delivery-permits), so peers that exchange nothing for
// MAX_PERMIT_LIFETIME would lose contact. A contact request renews both permits,
// because an admitted peer accepts it automatically (05#receiver-admission).
const (
	// renewAhead is how many seconds before a permit expires a request is due: when it
	// is two days old. A contact who runs every six days can then leave for three weeks.
	renewAhead = 28 * 86400
	// renewEvery is the minimum time from issuing a permit to the next such request.
	renewEvery = 86400
)

func renewal(now int64) store.Renewal {
	return store.Renewal{Now: now, IssuedBy: now - renewEvery, EndsBy: now + renewAhead}
}

// RefreshesDue returns the admitted peers that should be sent a contact request. A peer
// is due one if it has no permit under the current delegation (05#delivery-permits), or
// if it may still encrypt to a lost prekey (see [RotatePublished]). It is due one daily
// if a permit is two days old or it has not answered the last request. A peer with a
// pending reply is included too, and is sent that instead; see [Node.RepeatReply].
//
// The cost is proportional to the number of results. There are none while the identity
// is unusable.
func (n *Node) RefreshesDue(ctx context.Context, now int64) (due []store.Contact, err error) {
	if !n.id.State().Usable(now) {
		return nil, nil
	}

	err = n.store.View(ctx, func(tx *store.Tx) error {
		due, err = tx.ContactsDueARefresh(n.peers.Delegation(), now)
		if err != nil {
			return err
		}
		renewals, err := tx.ContactsDueARenewal(renewal(now))
		if err != nil {
			return err
		}

		listed := map[string]bool{}
		for _, row := range due {
			listed[row.Peer] = true
		}
		for _, row := range renewals {
			if !listed[row.Peer] {
				due = append(due, row)
			}
		}
		return nil
	})
	return due, err
}

// RefreshDue reports whether [Node.RefreshesDue] includes a peer and a request can be
// sent now.
func (n *Node) RefreshDue(ctx context.Context, peer string, now int64) (due bool, err error) {
	if !n.id.State().Usable(now) {
		return false, nil
	}

	err = n.store.View(ctx, func(tx *store.Tx) error {
		// A refresh follows a new signing key, a lost prekey or an unsent reply.
		// A renewal replaces an ageing permit or repeats an unanswered request.
		needed, err := tx.ContactDueARefresh(peer, n.peers.Delegation(), now)
		if err != nil {
			return err
		}
		if !needed {
			needed, err = tx.ContactDueARenewal(peer, renewal(now))
			if err != nil {
				return err
			}
		}
		if !needed {
			return nil
		}

		// A request must carry this identity's descriptor.
		own, err := n.ownAgent(tx, now)
		if err != nil {
			return err
		}
		due = own != nil
		return nil
	})
	return due, err
}

// CheckOwnDescriptor checks that this identity has an unexpired descriptor for contact
// packets to carry. Code: identity_unavailable.
func (n *Node) CheckOwnDescriptor(ctx context.Context, now int64) error {
	_, err := n.needOwnAgent(ctx, now)
	return err
}

// contactProfile chooses the profile of a request (05#delivery-permits). If asked is
// not "", both sides must list it. Otherwise it chooses the recorded profile, or else
// any shared one. Code: invalid_argument.
func (n *Node) contactProfile(p peers.Peer, asked string) (string, error) {
	if asked != "" {
		if !n.shares(asked, p.Agent.Profiles) {
			return "", fault.New(fault.InvalidArgument,
				"you and the peer do not both support profile %.80q with the same digest", asked)
		}
		return asked, nil
	}

	recorded := p.Contact.Profile
	if recorded != "" && n.shares(recorded, p.Agent.Profiles) {
		return recorded, nil
	}

	for _, manifest := range n.profiles.Manifests() {
		if manifest.ID != profile.CoreID && n.shares(manifest.ID, p.Agent.Profiles) {
			return manifest.ID, nil
		}
	}
	return "", fault.New(fault.InvalidArgument, "you and the peer share no profile with the same digest")
}
