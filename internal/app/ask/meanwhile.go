package ask

import (
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// maxMeanwhile limits [Question.Meanwhile].
const maxMeanwhile = 3

// mayBeMeantAsAnswer reports whether the other side has written a message that replies to nothing.
// People often answer like that, and so do peers that ignore threads.
func (q *Question) mayBeMeantAsAnswer(m mailbox.Message) bool {
	if m.InReplyTo != "" || m.Damaged {
		return false
	}
	if m.Outgoing { // the owner answers an own agent in a room
		return q.byProgram && m.IsPost() && !m.Writer.Program && m.With().ID == q.Copies[0].To
	}
	return slices.ContainsFunc(q.Copies, func(c core.Outgoing) bool {
		if m.Peer.Own { // a notice of a post is not the post
			return c.To == m.Peer.ID && m.FromAgent != "" && m.FromAgent == q.askedAgent()
		}
		return c.To == m.With().ID || !m.IsPost() && slices.ContainsFunc(room.Messages(c), func(to core.Outgoing) bool { return to.To == m.Peer.ID })
	})
}

// askedAgent returns the name of the agent that the question addresses, or "".
func (q *Question) askedAgent() string {
	thread, _ := threadid.Parse(q.Copies[0].ThreadID)
	return thread.Agent
}

// noteMeanwhile records a message that is no answer, if it may be meant as one.
func (q *Question) noteMeanwhile(m mailbox.Message) {
	known := func(earlier mailbox.Message) bool { return earlier.Position == m.Position }
	if len(q.Meanwhile) == maxMeanwhile || slices.ContainsFunc(q.Meanwhile, known) || !q.mayBeMeantAsAnswer(m) || q.Sees != nil && !q.Sees(m) {
		return
	}
	m.Body = wire.Value{} // it can be large
	q.Meanwhile = append(q.Meanwhile, m)
}
