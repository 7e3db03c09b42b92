package room_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func (u *user) entries(s room.Span) []room.Entry {
	u.t.Helper()
	s.RoomID = u.room().ID
	if s.After == (room.Place{}) {
		s.After = room.FirstPlace
	}
	s.Before = room.LastPlace
	list, err := u.rooms().Entries(u.t.Context(), s)
	u.must(err)
	return list
}

// transcript returns the texts of the timeline's posts. It reads one post at a time.
func (u *user) transcript() string {
	u.t.Helper()
	var texts []string
	for span := (room.Span{PostsOnly: true, Limit: 1}); ; {
		page := u.entries(span)
		if len(page) == 0 {
			return strings.Join(texts, " ")
		}
		position := mailbox.Position(page[0].Position)
		found, err := mailbox.New(u.Store(), u.now.Load).At(u.t.Context(), []mailbox.Position{position})
		u.must(err)
		texts, span.After = append(texts, found[position].Text()), page[0].Place
	}
}

func TestMembersSeeOneOrderWhateverTheArrival(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "dan")
	ann, bob, readers := team[0], team[1], team[2:]
	roomID, now := ann.room().ID, w.now.Add(100)*1000
	at := func(millis int64, answers room.Post) room.Post {
		return room.Post{Room: roomID, ID: threadid.NewPostIDAt(millis), WrittenAt: millis / 1000, ReplyTo: answers.ID}
	}
	question := at(now-5000, room.Post{})
	answer := at(now-60_000, question) // its author's clock is behind
	type written struct {
		author *user
		post   room.Post
		text   string
	}
	posts := []written{
		{bob, at(now-9900, room.Post{}), "one"}, {ann, at(now-9800, room.Post{}), "two"}, {bob, at(now-9700, room.Post{}), "three"},
		{ann, question, "question"}, {bob, answer, "answer"}, {ann, at(now-50_000, answer), "thanks"},
		{bob, at(now-1000, room.Post{}), "last"},
	}
	for _, reader := range readers {
		for _, p := range posts {
			p.author.write(reader, p.post.String(), p.text)
			reader.pull()
		}
		if got, want := reader.transcript(), "one two three question answer thanks last"; got != want {
			t.Errorf("%s reads %q, want %q", reader.name, got, want)
		}
		slices.Reverse(posts)
	}
}

func TestClaimedTimesAndAnswersCannotBreakTheTimeline(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	roomID, future := ann.room().ID, w.now.Load()+day
	x, y, z := threadid.NewPostID(), threadid.NewPostID(), threadid.NewPostID()
	for i, p := range []room.Post{{ID: threadid.NewPostIDAt(future * 1000), WrittenAt: future}, {ID: x, ReplyTo: y}, {ID: y, ReplyTo: x}, {ID: z, ReplyTo: z}} {
		p.Room = roomID
		ann.write(bob, p.String(), []string{"future", "x", "y", "z"}[i])
		bob.pull()
		w.now.Add(1)
	}
	if got := bob.transcript(); got != "future y x z" {
		t.Errorf("bob reads %q", got)
	}
}

func TestTimelineFollowsFilingAndDeletion(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	for _, text := range []string{"archived", "trashed", "deleted", "kept"} {
		ann.post(text)
	}
	bob.pull()
	list, box := bob.entries(room.Span{PostsOnly: true}), mailbox.New(bob.Store(), w.now.Load)
	selected := func(i int) mailbox.Selection {
		return mailbox.Selection{Messages: []mailbox.Position{mailbox.Position(list[i].Position)}}
	}
	_, err := box.Archive(t.Context(), selected(0))
	w.must(err)
	_, err = box.Trash(t.Context(), selected(1))
	w.must(err)
	_, err = bob.DeleteMessages(t.Context(), []int64{list[2].Position})
	w.must(err)
	attention, err := bob.rooms().Attention(t.Context(), bob.room().ID)
	w.must(err)
	first, _, err := bob.rooms().FirstUnseen(t.Context(), bob.room().ID)
	w.must(err)
	if got := bob.transcript(); got != "archived kept" || attention.Unseen != 2 || first != list[3].Place {
		t.Errorf("bob reads %q, with %d unread from %v", got, attention.Unseen, first)
	}
	if trash, all := bob.entries(room.Span{Folder: "trash"}), bob.entries(room.Span{Folder: "all", PostsOnly: true}); len(trash) != 1 || len(all) != 3 {
		t.Errorf("the trash has %v, and all folders have %v", trash, all)
	}
}
