package ask

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// MentionAdvice tells the author of a question for which [WakesNobody] is true what to do.
const MentionAdvice = "the question mentions no member, so by default it wakes no agent or handler; to wake one, write @NAME, @NAME+AGENT or @all in the text; " +
	"people are offered a post to answer only if it mentions them or has a question mark"

// WakesNobody reports whether a question is a post that mentions no other member.
func WakesNobody(ctx context.Context, s *app.Session, question core.Outgoing) bool {
	id, ok := room.ParseAddress(question.To)
	if !ok {
		return false
	}
	in, found, _ := s.Rooms().Find(ctx, id) // the result is only advice
	return found && !in.MentionsAnyone(s.ACEID(), question.Type, question.Body)
}
