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

func (n *Node) shouldOpenCard(tx *store.Tx, setting string, now int64) (bool, error) {
	if setting == admission.Open {
		return false, nil
	}
	counts, err := n.Expected(tx, now)
	return len(counts) > 0, err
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
		open, err := n.shouldOpenCard(tx, setting, now)
		if err != nil {
			return err
		}
		opened, ever, err := tx.CardOpened()
		if stale = open != opened; err != nil || stale || !ever {
			return err
		}
		own, _, err := tx.Own(store.OwnCard)
		stale = own.Relay == ""
		return err
	})
	return stale, err
}

// settingForStrangers returns the contact setting for a stranger who has no link.
func (n *Node) settingForStrangers(tx *store.Tx) (string, error) {
	if opened, _, err := tx.CardOpened(); err != nil || opened {
		return admission.Closed, err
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
			peers, err := e.asks(n, tx, now)
			if err != nil {
				return err
			}
			var asked []string
			for _, peer := range peers {
				at, err := tx.RequestRepeated(peer)
				if err != nil {
					return err
				}
				if !isRecentRequest(at, now) && !slices.Contains(due, peer) {
					asked = append(asked, peer)
				}
			}
			if e.reason == ReasonReconnect { // somebody waits for a pairing
				if asked, _, err = skipAway(tx, asked, now); err != nil {
					return err
				}
			}
			due = append(due, asked...)
		}
		return nil
	})
	return due, err
}

// Repeated records that a relay has accepted a request of [Node.RepeatsDue].
func (n *Node) Repeated(ctx context.Context, peer string, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.SetRequestRepeated(peer, now) })
}
