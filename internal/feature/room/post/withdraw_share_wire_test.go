package post

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// FuzzWithdrawAndShare checks that an accepted message names only what a thread ID can name.
func FuzzWithdrawAndShare(f *testing.F) {
	room, key := strings.Repeat("a", 32), strings.Repeat("b", 16)
	ann, bob := "ace:sha256:"+strings.Repeat("1", 64), "ace:sha256:"+strings.Repeat("2", 64)
	f.Add(queue.Encode(withdrawBody{room, postRef{ann, key}, asAuthor}))
	f.Add(queue.Encode(withdrawBody{room, postRef{bob, key}, asAuthor}))
	f.Add(queue.Encode(shareBody{room, key, []sharedText{{postRef{bob, key}, 1, key, "@all"}}}))
	f.Add(queue.Encode(shareBody{room, key, []sharedText{{postRef{bob, key + "/x"}, -1, "/", ""}}}))
	f.Add(queue.Encode(sharedBody{room, key, bob, 3, 1}))
	text, err := os.ReadFile("../sync.json")
	if err != nil {
		f.Fatal(err)
	}
	manifest, err := profile.ParseManifest(text)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		value, err := wire.Parse(text, wire.MaxJSONDepth)
		if err != nil {
			return
		}
		checkPost := func(room string, ref postRef, answers string, writtenAt int64) {
			p := Post{Room: room, ID: ref.Post, ReplyTo: answers, WrittenAt: writtenAt}
			if parsed, ok := threadid.ParsePost(p.String()); !ok || parsed != p || !wire.IsACEID(ref.Author) {
				t.Errorf("accepted %s", text)
			}
		}
		for _, m := range manifest.Messages {
			if m.Schema.Match(value) != nil {
				continue
			}
			var withdrawal withdrawBody
			var share shareBody
			var notice sharedBody
			switch {
			case m.Type == withdrawType && json.Unmarshal(value.Canonical(), &withdrawal) == nil && withdrawal.check(ann) == nil:
				checkPost(withdrawal.Room, withdrawal.postRef, "", 0)
				if withdrawal.As != asOwner && withdrawal.As != asSharer && withdrawal.Author != ann {
					t.Errorf("accepted the withdrawal of another author: %s", text)
				}
			case m.Type == shareType && json.Unmarshal(value.Canonical(), &share) == nil && share.check() == nil:
				for _, p := range share.Posts {
					checkPost(share.Room, p.postRef, p.Answers, p.WrittenAt)
				}
				if len(share.Posts) == 0 || len(share.Posts) > maxPartPosts {
					t.Errorf("accepted %d posts", len(share.Posts))
				}
			case m.Type == sharedType && json.Unmarshal(value.Canonical(), &notice) == nil && notice.check(ann) == nil:
				checkPost(notice.Room, postRef{notice.Member, notice.Share}, "", notice.SharedAt)
				if notice.Count < 1 || notice.Count > MaxShare {
					t.Errorf("accepted the count %d", notice.Count)
				}
			}
		}
	})
}
