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
	defer s.hold()()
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
		page, err := s.ReadNews(ctx, store.NewsFilter{After: after, Limit: newsPage})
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
	defer s.hold()()
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		page, err = tx.News(f)
		return err
	})
	return page, err
}

// TakeNews returns the events of the given kinds that no earlier call with the same
// cursor name has returned, in any process. It writes only if there are some, or if
// it has skipped a page of other events.
func (s *Session) TakeNews(ctx context.Context, cursor string, kinds ...store.NewsKind) (news []store.News, err error) {
	defer s.hold()()
	var after, end int64
	read := func(tx *store.Tx) (err error) {
		if after, _, err = tx.NewsCursor(cursor); err != nil {
			return err
		}
		if end, err = tx.NewsEnd(); err != nil {
			return err
		}
		news, err = tx.News(store.NewsFilter{After: after, Kinds: kinds})
		return err
	}
	db := s.Endpoint().Store()
	if err := db.View(ctx, read); err != nil || len(news) == 0 && end-after < newsPage {
		return nil, err
	}
	err = db.Update(ctx, func(tx *store.Tx) error {
		if err := read(tx); err != nil {
			return err
		}
		return tx.SetNewsCursor(cursor, end)
	})
	if err != nil {
		return nil, err
	}
	return news, nil
}
