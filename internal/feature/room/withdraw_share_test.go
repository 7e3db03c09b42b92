package room_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (u *user) withdraw(p room.Post, author *user) room.Withdrawal {
	u.t.Helper()
	w, err := u.rooms().Withdraw(u.t.Context(), p.IDFor(author.ACEID()), room.Caller{})
	u.must(err)
	return w
}

func (u *user) share(to *user, last int) room.Share {
	u.t.Helper()
	s, err := u.rooms().Share(u.t.Context(), u.room().ID, to.ACEID(), last)
	u.must(err)
	return s
}

// admit adds a member to the room of its owner u.
func (u *user) admit(name string, others ...*user) *user {
	u.now.Add(60)
	added := u.add(name)
	added.join(u.link(1))
	settle(append([]*user{u, added}, others...)...)
	return added
}

// wantHistory compares the posts, marks and shares of the timeline, oldest first.
func (u *user) wantHistory(want ...string) {
	u.t.Helper()
	in := u.room()
	entries, err := u.rooms().Entries(u.t.Context(), room.Span{RoomID: in.ID, After: room.FirstPlace, Before: room.LastPlace})
	u.must(err)
	name := func(id string) string { m, _ := in.Member(id); return m.Name }
	var got []string
	for _, e := range entries {
		switch e.Kind {
		case room.EntryPost:
			got = append(got, "post by "+name(e.Member))
		case room.EntryWithdrawn:
			got = append(got, "withdrawn by "+name(e.Detail))
		case room.EntrySharedPost:
			p, _, err := u.rooms().SharedPost(u.t.Context(), e.Ref)
			u.must(err)
			got = append(got, fmt.Sprintf("%s via %s: %s", name(p.Author), name(p.Sharer), p.Text))
		case room.EntryShared:
			posts, to := e.Share()
			got = append(got, fmt.Sprintf("%s shared %d with %s", name(e.Member), posts, name(to)))
		case room.EntryWithdrawalUnconfirmed:
			got = append(got, "unconfirmed by "+name(e.Member))
		case room.EntryWithdrawalReported:
			got = append(got, "reported by "+name(e.Member))
		case room.EntrySkipped:
			got = append(got, "skipped "+name(e.Member))
		case room.EntryFileRefused:
			got = append(got, e.Detail+" from "+name(e.Member))
		case room.EntryShareFailed:
			got = append(got, name(e.Member)+": "+e.Detail)
		}
	}
	if !slices.Equal(got, want) {
		u.t.Errorf("%s has the history %q, want %q", u.name, got, want)
	}
}

func (u *user) count(query string) (n int64) {
	u.t.Helper()
	u.must(u.FeatureHost().View(u.t.Context(), func(tx *feature.Tx) error {
		_, err := tx.Row("SELECT count(*) FROM "+query, nil, &n)
		return err
	}))
	return n
}

func (u *user) sendWithdrawal(to *user, p room.Post, author *user, as string) string {
	return u.sendControl(to, "ace-toolkit:room:withdraw:2", fmt.Sprintf(`{"room":%q,"author":%q,"post":%q,"as":%q}`, p.Room, author.ACEID(), p.ID, as))
}

func (u *user) sendShare(to *user, author, text string, keys ...string) string {
	var posts []map[string]any
	for _, key := range keys {
		posts = append(posts, map[string]any{"author": author, "post": key, "writtenAt": u.now.Load(), "text": text})
	}
	body, err := json.Marshal(map[string]any{"room": u.room().ID, "share": strings.Repeat("0", 16), "posts": posts})
	u.must(err)
	return u.sendControl(to, "ace-toolkit:room:share:2", string(body))
}

