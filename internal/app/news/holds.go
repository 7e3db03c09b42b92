package news

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const (
	// ownerNewsSeconds is how long an expiry or a feature's line is worth announcing.
	ownerNewsSeconds = 86400
	// maxHoldLines is how many holds ace status describes before it counts the rest.
	maxHoldLines = 5
)

func shortID(messageID string) string { return messageID[:min(len(messageID), view.MessageIDShown)] }

// isOverdueHold reports whether news says that an approval period has passed without a decision.
func isOverdueHold(n store.News) bool {
	return n.Kind == store.NewsDenied && n.Code == delivery.ReasonApprovalExpired
}

// overdueHolds returns the news that the holds whose time is up will cause.
func overdueHolds(tx *store.Tx, now int64) (news []store.News, err error) {
	held, err := tx.OutboxHeld(now)
	for _, e := range held {
		news = append(news, store.News{At: e.HeldUntil, Kind: store.NewsDenied, Peer: e.Peer, MessageID: e.MessageID, Code: delivery.ReasonApprovalExpired})
	}
	return news, err
}

// isOverForOwner reports whether news no longer needs the owner's attention.
func isOverForOwner(tx *store.Tx, n store.News, now int64) (bool, error) {
	if n.Kind != store.NewsHeld && n.At < now-ownerNewsSeconds {
		return true, nil
	}
	if n.MessageID == "" {
		return false, nil
	}
	if follows, err := tx.FollowsHeldCopy(n.MessageID); err != nil || follows {
		return follows, err
	}
	e, ok, err := tx.Outbox(n.MessageID)
	if e = delivery.AsOf(e, now); n.Kind == store.NewsHeld {
		return !ok || e.State != store.PendingApproval, err
	}
	return !ok || e.Reason != delivery.ReasonApprovalExpired, err
}

// DescribeHolds returns one line for each of the first messages that the owner can approve,
// and one for the rest. It includes those whose approval period has expired.
func (s *Reader) DescribeHolds(ctx context.Context) (lines []string, err error) {
	ace := func(args string) string { return s.app.CommandLine(s.app.Options.Identity, args) }
	holds, err := s.Mailbox().OpenHolds(ctx)
	if err != nil {
		return nil, err
	}
	now, count := s.Now(), len(holds)
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		for _, e := range holds[:min(count, maxHoldLines)] {
			to, id := e.Peer, shortID(e.MessageID)
			if post, ok, err := tx.PostOfCopy(e.MessageID); err != nil {
				return err
			} else if ok {
				to, id = post.Address(), shortID(post.ID)
			}
			name, err := tx.Name(to)
			if err != nil {
				return err
			}
			state := "waits"
			if now >= e.HeldUntil {
				state = "is overdue, but you can still approve or deny it"
			}
			lines = append(lines, termtext.Line(fmt.Sprintf("%s to %s %s: %s", id, cmp.Or(name, view.ShortID(e.Peer)), state, ace("outbox show "+id))))
		}
		return nil
	})
	if rest := count - len(lines); rest > 0 {
		lines = append(lines, fmt.Sprintf("%d more: %s", rest, ace("outbox list")))
	}
	return lines, err
}
