package send

import (
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Result is [Sender.Explained] with the mentions of a post.
func (s *Sender) Result(ctx context.Context, out core.Outgoing) view.OutgoingResult {
	r := s.Explained(ctx, out)
	r.Mentions = s.Mentions(ctx, out)
	return r
}

// Mentions returns the @words of an outgoing post, or nil if it has none or is no post. The result
// is only advice, so it is also nil after a failure.
func (s *Sender) Mentions(ctx context.Context, post core.Outgoing) *view.MentionsResult {
	id, isPost := room.ParseAddress(post.To)
	text := room.TextOf(post.Type, post.Body)
	if !isPost || !strings.ContainsAny(text, "@＠") {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // a timeout of the attempts must not change the result
	in, found, _ := s.Rooms().Find(ctx, id)
	mentions := in.MentionsOfAuthor(text)
	if !found || len(mentions.Found)+len(mentions.Unmatched) == 0 {
		return nil
	}
	r := &view.MentionsResult{Matched: []view.MatchedMention{}, Unmatched: []view.UnmatchedMention{}}
	isKnown := func(name string) bool { return s.Agents().Knows(ctx, name) }
	for _, m := range mentions.Found {
		if m.Agent != "" && s.isOwn(m.Member.ACEID) && !slices.ContainsFunc(m.Spellings(), isKnown) {
			r.Unmatched = append(r.Unmatched, view.UnmatchedMention{Word: m.String()})
		} else {
			r.Matched = append(r.Matched, view.MatchedMention{Name: m.Member.Name, ACEID: view.OrNull(m.Member.ACEID), Agent: view.OrNull(m.Agent)})
		}
	}
	for _, u := range mentions.Unmatched {
		r.Unmatched = append(r.Unmatched, view.UnmatchedMention{Word: u.Word, Former: u.Former, Similar: view.OrNull(u.Similar)})
	}
	return r
}

// followNotice turns a reply to an agent's notice of a post into a reply to that post.
func (s *Sender) followNotice(ctx context.Context, r *Request) error {
	if !s.isOwn(r.To) || r.agent != "" || r.Answers.MessageID == "" {
		return nil
	}
	post, found, err := s.Agents().NoticedPost(ctx, agents.Mail{Peer: r.To, MessageID: r.Answers.MessageID})
	if err != nil || !found {
		return err
	}
	if r.ThreadID == r.Answers.ThreadID {
		r.ThreadID = ""
	}
	if r.To = post.Author; post.Own {
		r.To = post.Address()
	}
	r.Answers = Answered{MessageID: post.MessageID, ThreadID: threadid.Post{Room: post.Room, ID: post.Key}.String()}
	return nil
}