func TestTheAuthorAndTheOwnerWithdrawAPost(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	var posts []room.Post
	for _, text := range []string{"mistake", "spam", "stays"} {
		w.now.Add(1)
		posts = append(posts, bob.post(text))
	}
	settle(team...)
	if _, err := cat.rooms().Withdraw(t.Context(), posts[2].IDFor(bob.ACEID()), room.Caller{}); !errors.Is(err, room.ErrNotAuthor) {
		t.Errorf("another member's withdrawal: %v", err)
	}
	for _, as := range []string{"author", "owner", "sharer"} {
		cat.sendWithdrawal(ann, posts[2], bob, as)
		cat.sendWithdrawal(bob, posts[2], bob, as)
	}
	if told := bob.withdraw(posts[0], bob).Told; len(told) != 2 {
		t.Errorf("bob has told %q", told)
	}
	ann.withdraw(posts[1], bob)
	settle(team...)
	for _, u := range team {
		u.wantHistory("withdrawn by bob", "withdrawn by ann", "post by bob")
		if n := u.count("room_task WHERE body <> ''"); n != 0 {
			t.Errorf("%s has %d tasks", u.name, n)
		}
		if again := u.withdraw(posts[0], bob); !again.Repeated || (len(again.Told) == 2) != (u != cat) {
			t.Errorf("%s repeats the withdrawal: %+v", u.name, again)
		}
	}
	cat.wantPosts("stays")
	if copies := bob.count("room_copy"); copies != 2 {
		t.Errorf("bob has %d copies", copies)
	}
}

func TestAnUnprovenOwnerCannotWithdrawKeptPosts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	shared := ann.post("shared")
	cat := ann.admit("cat", bob)
	ann.share(cat, 1)
	team = append(team, cat)
	bob.nameEachOther(cat)
	kept := ann.post("kept")
	settle(team...)
	rejoin := func(owner *user) {
		w.now.Add(60)
		w.must(owner.rooms().Invite(t.Context(), owner.room().ID, cat.ACEID()))
		settle(team...)
		w.must(cat.rooms().Accept(t.Context(), cat.invitations()[0], "", "cat"))
		settle(team...)
		cat.wantOwner(owner)
	}

	// The owner whom cat has followed before keeps its rights.
	spam := bob.post("spam")
	settle(team...)
	ann.nameEachOther(cat)
	cat.leave()
	settle(team...)
	rejoin(ann)
	ann.withdraw(spam, bob)
	settle(team...)
	cat.wantPosts("kept")

	// Cat cannot tell this transfer from the claim of a former member.
	cat.leave()
	settle(team...)
	ann.handOver(bob)
	settle(team...)
	rejoin(bob)
	later := ann.post("later")
	settle(team...)
	for _, p := range []room.Post{shared, kept, later} {
		bob.withdraw(p, ann)
	}
	settle(team...)
	cat.wantPosts("kept")
	if n := cat.count("room_shared"); n != 1 {
		t.Errorf("cat has %d shared posts", n)
	}
}

func TestTheKeyOfAWithdrawnPostStaysInUse(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	for _, by := range team {
		p, err := bob.tryPost(t.Context(), core.OutMessage{Type: profile.TextType, Body: profile.TextBody("mistake"), RequestID: by.name})
		w.must(err)
		settle(team...)
		by.withdraw(p, bob)
		settle(team...)
		if _, err := bob.rooms().NewPost(t.Context(), p.Room, "", by.name); !errors.Is(err, room.ErrWithdrawn) {
			t.Errorf("a repetition after the withdrawal by %s: %v", by.name, err)
		}
	}
	w.pass(31, team...)
	w.must(errOf(bob.rooms().NewPost(t.Context(), ann.room().ID, "", "bob")))
}

func TestAWithdrawalStopsCopiesAndOutlastsAnAbsence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	arrived := ann.post("arrived")
	settle(team...)
	w.now.Add(1)
	ann.cutOff(bob.config.Relay)
	ann.withdraw(ann.post("queued"), ann)
	ann.withdraw(arrived, ann)
	ann.cutOff("")
	w.pass(18, ann)
	w.meet(team...)
	bob.wantHistory("withdrawn by ann")
	bob.wantPosts()
}

