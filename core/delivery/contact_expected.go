package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Without a permit, only a contact request to an open card reaches an identity (07#send
// step 5). An identity whose owner chose closed therefore publishes an open card while
// it expects a request, and drops the requests of all other strangers. The requester
// repeats its request until it is answered, because the relay keeps one for a day.

// ReasonLink is the reason for expecting the request of a pairing link's holder.
const ReasonLink = "link"

// expectation is one reason for requests without a permit. Both functions depend on
// stored state alone, so a crash loses nothing.
type expectation struct {
	reason string
	// expects returns how many requests this identity expects.
	expects func(n *Node, tx *store.Tx, now int64) (int, error)
	// asks returns the peers that should get a request from this identity.
	asks func(n *Node, tx *store.Tx, now int64) ([]string, error)
}

var expectations = []expectation{
	{ReasonLink, (*Node).openLinks, (*Node).pairingPeers},
	{ReasonReconnect, (*Node).expectedReconnects, (*Node).lapsedContacts},
	{ReasonRefused, (*Node).expectsNone, (*Node).refusedPeers},
}

// repeatAfter is the time in seconds between repeated requests that a relay accepted. A
// relay keeps STRANGER_NETWORK_ALLOWANCE of them, which is two, so more frequent ones
// would be refused for most of the day.
const repeatAfter = wire.ContactRequestTTLSeconds / 2

// Expected returns the number of expected requests by reason. It omits reasons with none.
func (n *Node) Expected(tx *store.Tx, now int64) (map[string]int, error) {
	counts := map[string]int{}
	for _, e := range expectations {
		count, err := e.expects(n, tx, now)
		if err != nil {
			return nil, err
		}
		if count > 0 {
			counts[e.reason] = count
		}
	}
	return counts, nil
}

// shouldOpenCard reports whether a card that the owner has closed must be open for now,
// because a request is expected.
func (n *Node) shouldOpenCard(tx *store.Tx, setting string, now int64) (bool, error) {
	if setting == admission.Open {
		return false, nil
	}

	counts, err := n.Expected(tx, now)
	if err != nil {
		return false, err
	}
	return len(counts) > 0, nil
}

// CardContact returns the contact value for the card record that tx stores, given the
// owner's setting. It records whether the card is open only for expected requests.
func (n *Node) CardContact(tx *store.Tx, setting string, now int64) (string, error) {
	open, err := n.shouldOpenCard(tx, setting, now)
	if err != nil {
		return "", err
	}
	if open {
		setting = admission.Open
	}
	return setting, tx.SetCardOpened(open)
}

// CardIsStale reports whether the card record must be published because requests are now
// expected or no longer are, or because such a publication was interrupted.
func (n *Node) CardIsStale(ctx context.Context, setting string, now int64) (stale bool, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		shouldOpen, err := n.shouldOpenCard(tx, setting, now)
		if err != nil {
			return err
		}
		isOpened, everOpened, err := tx.CardOpened()
		if err != nil {
			return err
		}

		stale = shouldOpen != isOpened
		if stale || !everOpened {
			return nil
		}

		card, _, err := tx.Own(store.OwnCard)
		if err != nil {
			return err
		}
		stale = card.Relay == "" // no relay has accepted the stored card
		return nil
	})
	return stale, err
}

// settingForStrangers returns the contact setting for a stranger who has no link.
func (n *Node) settingForStrangers(tx *store.Tx) (string, error) {
	openOnlyForExpected, _, err := tx.CardOpened()
	if err != nil {
		return admission.Closed, err
	}
	if openOnlyForExpected {
		return admission.Closed, nil
	}
	return n.contactSetting(tx)
}

// RepeatsDue returns the peers whose request is due again, for the given reason or for
// any if that is "". The caller sends each request and then calls [Node.Repeated].
func (n *Node) RepeatsDue(ctx context.Context, reason string, now int64) (due []string, err error) {
	if !n.id.State().Usable(now) {
		return nil, nil
	}

	err = n.store.View(ctx, func(tx *store.Tx) error {
		due = nil
		for _, e := range expectations {
			if reason != "" && reason != e.reason {
				continue
			}

			more, err := n.repeatsDueFor(tx, e, due, now)
			if err != nil {
				return err
			}
			due = append(due, more...)
		}
		return nil
	})
	return due, err
}

// repeatsDueFor returns the peers whose request is due for one reason, except those in listed.
func (n *Node) repeatsDueFor(tx *store.Tx, e expectation, listed []string, now int64) ([]string, error) {
	peers, err := e.asks(n, tx, now)
	if err != nil {
		return nil, err
	}

	var due []string
	for _, peer := range peers {
		repeatedAt, err := tx.RequestRepeated(peer)
		if err != nil {
			return nil, err
		}
		if !isRecentRequest(repeatedAt, now) && !slices.Contains(listed, peer) {
			due = append(due, peer)
		}
	}

	// Only reconnects skip the peers that were away. A person is waiting for the other requests.
	if e.reason != ReasonReconnect {
		return due, nil
	}
	due, _, err = skipAway(tx, due, now)
	return due, err
}

// Repeated records that a relay has accepted a request of [Node.RepeatsDue].
func (n *Node) Repeated(ctx context.Context, peer string, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.SetRequestRepeated(peer, now) })
}
