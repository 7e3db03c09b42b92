package news

import (
	"context"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// The store records an expiry only after a relay has accepted the clock. Until then, the
// message is overdue: its retries have ended, but a receipt may be waiting at the relay. An
// audience is told of whichever it meets first.

// expiryKey identifies one expiry of a message, which may be retried and expire again.
func expiryKey(n store.News) string { return fmt.Sprint(n.MessageID, "@", n.At) }

// overdueMessages returns the news that the overdue messages will cause, oldest first.
func overdueMessages(tx *store.Tx, now int64) (news []store.News, err error) {
	started, err := tx.OutboxStarted(now - wire.OfflineWindowSeconds)
	if err != nil {
		return nil, err
	}
	late, err := tx.OutboxPastDeadline(now)
	for _, e := range append(started, late...) {
		if e = delivery.AsOf(e, now); e.State == store.Expired && !e.Control {
			news = append(news, store.News{At: e.SettledAt, Kind: store.NewsExpired, Peer: e.Peer, MessageID: e.MessageID})
		}
	}
	return news, err
}

// addOverdue adds the expiries that the store has not recorded, and drops those that the
// audience has been told of in either form.
func (u *Update) addOverdue(tx *store.Tx) error {
	c := u.cursor
	told, err := tx.ReportedOverdue(c.name)
	if err != nil {
		return err
	}
	overdue, err := c.overdue(tx, c.now())
	for _, e := range overdue {
		u.overdue = append(u.overdue, expiryKey(e))
	}
	u.moves = u.moves || !slices.Equal(told, u.overdue)
	seen := map[string]bool{}
	for _, key := range told {
		seen[key] = true
	}
	u.News = slices.DeleteFunc(append(u.News, overdue...), func(e store.News) bool {
		if e.Kind != store.NewsExpired && e.Kind != store.NewsDenied {
			return false
		}
		key := expiryKey(e)
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
	return err
}

func (s *Reader) hasOverdue(ctx context.Context) bool {
	var overdue []store.News
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) { // receiving reports a broken store
		overdue, err = overdueMessages(tx, s.Now())
		return err
	})
	return len(overdue) > 0
}