func TestTheUserIsToldOfAnUnconfirmedWithdrawal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		then    func(ann, bob, cat *user)
		days    int64
		deleted bool
	}{
		"the member is removed": {then: func(ann, bob, cat *user) { ann.remove(cat); settle(bob, ann) }, days: 9},
		"the author leaves":     {then: func(_, bob, _ *user) { bob.leave() }, days: 9},
		"the task expires": {then: func(_, bob, _ *user) { // bob's keys do not last 400 days
			bob.must(bob.FeatureHost().Update(bob.t.Context(), func(tx *feature.Tx) error {
				return errOf(tx.Exec("UPDATE room_task SET expires_at = ? WHERE body <> ''", tx.Now+day))
			}))
		}, days: 9},
		"the member is erased": {then: func(_, bob, cat *user) { bob.must(errOf(bob.EraseContact(bob.t.Context(), cat.ACEID()))) }},
		"the room is deleted": {then: func(_, bob, _ *user) {
			bob.leave()
			bob.must(errOf(bob.rooms().Delete(bob.t.Context(), bob.room().ID)))
		}, days: 9, deleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat")
			ann, bob, cat := team[0], team[1], team[2]
			p := bob.post("secret")
			settle(team...)
			bob.withdraw(p, bob)
			settle(ann, bob)
			bob.wantHistory("withdrawn by bob")
			c.then(ann, bob, cat)
			w.now.Add(c.days * day)
			w.meet(bob)
			if !c.deleted {
				bob.wantHistory("withdrawn by bob", "unconfirmed by cat")
			} else if n := bob.count("news WHERE code GLOB '*may keep the post*'"); n != 1 {
				t.Errorf("bob has %d notices", n)
			}
			if n := bob.count("room_task WHERE body <> ''"); n != 0 {
				t.Errorf("bob has %d tasks", n)
			}
		})
	}
}

func TestAFormerOwnerIsToldOfARefusedWithdrawal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "cat", "bob")
	ann, cat, bob := team[0], team[1], team[2]
	p := bob.post("secret")
	settle(team...)
	ann.cutOff(w.relays[1])
	ann.withdraw(p, bob)
	ann.pull()
	ann.handOver(bob)
	settle(ann, bob)
	bob.post("news")
	settle(bob, cat)
	cat.wantOwner(bob)

	ann.cutOff("")
	w.now.Add(hour)
	ann.run()
	settle(team...)
	ann.wantHistory("withdrawn by ann", "post by bob", "unconfirmed by cat")
	bob.withdraw(p, bob)
	settle(team...)
	cat.wantPosts("news")
}

