package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// eachTeam runs test for the releases that record_team.sh has recorded.
func eachTeam(t *testing.T, test func(t *testing.T, r release)) {
	eachRelease(t, func(t *testing.T, r release) {
		dir := filepath.Join(string(r), "team")
		if _, err := os.Stat(dir); err != nil {
			t.Skip("this release has no signed rosters")
		}
		test(t, release(dir))
	})
}

// TestTeam lists a transferred room with its withdrawn and shared posts, a token and a session.
func TestTeam(t *testing.T) {
	eachTeam(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		s.replay(r.read(t, "home.txtar"), "")
		s.expect("An early post", "--as", "dave", "room", "read", "team", "--jq", `.[] | select(.state == "shared") | .untrusted.body.message`)
		s.expect("2", "--as", "dave", "inbox", "--jq", `map(select(.untrusted.body.message | test("nnounced"))) | length`)
		if news := s.run("--as", "dave", "wait", "news", "--agent", "review"); !strings.Contains(news, "1 ") {
			t.Errorf("the agent has heard of one of two messages, and is now told %q", news)
		}
	})
}

// TestTeamCatchesUp delivers the withdrawal and the leave that Carol had not fetched.
func TestTeamCatchesUp(t *testing.T) {
	eachTeam(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		relay, url := s.openRelay()
		defer relay.Close()
		var members []*core.Endpoint
		for _, name := range []string{"alice", "bob", "carol", "dave"} {
			members = append(members, s.openEndpoint(name, url, relay.Handler(), file.Manifest(),
				func(e *core.Endpoint) feature.Hooks { return room.Rooms{Endpoint: e}.Hooks() }))
		}
		exchange(t, members...)
		for _, member := range members[1:] {
			team, _, err := room.Rooms{Endpoint: member}.Find(t.Context(), "team")
			check(t, err)
			if team.Owner != members[1].ACEID() || len(team.Present()) != 3 || team.Has(members[0].ACEID()) {
				t.Errorf("a member has the room %+v", team)
			}
		}
		s.expect("An early post", "--as", "carol", "inbox", "--jq", ".[].untrusted.body.message")
	})
}

func TestConfinedTokenAndWebSession(t *testing.T) {
	eachTeam(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		dir := s.path("home/identities/bob")
		job, err := token.In(dir).Verify(strings.TrimSpace(readFile(t, s.path("job.token"))), s.now)
		if err != nil || !strings.HasPrefix(job.Only, "room/") {
			t.Errorf("the recorded token gives %+v, %v", job, err)
		}
		_, cookie, _ := strings.Cut(strings.TrimSpace(readFile(t, s.path("cookie"))), "=")
		_, err = signin.In(dir).Verify(signin.Site{Origin: "https://ace.example", Public: true}, []signin.Credentials{{Cookie: cookie}}, s.now)
		check(t, err)
	})
}
