package store

import (
	"cmp"

	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// TimeOfWriting returns when the sender claims to have written the message: the time that the
// message or its post states, or else the packet's. It is never later than the packet's time or
// the arrival.
func (m Message) TimeOfWriting() int64 {
	post, _ := threadid.ParsePost(m.ThreadID)
	return earliest(m.ReceivedAt, m.SentAt, m.WrittenAt, post.WrittenAt)
}

// TimeOfWriting returns when the message was written. Unlike CreatedAt, it does not change
// when the message is approved.
func (e OutboxEntry) TimeOfWriting() int64 {
	post, _ := threadid.ParsePost(e.ThreadID)
	return earliest(cmp.Or(e.HeldAt, e.CreatedAt), post.WrittenAt)
}

// earliest returns the earliest of the times. It ignores optional ones that are not set.
func earliest(at int64, optional ...int64) int64 {
	for _, other := range optional {
		if other > 0 {
			at = min(at, other)
		}
	}
	return at
}
