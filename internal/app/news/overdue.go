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

// overdueNews returns the news that the overdue messages will cause, oldest first.
func overdueNews(tx *store.Tx, now int64) (news []store.News, err error) {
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

// untold is what an audience has not been told of.
type untold struct {
	news []store.News
	end  int64 // the last row of news that was read
	// overdue has the keys of the overdue messages. The store keeps only those, so a clock that
	// was ahead hides no later expiry.
	overdue []string
	changed bool // record has something to write
}

func (u *untold) read(tx *store.Tx, to Audience, now int64) error {
	told, err := tx.ReportedOverdue(string(to))
	if err != nil {
		return err
	}
	after, _, err := tx.NewsCursor(string(to))
	if err != nil {
		return err
	}
	if u.end, err = tx.NewsEnd(); err != nil {
		return err
	}
	news, err := tx.News(store.NewsFilter{After: after, Kinds: []store.NewsKind{store.NewsExpired, store.NewsRejected, store.NewsLapsed}})
	if err != nil {
		return err
	}
	overdue, err := overdueNews(tx, now)
	u.overdue = nil
	for _, n := range overdue {
		u.overdue = append(u.overdue, expiryKey(n))
	}
	u.changed = len(news) > 0 || u.end-after >= newsPage || !slices.Equal(told, u.overdue)
	seen := map[string]bool{}
	for _, key := range told {
		seen[key] = true
	}
	u.news = slices.DeleteFunc(append(news, overdue...), func(n store.News) bool {
		if n.Kind != store.NewsExpired {
			return false
		}
		key := expiryKey(n)
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
	return err
}

// record notes that the audience has been told.
func (u *untold) record(tx *store.Tx, to Audience) error {
	if err := tx.SetReportedOverdue(string(to), u.overdue); err != nil {
		return err
	}
	return tx.SetNewsCursor(string(to), u.end)
}

func (s *Reader) hasOverdue(ctx context.Context) bool {
	var overdue []store.News
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) { // receiving reports a broken store
		overdue, err = overdueNews(tx, s.Now())
		return err
	})
	return len(overdue) > 0
}
