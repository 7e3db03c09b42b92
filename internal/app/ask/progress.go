package ask

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// Progress says how far the question has come, and what is in its way. In a room, only the
// members whom it mentions count.
func (q *Question) Progress(ctx context.Context) advice.Advice {
	out := q.Copies[0]
	if out.State == core.StatePendingApproval {
		return q.sender.Cause(ctx, out).Advice
	}

	var next advice.Advice
	var clauses []string
	asked := q.asked(ctx, out)
	for _, stage := range []struct{ state, text, preposition string }{
		{core.StateDelivered, "the question was delivered", " to "},
		{core.StateRelayed, "a relay has accepted the question", " for "},
		{core.StateQueued, "the question is still queued on this machine", " for "},
	} {
		copies := slices.DeleteFunc(slices.Clone(asked), func(c core.Outgoing) bool { return c.State != stage.state })
		if len(copies) == 0 {
			continue
		}

		clause := stage.text
		if room.IsWhole(out) {
			clause += stage.preposition + names(copies)
		}
		clauses = append(clauses, clause)

		// Several members may have several causes, which ace trace lists.
		if cause := q.sender.Cause(ctx, copies[0]); cause.Exists() && len(copies) == 1 {
			clauses = append(clauses, cause.Summary)
			next.Steps = cause.Steps
		}
	}

	next.Summary = cmp.Or(strings.Join(clauses, "; "), "the question is still open")
	return next
}

// asked returns the copies for the members whom a post mentions. If it mentions none by name, or
// is no post, asked returns all outbox entries.
func (q *Question) asked(ctx context.Context, out core.Outgoing) []core.Outgoing {
	all := room.Messages(out)
	mentions := q.sender.Mentions(ctx, out)
	if mentions == nil {
		return all
	}

	var asked []core.Outgoing
	for _, c := range all {
		includes := func(m view.MatchedMention) bool { return m.ACEID == nil || *m.ACEID == c.To } // nil is @all
		if slices.ContainsFunc(mentions.Matched, includes) {
			asked = append(asked, c)
		}
	}
	if asked == nil {
		return all
	}
	return asked
}

// names lists the recipients of a few copies, and counts those of many.
func names(copies []core.Outgoing) string {
	const most = 3
	if len(copies) > most {
		return view.Count(len(copies), "member")
	}

	var list []string
	for _, c := range copies {
		list = append(list, cmp.Or(c.PeerName, view.ShortID(c.To)))
	}
	return strings.Join(list, ", ")
}
