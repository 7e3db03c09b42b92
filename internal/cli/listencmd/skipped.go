package listencmd

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// handlerSkippedEvent reports a message that the handler does not get.
type handlerSkippedEvent struct {
	Event     string  `json:"event"`
	MessageID string  `json:"message_id"`
	PostID    string  `json:"post_id,omitempty"`
	From      string  `json:"from"`
	PeerName  *string `json:"peer_name"`
	WrittenAt int64   `json:"written_at"`
	Reason    string  `json:"reason"` // expired or too_old
}

func (e handlerSkippedEvent) Render(p *view.Page) {
	cause := "is older than --max-age"
	if e.Reason == core.SkippedExpired {
		cause = "has expired"
	}
	p.Line("%s\t%s\t%s\tnot handled: it was written %s and %s; it stays in the inbox",
		p.Time(p.Now()), p.Peer(e.From, e.PeerName), p.PostOrMessageID(e.PostID, e.MessageID), p.At(e.WrittenAt), cause)
}

// onSkipped prints that a message was kept from the handler. That is no run, so --once continues.
func (l *listener) onSkipped(m core.Message, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed != nil {
		return
	}

	l.resetIdle()
	l.print(handlerSkippedEvent{
		Event:     "handler_skipped",
		MessageID: m.MessageID,
		PostID:    m.PostID,
		From:      m.From,
		PeerName:  view.OrNull(m.PeerName),
		WrittenAt: m.WrittenAt,
		Reason:    reason,
	})
}
