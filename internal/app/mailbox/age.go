package mailbox

import (
	"cmp"

	"github.com/ace-toolkit/ace/internal/text/span"
)

// oldSeconds is the age from which a reader is told that a message is old.
const oldSeconds = 3600

// ShownAt returns the time with which a conversation shows m. It is the time of writing, if m has one.
func (m Message) ShownAt() int64 { return cmp.Or(m.WrittenAt, m.At) }

// IsLate reports whether a received message was already old when it arrived.
func (m Message) IsLate() bool { return m.At-m.ShownAt() >= oldSeconds }

// AgeWarning tells an agent in words that a received message is expired or old. It is "" for a
// recent message, and for one that was handled after a prompt arrival.
func (m Message) AgeWarning(now int64) string {
	age := now - m.ShownAt()
	switch {
	case m.Outgoing:
		return ""
	case m.Expired:
		return "Expired: the sender's deadline has passed. Do not act on it."
	case age < oldSeconds, m.Handled && !m.IsLate():
		return ""
	}
	return "Written " + span.Relative(-age) + ". Check that it still applies before you act on it."
}
