package mailbox

import (
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func TestAPostIsDatedByItsWriting(t *testing.T) {
	t.Parallel()
	const arrived = 1000
	for name, c := range map[string]struct{ written, signed, want int64 }{
		"fetched late":            {100, 100, 100},
		"copy for a late member":  {100, 900, 100},
		"no time in the thread":   {0, 200, 200},
		"author's clock is ahead": {5000, 5000, arrived},
		"no time at all":          {0, 0, arrived},
	} {
		post := threadid.Post{Room: threadid.NewRoomID(), Roster: 1, ID: threadid.NewPostID(), WrittenAt: c.written}
		m := store.Message{ThreadID: post.String(), SentAt: c.signed, ReceivedAt: arrived}
		equal(t, name, m.TimeOfWriting(), c.want)
	}
}

// orderOf returns the indexes of messages in the order of a screen.
func orderOf(messages []Message) (order []int) {
	for i := range messages {
		messages[i].Position = Position(i)
	}
	for _, m := range (Window{Messages: messages}).InOrderOfWriting() {
		order = append(order, int(m.Position))
	}
	return order
}

func TestOrderOfWriting(t *testing.T) {
	t.Parallel()
	in := func(written int64) Message { return Message{WrittenAt: written, At: 9000} }
	out := func(at int64) Message { return Message{Outgoing: true, At: at} }
	for name, c := range map[string]struct {
		arrived []Message
		want    []int
	}{
		"overtaken by its correction": {[]Message{in(1000), in(2001), out(2002), in(2000)}, []int{0, 3, 1, 2}},
		"same second":                 {[]Message{in(1000), in(1000)}, []int{0, 1}},
		"fetched after an own one":    {[]Message{out(5000), in(1000), in(1001)}, []int{1, 2, 0}},
		"answer by a slow clock":      {[]Message{out(5000), in(4760)}, []int{0, 1}},
		"own clock was ahead":         {[]Message{out(99000), out(8000), in(9000)}, []int{0, 1, 2}},
	} {
		equal(t, name, orderOf(c.arrived), c.want)
	}

	backdated := append(slices.Repeat([]Message{in(5000)}, 100), in(1))
	equal(t, "the place of a backdated message", slices.Index(orderOf(backdated), 100), 100-maxMove)
}
