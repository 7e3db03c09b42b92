package room_test

import (
	"context"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestQuietPostsDoNotFillTheInbox(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	w.must(bob.Close())
	bob.config.Capacity = 2
	bob.open()
	for _, text := range []string{"1", "2", "3", "4", "@bob"} {
		ann.post(text)
	}
	bob.pull()
	bob.wantPosts("1", "2", "3", "4", "@bob")
	if waiting, _, err := bob.Waiting(t.Context(), &core.HandlerQueue{}); err != nil || len(waiting) != 1 {
		t.Errorf("waiting: %v, %v", waiting, err)
	}
}

// exchange posts a text that answers a post, or none, and lets the other member fetch it.
func (u *user) exchange(ctx context.Context, to room.Post, text string, other *user) room.Post {
	draft, err := u.rooms().NewPost(ctx, u.room().ID, to.ID, "")
	u.must(err)
	u.must(u.send(ctx, []core.OutMessage{{To: other.ACEID(), ThreadID: draft.String(), Body: profile.TextBody(text)}}))
	other.pull()
	u.now.Add(10)
	return draft.Post
}

func TestLoopsInARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		asks, annAnswers, bobAnswers bool
		text                         string
		annLoops, bobLoops           int
	}{
		"questions and answers":    {asks: true, bobAnswers: true, text: "@all"},
		"posts that wake nobody":   {text: "news"},
		"answers to answers":       {annAnswers: true, bobAnswers: true, text: "thanks", annLoops: 1, bobLoops: 1},
		"mentions":                 {text: "@all", annLoops: 1, bobLoops: 1},
		"a mention for any answer": {bobAnswers: true, text: "@all", annLoops: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob")
			for _, u := range team {
				w.must(u.Close())
				u.config.Policy.Sender = policy.Agent
				u.open()
			}
			ann, bob, ctx := team[0], team[1], t.Context()
			if c.asks {
				ctx = agents.Asking(ctx)
			}
			var last room.Post
			for range 11 {
				if !c.annAnswers {
					last = room.Post{}
				}
				if last = ann.exchange(ctx, last, c.text, bob); !c.bobAnswers {
					last = room.Post{}
				}
				last = bob.exchange(t.Context(), last, c.text, ann)
			}
			for u, want := range map[*user]int{ann: c.annLoops, bob: c.bobLoops} {
				if chains, err := u.ReplyChains(t.Context()); err != nil || len(chains) != want {
					t.Errorf("%s has the loops %+v, %v; want %d", u.name, chains, err, want)
				}
			}
		})
	}
}
