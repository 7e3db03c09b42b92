package journey

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
)

// timeline returns the entries of ace room read, by word.
func (p *person) timeline(room string) map[string]entry {
	entries := map[string]entry{}
	for _, e := range queryOptional[[]entry](p, fault.UnknownPeer, "room", "read", room, "--limit", "0") {
		if _, repeated := entries[e.word()]; repeated && e.word() != "" {
			p.w.report("arrival", "a post is shown twice", "%s has %s twice in %s", p, e.word(), room)
		}
		entries[e.word()] = e
	}
	delete(entries, "")
	return entries
}

// view is what one front end shows of a room.
type view struct {
	name, text string
	hasIDs     bool
}

// compareViews checks that all front ends show the same posts and counts. Some of them receive
// messages, so a post counts only if ace room read agrees on it before and after.
func (p *person) compareViews(room string) {
	id := p.showRoom(room).ID
	if id == "" {
		return
	}
	p.stopAPI()
	before := p.timeline(room)
	unread, archived := p.compareCounts(room)
	var found strings.Builder
	for _, e := range query[[]entry](p, "search", "word") {
		if e.Room == room {
			fmt.Fprintln(&found, e.word(), e.id())
		}
	}
	views := []view{{"ace search", found.String(), true}}
	arguments := fmt.Sprintf(`{"action": "conversation", "from": %q, "limit": 50, "maxBytes": 500000}`, room)
	conversation, _ := p.callMCP("", "ace_inbox", arguments) // a failure lacks the posts
	views = append(views, view{"MCP", conversation, true})
	if token := p.createToken("viewer"); token != "" && p.startAPI() {
		text, _ := p.callAPI(token, "ace_inbox", arguments)
		views = append(views, view{"the API", text, true})
	}
	p.stopAPI()
	p.run("token", "revoke", "viewer", "--yes")
	rows := map[string]string{} // the room in each list of conversations, before anything marks it as seen
	b := p.openPage()
	if b != nil {
		defer b.stop()
		b.get("activity")
		rows["the page"] = regexp.MustCompile(`(?s)<a href="[^"]*/room/` + id + `.*?</li>`).FindString(b.get("conversations"))
	}
	row, text, inArchive := p.readInTUI(room)
	rows["the TUI"], views = row, append(views, view{"the TUI", text, false})
	if b != nil {
		views = append(views, view{"the page", b.readRoom(id), false})
		b.stop()
	}
	views = append(views, view{"the terminal", p.run("room", "read", room, "--limit", "0", "--time", "unix").out, false})
	p.compareTimes(views)
	after := p.timeline(room)
	for name, row := range rows {
		want := unread
		if name == "the TUI" && inArchive {
			want = archived
		}
		if count := newCount(row); row != "" && count != want && want >= 0 && len(before) == len(after) {
			p.w.report("agreement", name+" has another unread count", "%s: the commands have %d in that folder, but it has %d", p, want, count)
		}
	}
	for _, m := range p.w.messages {
		e, was := before[m.word]
		if _, is := after[m.word]; was != is || m.room != room {
			continue
		}
		for _, v := range views {
			switch shown := strings.Contains(v.text, m.word); {
			case was && !shown:
				p.w.report("agreement", v.name+" lacks a post", "ace room read shows %s to %s in the state %s", m.word, p, e.State)
			case shown && !was && m.withdrawer == nil && !m.deleted[p]:
				p.w.report("agreement", v.name+" has an additional post", "ace room read does not show %s to %s", m.word, p)
			case shown && was && v.hasIDs && !strings.Contains(v.text, e.id()):
				p.w.report("agreement", v.name+" has another ID", "%s has %s as %s", p, m.word, e.id())
			}
		}
		if was && e.State != "shared" && e.id() != m.id {
			p.w.report("agreement", "members have different IDs", "%s is %s for %s, and %s for its author", m.word, e.id(), p, m.id)
		}
	}
}

type roomCount struct {
	Name   string
	Unread int
}

var newBadge = regexp.MustCompile(`(\d+)(?:<span class="spoken">)? new`)

func newCount(row string) (count int) {
	if match := newBadge.FindStringSubmatch(row); match != nil {
		count, _ = strconv.Atoi(match[1]) // it has only digits
	}
	return count
}

// compareCounts compares the commands' counts. It returns the room's unread posts in the inbox and in
// the archive, or -1 if they change meanwhile.
func (p *person) compareCounts(room string) (inbox, archive int) {
	listed, unhandled := query[[]roomCount](p, "room", "list"), query[[]json.RawMessage](p, "inbox", "list", "--unread", "--in", "all", "--limit", "0")
	status := query[struct {
		Unread int
		Rooms  []roomCount
	}](p, "status")
	if !slices.Equal(listed, query[[]roomCount](p, "room", "list")) {
		return -1, -1
	}
	for _, r := range status.Rooms {
		if !slices.Contains(listed, r) {
			p.w.report("agreement", "the unread counts of a room differ", "%s: status has %v, and room list %v", p, r, listed)
		}
	}
	if again := query[[]json.RawMessage](p, "inbox", "list", "--unread", "--in", "all", "--limit", "0"); len(again) == len(unhandled) && status.Unread != len(unhandled) {
		p.w.report("agreement", "the counts of unhandled messages differ", "%s: status has %d, and inbox list %d", p, status.Unread, len(unhandled))
	}
	i := slices.IndexFunc(listed, func(r roomCount) bool { return r.Name == room })
	if i < 0 {
		return -1, -1
	}
	// A room's count includes the archive, but a list of conversations shows one folder.
	archived := slices.DeleteFunc(query[[]entry](p, "search", "is:unread", "in:archive"), func(e entry) bool { return e.Room != room })
	return listed[i].Unread - len(archived), len(archived)
}
