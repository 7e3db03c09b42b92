package app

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

// overdueNews returns the news that the overdue messages will cause, oldest first.
func overdueNews(tx *store.Tx, now int64) (news []store.News, err error) {
	started, err := tx.OutboxStarted(now - wire.OfflineWindowSeconds)
	if err != nil {
		return nil, err
	}
	late, err := tx.OutboxPastDeadline(now)
	for _, e := range append(started, late...) {
		if e = delivery.AsOf(e, now); e.State == store.Expired {
			news = append(news, store.News{At: e.SettledAt, Kind: store.NewsExpired, Peer: e.Peer, MessageID: e.MessageID})
		}
	}
	return news, err
}

// takeOverdue returns the overdue messages that an audience has not been told of, and the
// keys of all that it has been told of, including these. The store keeps only the keys of
// messages that are still overdue, so a clock that was ahead hides no later expiry.
func (s *Session) takeOverdue(ctx context.Context, to Audience) (fresh []store.News, told map[string]bool, err error) {
	var before, after []string
	read := func(tx *store.Tx) (err error) {
		if before, err = tx.ReportedOverdue(string(to)); err != nil {
			return err
		}
		overdue, err := overdueNews(tx, s.Now())
		fresh, after, told = nil, nil, map[string]bool{}
		for _, key := range before {
			told[key] = true
		}
		for _, n := range overdue {
			key := expiryKey(n)
			if !told[key] {
				fresh = append(fresh, n)
			}
			after, told[key] = append(after, key), true
		}
		return err
	}
	db := s.Endpoint().Store()
	if err := db.View(ctx, read); err != nil || slices.Equal(before, after) {
		return nil, told, err
	}
	err = db.Update(ctx, func(tx *store.Tx) error {
		if err := read(tx); err != nil {
			return err
		}
		return tx.SetReportedOverdue(string(to), after)
	})
	return fresh, told, err
}

func (s *Session) hasOverdue(ctx context.Context) bool {
	defer s.hold()()
	var overdue []store.News
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) { // receiving reports a broken store
		overdue, err = overdueNews(tx, s.Now())
		return err
	})
	return len(overdue) > 0
}