func TestAWithdrawalThatOvertakesItsPostIsRemembered(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	draft, err := ann.rooms().NewPost(t.Context(), ann.room().ID, "", "")
	w.must(err)
	ann.sendWithdrawal(bob, draft.Post, ann, "author")
	bob.pull()
	bob.wantHistory()
	w.must(ann.send(t.Context(), []core.OutMessage{{To: bob.ACEID(), ThreadID: draft.String(), Body: profile.TextBody("late")}}))
	settle(bob, ann)
	bob.wantHistory("withdrawn by ann")
	if texts, state := bob.texts(), ann.outcomes(draft.Post)[bob.ACEID()]; len(texts) > 0 || state != core.StateDelivered || bob.count("quarantine") > 0 {
		t.Errorf("bob has %q, and the copy is %s", texts, state)
	}

	w.must(bob.FeatureHost().Update(t.Context(), func(tx *feature.Tx) error {
		_, err := tx.Exec(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
			INSERT INTO room_withdrawal SELECT NULL, i, ?1, 'author', '', ?1, 0, 0, '', '' FROM n`, ann.ACEID())
		return err
	}))
	ann.sendWithdrawal(bob, room.Post{Room: draft.Room, ID: strings.Repeat("f", 16)}, ann, "author")
	bob.pull()
	if early, oldest, applied := bob.count("room_withdrawal WHERE NOT applied"), bob.count("room_withdrawal WHERE post_id = '1'"), bob.count("room_withdrawal WHERE applied"); early != 1000 || oldest != 0 || applied != 1 {
		t.Errorf("bob keeps %d early withdrawals, %d of the oldest, and %d applied ones", early, oldest, applied)
	}
}

func TestAWithdrawalDeletesAFileAndAQuarantinedPost(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "dee")
	ann, bob, cat, dee := team[0], team[1], team[2], team[3]
	storedFiles := func(u *user) (n int) {
		w.must(filepath.WalkDir(filepath.Dir(u.config.StorePath), func(_ string, d fs.DirEntry, err error) error {
			if info, _ := d.Info(); err == nil && !strings.HasPrefix(d.Name(), "store.db") && info.Size() >= 500<<10 {
				n++
			}
			return err
		}))
		return n
	}
	cat.follow(policy.Rule{Direction: policy.In, Do: policy.Deny})
	bob.postFile()
	settle(ann, cat)
	if storedFiles(ann) != 1 || cat.count("withheld") != 1 {
		t.Fatal("the file has not arrived")
	}
	var id string
	w.must(ann.FeatureHost().View(t.Context(), func(tx *feature.Tx) error { _, err := tx.Row("SELECT id FROM post", nil, &id); return err }))
	_, err := ann.rooms().Withdraw(t.Context(), id, room.Caller{})
	w.must(err)
	settle(dee, cat, bob, ann) // dee gets the offer and the withdrawal before it downloads
	for _, u := range team {
		if files, messages := storedFiles(u), u.count("mail")+u.count("withheld"); files+int(messages) > 0 {
			t.Errorf("%s keeps %d files and %d messages", u.name, files, messages)
		}
		if u != cat { // a quarantined post has no place in the timeline
			u.wantHistory("withdrawn by ann")
		}
	}
}

func TestSharedPostsAreNoMailAndFollowAWithdrawal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.post("too old")
	w.now.Add(1)
	first := bob.post("@all one")
	w.now.Add(1)
	second := ann.post("two")
	settle(team...)
	cat := ann.admit("cat")
	w.now.Add(1)
	if s := ann.share(cat, 2); s.Posts != 2 {
		t.Errorf("the share is %+v", s)
	}
	settle(cat, ann)
	cat.wantHistory("bob via ann: @all one", "ann via ann: two", "ann shared 2 with cat")
	if n := cat.count("mail") + cat.count("news WHERE kind = 'message.received'"); n > 0 {
		t.Errorf("cat has %d messages and news", n)
	}

	bob.withdraw(first, bob) // bob has not heard of cat
	settle(ann, cat)
	cat.wantHistory("withdrawn by ann", "ann via ann: two", "ann shared 2 with cat")
	ann.withdraw(second, ann)
	settle(ann, bob, cat)
	cat.wantHistory("withdrawn by ann", "withdrawn by ann", "ann shared 2 with cat")
	bob.wantHistory("post by ann", "withdrawn by bob", "withdrawn by ann", "ann shared 2 with cat")
}

func TestAQueuedShareLosesAWithdrawnPost(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.post("stays")
	w.now.Add(1)
	secret := ann.post("secret")
	settle(team...)
	w.add("unused") // cat gets bob's relay
	cat := ann.admit("cat", bob)
	ann.cutOff(cat.config.Relay)
	ann.share(cat, 5)
	ann.withdraw(secret, ann)
	ann.cutOff("")
	w.now.Add(hour)
	w.must(ann.rooms().RetryTasks(t.Context()))
	settle(ann, cat)
	cat.wantHistory("ann via ann: stays", "ann shared 2 with cat")
}

func TestAShareNeitherReplacesNorSuppressesAPost(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	earlier := ann.post("earlier")
	bob.pull()
	w.now.Add(1)
	later, err := ann.rooms().NewPost(t.Context(), ann.room().ID, "", "")
	w.must(err)
	eve.sendShare(bob, ann.ACEID(), "invented", earlier.ID, later.ID)
	bob.pull()
	bob.wantHistory("post by ann", "ann via eve: invented")
	eve.sendWithdrawal(bob, later.Post, ann, "sharer")
	bob.pull()
	w.must(ann.send(t.Context(), []core.OutMessage{{To: bob.ACEID(), ThreadID: later.String(), Body: profile.TextBody("later")}}))
	bob.pull()

	eve.sendShare(bob, "ace:sha256:"+strings.Repeat("0", 64), "no member", strings.Repeat("1", 16))
	eve.sendShare(bob, ann.ACEID(), "twice", strings.Repeat("2", 16), strings.Repeat("2", 16))
	eve.sendShare(bob, ann.ACEID(), "malformed", "x")
	bob.pull()
	bob.wantHistory("post by ann", "post by ann")
	bob.wantPosts("earlier", "later")
}

func TestTheSharerIsToldOfARefusal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann := team[0]
	ann.post("one")
	cat := ann.admit("cat")
	roomID := cat.room().ID
	w.must(cat.FeatureHost().Update(t.Context(), func(tx *feature.Tx) error {
		_, err := tx.Exec("INSERT INTO room_shared SELECT max(seq), 'large', ?1, ?2, ?2, '', '', 0, zeroblob(32 << 20), 0 FROM room_entry", roomID, ann.ACEID())
		return err
	}))
	w.now.Add(1)
	ann.share(cat, 1)
	settle(cat, ann)
	ann.wantHistory("post by ann", "ann shared 1 with cat", "cat: full")
	cat.wantHistory("ann shared 1 with cat")

	ann.follow(policy.Rule{Direction: policy.Out, Peer: "team/cat", Do: policy.Deny})
	if _, err := ann.rooms().Share(t.Context(), roomID, cat.ACEID(), 1); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("a share that the policy denies: %v", err)
	}
}

func TestALargeShareArrivesInParts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann := w.team("ann", "bob")[0]
	var want []string
	for _, letter := range "abc" {
		w.now.Add(1)
		text := strings.Repeat(string(letter), 260000)
		ann.post(text)
		want = append(want, "ann via ann: "+text)
	}
	cat := ann.admit("cat")
	w.now.Add(1)
	ann.share(cat, room.MaxShare)
	if parts := ann.count("room_task WHERE type GLOB '*share:2'"); parts != 2 {
		t.Errorf("the share has %d parts", parts)
	}
	cat.pull()
	cat.wantHistory(append(want, "ann shared 3 with cat")...)
}

func TestErasingAPeerOrDeletingTheRoomDeletesSharedPosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	bob.post("one")
	w.now.Add(1)
	ann.post("two")
	w.now.Add(1)
	mistake := ann.post("three")
	settle(team...)
	cat := ann.admit("cat", bob)
	w.now.Add(1)
	ann.share(cat, 5)
	settle(cat, ann)
	ann.withdraw(mistake, ann)
	cat.pull()
	_, err := cat.EraseContact(t.Context(), bob.ACEID())
	w.must(err)
	cat.wantHistory("ann via ann: two", "withdrawn by ann", "ann shared 3 with cat")

	roomID := cat.room().ID
	cat.share(ann, 1)
	w.must(cat.rooms().Leave(t.Context(), roomID))
	_, err = cat.rooms().Delete(t.Context(), roomID)
	w.must(err)
	for _, table := range []string{"room_shared", "room_withdrawal", "room_share_post", "room_entry", "outbox WHERE type GLOB '*share:2'"} {
		if n := cat.count(table); n > 0 {
			t.Errorf("cat keeps %d rows of %s", n, table)
		}
	}
	cat.pull()
}

func TestAShareDoesNotBypassTheIncomingPolicy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	bob.follow(policy.Rule{Direction: policy.In, Peer: "team/eve", Do: policy.Deny})
	eve.sendShare(bob, ann.ACEID(), "from a denied sharer", strings.Repeat("1", 16))
	ann.sendShare(bob, eve.ACEID(), "by a denied author", strings.Repeat("2", 16))
	ann.sendShare(bob, ann.ACEID(), "allowed", strings.Repeat("3", 16))
	bob.pull()
	bob.wantHistory("ann via ann: allowed")
}
