package room_test

import (
	"bytes"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// deleteAllPosts deletes the user's posts as ace trash delete does.
func (u *user) deleteAllPosts() {
	entries, err := u.rooms().Entries(u.t.Context(), room.Span{RoomID: u.room().ID, After: room.FirstPlace, Before: room.LastPlace, PostsOnly: true})
	u.must(err)
	for _, e := range entries {
		u.must(errOf(u.DeleteMessages(u.t.Context(), []int64{e.Position})))
	}
}

func TestADeletedPostCanBeWithdrawnAlsoFromAFormerMember(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	first, second := bob.post("first"), bob.post("second")
	settle(team...)
	w.now.Add(60)
	ann.remove(cat)
	settle(team...)
	w.now.Add(60)
	later := bob.post("later")
	ann.pull()
	ann.deleteAllPosts()
	bob.deleteAllPosts()
	byOwner, byAuthor, ofLater := ann.withdraw(first, bob), bob.withdraw(second, bob), ann.withdraw(later, bob)
	if len(byOwner.Told) != 2 || len(byAuthor.Told) != 2 || len(ofLater.Told) != 1 || byOwner.Repeated {
		t.Errorf("the withdrawals: %+v, %+v, %+v", byOwner, byAuthor, ofLater)
	}
	cat.pull()
	cat.wantHistory("withdrawn by ann", "withdrawn by bob")
}

func TestARefusedFileLeavesAMarkAndAWithdrawnOneNoName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	w.must(bob.Close())
	bob.config.MaxFilesBytes = 1000
	bob.open()
	ann.post("before")
	w.now.Add(1)
	staged, err := ann.StageFile(t.Context(), "salaries", bytes.NewReader(make([]byte, 5000)))
	w.must(err)
	defer staged.Close()
	p, err := ann.tryPost(t.Context(), staged.Message(""))
	w.must(err)
	w.must(ann.SendFiles(t.Context()))
	id := ann.copyFor(p, bob).MessageID
	settle(bob, ann)
	bob.wantHistory("post by ann", "file_no_space from ann")
	if s := ann.share(bob, 10); s.Posts != 1 || s.Files != 1 {
		t.Errorf("the share: %+v", s)
	}
	ann.withdraw(p, ann)
	settle(bob, ann)
	bob.wantHistory("post by ann", "withdrawn by ann", "ann shared 1 with bob")
	w.must(bob.FeatureHost().View(t.Context(), func(tx *feature.Tx) error {
		f, _, err := tx.Store.ReceivedFile(ann.ACEID(), id)
		if f.Body != nil {
			t.Errorf("bob keeps %s", f.Body)
		}
		return err
	}))
}

func TestRetentionDeletesTheCopiesOfAPostTogether(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	p := ann.post("hello")
	keep := func(until int64, want int) {
		t.Helper()
		w.must(ann.Store().Update(t.Context(), func(tx *store.Tx) error { return errOf(tx.DeleteSent(until)) }))
		if got := ann.outcomes(p); len(got) != want {
			t.Errorf("the post has the copies %v, want %d", got, want)
		}
	}
	settle(bob, ann)
	keep(w.now.Load(), 2)
	w.now.Add(60)
	settle(cat, ann)
	keep(w.now.Load()-1, 2)
	keep(w.now.Load(), 0)
	ann.withdraw(p, ann)
	bob.pull()
	bob.wantHistory("withdrawn by ann")
}
