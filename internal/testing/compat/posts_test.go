package compat_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// TestStoredPostsBecomeRecords finishes the held and half-delivered posts that the release stored.
func TestStoredPostsBecomeRecords(t *testing.T) {
	eachRooms(t, func(t *testing.T, r release) {
		s, ctx := r.unpack(t), t.Context()
		relay, url := s.openRelay()
		defer relay.Close()
		var members []*core.Endpoint
		for _, name := range []string{"alice", "bob", "carol"} {
			members = append(members, s.openEndpoint(name, url, relay.Handler(), file.Manifest(),
				func(e *core.Endpoint) feature.Hooks { return room.Rooms{Endpoint: e}.Hooks() }))
		}
		alice := members[0]
		sent, err := alice.Sent(ctx)
		check(t, err)
		posts := map[string]core.Outgoing{}
		for _, out := range sent {
			posts[profile.TextOf(out.Body)] = out
		}
		// Later releases hold a post for all members if they hold it for one.
		partlyHeld, forCarolStates := filepath.Base(filepath.Dir(string(r))) == "d338760", "pending_approval pending_approval"
		if partlyHeld {
			forCarolStates = "pending_approval relayed"
		}
		for text, want := range map[string]string{
			"A delivered post":      "delivered delivered",
			"A half-delivered post": "delivered relayed",
			"A held post":           "pending_approval pending_approval",
			"A post held for Carol": forCarolStates,
		} {
			var states []string
			for _, c := range posts[text].Copies {
				states = append(states, c.State)
			}
			if slices.Sort(states); strings.Join(states, " ") != want {
				t.Fatalf("the copies of %q are %q, want %q", text, states, want)
			}
		}

		forCarol := room.Lead(posts["A post held for Carol"]).MessageID
		if partlyHeld {
			if _, err := alice.ApproveEdited(ctx, forCarol, profile.TextBody("Another text")); err == nil {
				t.Error("a post that Bob may have was edited")
			}
		}
		_, err = alice.Approve(ctx, forCarol)
		check(t, err)
		_, err = alice.ApproveEdited(ctx, posts["A held post"].MessageID, profile.TextBody("An edited post"))
		check(t, err)
		posts["An edited post"] = posts["A held post"]
		delete(posts, "A held post")
		_, err = alice.RetryDue(ctx)
		check(t, err)
		exchange(t, members...)
		for text, post := range posts {
			if post.PostID == "" {
				continue
			}
			for _, member := range members[1:] {
				if m, err := member.Message(ctx, post.PostID, ""); err != nil || profile.TextOf(m.Body) != text {
					t.Errorf("the ID of %q finds %q at a member, %v", text, profile.TextOf(m.Body), err)
				}
			}
			if now, err := alice.OutgoingPost(ctx, post.PostID); err != nil || now.State != core.StateDelivered || profile.TextOf(now.Body) != text {
				t.Errorf("%q is %s with the text %q, %v", text, now.State, profile.TextOf(now.Body), err)
			}
		}
	})
}
