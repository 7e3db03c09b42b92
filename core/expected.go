package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

const (
	// afterPullTimeout limits each kind of work that follows a pull.
	afterPullTimeout = 5 * time.Second
	// A listener retries such work after a delay that doubles within these
	// limits, in seconds.
	minWorkRetry = 2
	maxWorkRetry = 900
)

// errCardClosed is the cause of not_permitted for a request to a closed card.
var errCardClosed = errors.New("its card record is closed")

// ExpectedRequests returns why an identity whose setting is closed publishes an open
// card: the number of expected contact requests by reason, such as "link".
func (e *Endpoint) ExpectedRequests(ctx context.Context) (counts map[string]int, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		counts, err = e.node.Expected(tx, now)
		return err
	})
	return counts, err
}

// AdvancePairings sends the requests and replies of pairings that are due, and the contact
// requests that a relay had no room for. It then opens or closes the card as the expected
// requests require. It makes no request if there is nothing to do.
// Pull, Listen and Poll call it.
//
// Codes: those of [Endpoint.Connect] and [Endpoint.Publish].
func (e *Endpoint) AdvancePairings(ctx context.Context) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	due, failure := e.node.RepeatsDue(ctx, delivery.ReasonLink, now)
	refused, err := e.node.RepeatsDue(ctx, delivery.ReasonRefused, now)
	failure = cmp.Or(failure, err)
	refused = slices.DeleteFunc(refused, func(peer string) bool { return slices.Contains(due, peer) })
	for _, peer := range append(due, refused...) {
		if err := e.repeatRequest(ctx, peer); !errors.Is(err, errCardClosed) {
			failure = cmp.Or(failure, err)
		}
	}
	publishErr := e.publishIfStale(ctx)
	return cmp.Or(failure, publishErr)
}

// publishIfStale publishes if the card must open or close, or the descriptor must carry
// other sealed permits.
func (e *Endpoint) publishIfStale(ctx context.Context) error {
	now, err := e.now()
	if err != nil || e.config.Relay == "" || e.config.TemporaryRelay {
		return err
	}
	stale, err := e.node.CardIsStale(ctx, e.config.Card.Contact, now)
	if err == nil && !stale {
		stale, err = e.presence.SealedPermitsAreStale(ctx, now)
	}
	if err == nil && stale {
		_, err = e.Publish(ctx, PublishOptions{Unasked: true})
	}
	if errors.Is(err, ErrWithdrawn) {
		return nil
	}
	return err
}

// repeatRequests is the upkeep step that sends the due requests of all reasons. A peer
// that expects no request or has no descriptor is away, which is no failure.
func (u *upkeep) repeatRequests(ctx context.Context) error {
	due, err := u.node.RepeatsDue(ctx, "", u.now)
	if err != nil || len(due) == 0 {
		return err
	}
	err = u.sender.Do(ctx, u.requestJobs(ctx, due, func(ctx context.Context, peer string) error {
		err := u.repeatRequest(ctx, peer)
		if ctx.Err() == nil && !isAway(err) && !errors.Is(err, delivery.ErrRequestRepeated) {
			u.failed(UpkeepPermit, peer, err)
		}
		return err
	})...)
	publishErr := u.publishIfStale(ctx)
	return cmp.Or(err, publishErr)
}

// repeatRequest sends a request of [delivery.Node.RepeatsDue]. A closed card ends a join.
func (e *Endpoint) repeatRequest(ctx context.Context, peer string) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	if err := e.findInviter(ctx, peer, now); err != nil {
		return err
	}
	refused, err := e.node.RepeatRefused(ctx, peer, func() (delivery.ContactRequest, error) {
		if err := e.ensureContactSource(ctx, peer, now); err != nil {
			return delivery.ContactRequest{}, err
		}
		return e.contactRequest(ctx, peer, now)
	}, now)
	if refused || err != nil {
		return err
	}
	request, err := e.contactRequest(ctx, peer, now)
	if errors.Is(err, errCardClosed) {
		saveErr := e.node.FailJoin(ctx, peer, PairingClosed)
		return cmp.Or(saveErr, err)
	}
	if err != nil {
		return err
	}
	if err := e.ensureContactSource(ctx, peer, now); err != nil {
		return err
	}
	request.Prefer = profile.TextID
	if _, err := e.node.SendRequest(ctx, request, now); err != nil {
		return err
	}
	return e.node.Repeated(context.WithoutCancel(ctx), peer, now)
}

// findInviter fetches the descriptor of a peer that is being joined from the link's relay.
// If that fails for a peer that is already known, its other relays may still work.
func (e *Endpoint) findInviter(ctx context.Context, peer string, now int64) error {
	list, err := e.node.Pairings(ctx, now)
	i := slices.IndexFunc(list, func(p delivery.Pairing) bool { return p.Joining && p.Peer == peer && p.Unfinished() })
	if err != nil || i < 0 {
		return err
	}
	if _, err = e.node.ImportAt(ctx, list[i].Relay, peer, now); err == nil {
		return nil
	}
	if pin, _ := e.node.PinnedLog(ctx, peer, now); pin != nil {
		return nil
	}
	return err
}

// advanceAfterPull is AdvancePairings for the end of a pull. The next pull or upkeep
// retries what fails.
func (e *Endpoint) advanceAfterPull(ctx context.Context) {
	ctx, cancel := progress.WithTimeout(ctx, afterPullTimeout)
	defer cancel()
	_ = e.AdvancePairings(ctx)
}

// repeatOnSignal runs work at the start, after each signal and after a failure, until ctx
// is done.
func repeatOnSignal(ctx context.Context, signal <-chan struct{}, work func(context.Context) error) {
	for delay := int64(minWorkRetry); ; {
		var retry <-chan time.Time
		if err := work(ctx); err != nil {
			retry = time.After(time.Duration(delay) * failpoint.Second())
			delay = min(2*delay, maxWorkRetry)
		} else {
			delay = minWorkRetry
		}
		select {
		case <-ctx.Done():
			return
		case <-signal:
		case <-retry:
		}
	}
}

// notePairing makes a listener run AdvancePairings.
func (e *Endpoint) notePairing() {
	select {
	case e.pairingChanged <- struct{}{}:
	default:
	}
}
