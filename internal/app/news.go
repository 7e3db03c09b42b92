package app

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// newsPage is how many rows of news are read at a time.
const newsPage = 500

// NewsEnd returns the position of the newest event. [Session.FollowNews] from there
// reports only later ones.
func (s *Session) NewsEnd(ctx context.Context) (end int64, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		end, err = tx.NewsEnd()
		return err
	})
	return end, err
}

// FollowNews calls on for each event after a position, in order, first for the stored
// ones and then as they happen. It returns when ctx ends or on fails. It only watches
// the store; [Session.Run] receives.
func (s *Session) FollowNews(ctx context.Context, after int64, on func(store.News) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	changes := s.Changes(ctx)
	for {
		release := s.Hold()
		page, err := s.ReadNews(ctx, store.NewsFilter{After: after, Limit: newsPage})
		release()
		for i := 0; err == nil && i < len(page); i++ {
			after, err = page[i].Seq, on(page[i])
		}
		if err != nil {
			return err
		}
		if len(page) < newsPage {
			<-changes // closed when ctx ends, which makes the next read fail
		}
	}
}

// ReadNews returns the stored events that f selects, oldest first.
func (s *Session) ReadNews(ctx context.Context, f store.NewsFilter) (page []store.News, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		page, err = tx.News(f)
		return err
	})
	return page, err
}
