package room_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestARestoredMemberGetsTheWithdrawalsAgain(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	first, second := bob.post("first"), bob.post("second")
	settle(team...)
	restore, restoreAgain := cat.backup(), cat.backup()
	bob.withdraw(first, bob)
	ann.withdraw(second, bob)
	settle(team...)
	restore()
	cat.wantPosts("first", "second")
	settle(cat, ann, bob)
	cat.wantHistory("withdrawn by bob", "withdrawn by ann")

	// A second request is answered a day after the first.
	restoreAgain()
	settle(cat, ann, bob)
	cat.wantPosts("first", "second")
	w.now.Add(day)
	w.meet(ann, bob, cat)
	cat.wantPosts()
}

func TestTheOwnerRemindsARestoredAuthorOfItsWithdrawal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	secret := bob.post("secret")
	settle(team...)
	restore := bob.backup()
	bob.withdraw(secret, bob)
	settle(team...)
	dan := ann.admit("dan", bob, cat)
	restore()
	settle(bob, cat, dan)
	bob.wantHistory("post by bob", "reported by cat")
	settle(ann, bob)
	bob.wantHistory("withdrawn by ann")
	for _, u := range []*user{ann, cat} {
		u.wantHistory("withdrawn by bob")
	}
}

func TestARestoredOwnerDoesNotShareWhatItHasWithdrawn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	ann.post("stays")
	w.now.Add(1)
	secret := ann.post("secret")
	w.now.Add(1)
	spam := bob.post("spam")
	settle(team...)
	restore := ann.backup()
	ann.withdraw(secret, ann)
	ann.withdraw(spam, bob)
	settle(team...)
	restore()
	settle(ann, cat)
	settle(team...)

	// A member's word deletes nothing, and does not count for a post from after the restore.
	w.now.Add(1)
	cat.sendWithdrawal(ann, ann.post("later"), ann, "sharer")
	ann.pull()
	dan := ann.admit("dan", bob, cat)
	ann.share(dan, 10)
	dan.pull()
	dan.wantHistory("ann via ann: stays", "ann via ann: later", "ann shared 2 with dan")
	ann.withdraw(secret, ann)
	ann.wantHistory("post by ann", "withdrawn by ann", "post by bob", "reported by cat", "post by ann", "ann shared 2 with dan")
}

func TestAPostWrittenOfflineKeepsItsCorrectionOnceTheClockIsSet(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob, dan := team[0], team[1], w.add("dan")
	w.now.Add(300)
	restart := func(offset int64) {
		w.must(bob.Close())
		bob.config.Clock = func() int64 { return w.now.Load() + offset }
		bob.open()
	}
	restart(120)
	bob.post("before") // it is queued before any request
	settle(bob, ann)
	w.now.Add(5)
	dan.join(ann.link(1))
	ann.pull()
	restart(0)
	settle(dan, ann, bob)
	ann.wantPosts("before")
	dan.wantPosts()
}

func TestAWrongClockDoesNotChangeWhatANewcomerGets(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct{ owner, author int64 }{
		"fast author": {author: 120}, "slow author": {author: -120}, "slow owner": {owner: -120},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob")
			ann, bob, dan := team[0], team[1], w.add("dan")
			w.now.Add(300)
			for u, offset := range map[*user]int64{ann: c.owner, bob: c.author} {
				w.must(u.Close())
				u.config.Clock = func() int64 { return w.now.Load() + offset }
				u.open()
			}
			bob.post("before")
			w.now.Add(5)
			dan.join(ann.link(1))
			ann.pull()
			w.now.Add(5)
			bob.post("after")
			settle(dan, ann, bob)
			dan.wantPosts("after")
		})
	}
}
