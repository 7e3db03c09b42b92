package listencmd

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// rejectedEvent reports a received message that was rejected. It has no value of the body.
type rejectedEvent struct {
	Event     string            `json:"event"`
	MessageID string            `json:"message_id"`
	From      string            `json:"from"`
	Code      string            `json:"code"`
	Untrusted rejectedUntrusted `json:"untrusted"`
}

type rejectedUntrusted struct {
	Type   string  `json:"type"`
	Member *string `json:"member"` // the first member at fault, null for none
}

func (rejectedEvent) Render(*view.Page) {}

// reportRefusal reports a refused file or a rejected message. Anybody can cause other
// packets to be dropped, so only --verbose shows those. The caller holds mu.
func (l *listener) reportRefusal(refused core.DroppedEvent) {
	switch hint := files.RefusedFileHint(refused.Code); {
	case hint != "":
		l.app.Warn("refused a file from %s (%s); %s", termtext.Line(refused.From), refused.Code, hint)
	case refused.Type == "":
	case l.app.Flags.JSON:
		l.print(rejectedEvent{
			Event:     "rejected",
			MessageID: refused.MessageID,
			From:      refused.From,
			Code:      refused.Code,
			Untrusted: rejectedUntrusted{Type: refused.Type, Member: view.OrNull(refused.Member)},
		})
	default:
		l.app.Warn("%s", view.Rejection(l.app.NewPage(nil), refused))
	}
}
