package news

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// readUnawaited reads the next notice. If that has an answer for which a process waits, it
// reads again until the answer is handled or its reservation has expired. An agent is
// therefore not woken for an answer that its own call returns.
func (c *Cursor) readUnawaited(ctx context.Context) (*Update, error) {
	for limit := time.Now().Add(store.MaxAwaitSeconds * time.Second); ; {
		n, awaited := &Update{cursor: c}, false
		err := c.use(func(db database) error {
			return db.View(ctx, func(tx *store.Tx) error {
				err := n.read(tx)
				for _, e := range n.News {
					if err == nil && c.open && !awaited && e.Kind == store.NewsReceived {
						awaited, err = tx.IsAwaited(e.Peer, e.MessageID, c.now())
					}
				}
				return err
			})
		})
		if err != nil || !awaited || time.Now().After(limit) {
			return n, err
		}
		if err := backoff.Sleep(ctx, noticeInterval); err != nil {
			return n, err
		}
	}
}
