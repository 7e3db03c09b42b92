package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

func TestWithdrawAndShare(t *testing.T) {
	s := newTeam(t)
	link := s.form("2", "bob")
	s.run("ann send team welcome")
	copyID := s.run("bob send team hunter2 --jq .message_id")
	postID := s.run("ann room read team --jq .[]|select(.direction==\"in\")|.post_id")
	s.says(apperr.ExitNotAllowed, "only its author or the room's owner", "bob room withdraw "+s.run("ann room read team --jq .[]|select(.direction==\"out\")|.post_id"))
	s.says(apperr.ExitPermanent, "ace room read", "bob room withdraw 00000000")

	// A member gets the posts of the second in which it joins from their authors.
	s.Ahead.Add(1)
	s.run("cy join --yes --no-wait " + link)
	s.says(0, "room share team cy --last 50", "ann pull")
	s.run("cy pull")
	s.says(apperr.ExitUsage, "--last 50", "ann room share team cy")
	s.says(apperr.ExitNotAllowed, "another present member", "ann room share team ann --last 1")
	s.says(0, "Shared 2 posts with team/cy", "ann room share team cy --last 50")
	s.says(0, "team/ann shared 2 earlier posts with team/cy", "bob room read team --all")
	if shown := s.run("cy room read team"); !strings.Contains(shown, "hunter2") || strings.Count(shown, "Shared by team/ann") != 2 {
		t.Errorf("the newcomer reads:\n%s", shown)
	}
	if got := s.run("cy room read team --jq .[]|.state+.peer_name"); got != "sharedteam/ann\nsharedteam/ann" {
		t.Errorf("a program takes the shared posts for: %s", got)
	}
	if inbox := s.run("cy inbox list"); inbox != "" {
		t.Errorf("the newcomer's inbox has:\n%s", inbox)
	}
	s.says(apperr.ExitPermanent, "only shared it with you", "cy reply "+postID+" thanks")
	for query, want := range map[string]string{"HUNTER2": "sharedteam/annteam/bob", "from:team/bob": "sharedteam/annteam/bob", "hunter2 is:unread": "", "hunter3": ""} {
		if got := s.Try(args("cy search " + query + " --jq .[]|.state+.peer_name+.shared.untrusted.author_name")...).Out; strings.TrimSpace(got) != want {
			t.Errorf("the search for %s finds %q", query, got)
		}
	}
	other := s.run("cy room read team --jq .[]|select(.shared.untrusted.author_name!=\"team/bob\").post_id")
	s.says(0, "deleted 1 message", "cy trash delete --yes "+other[:8])
	if shown := s.run("cy room read team"); strings.Count(shown, "Shared by team/ann") != 1 {
		t.Errorf("after a deletion, the newcomer reads:\n%s", shown)
	}

	s.Env["ACE_SENDER"] = "agent"
	s.says(apperr.ExitNotAllowed, "cannot share", "ann room share team cy --last 1")
	s.says(apperr.ExitNotAllowed, "only the posts that it has written", "ann room withdraw "+postID)
	s.says(apperr.ExitNotAllowed, "only the posts that it has written", "bob room withdraw "+postID)
	s.Env["ACE_AGENT"] = "ci"
	agents := s.run("ann send team draft --jq .message_id")
	s.Env["ACE_AGENT"] = "docs"
	s.says(apperr.ExitNotAllowed, "only the posts that it has written", "ann room withdraw "+agents)
	s.Env["ACE_AGENT"] = "ci"
	s.says(0, "Withdrew post", "ann room withdraw "+agents)
	delete(s.Env, "ACE_AGENT")
	delete(s.Env, "ACE_SENDER")

	s.says(0, "Withdrew post "+postID[:8], "bob room withdraw "+copyID[:8])
	s.says(0, "asked again", "bob room withdraw "+postID)
	for _, name := range []string{"ann", "bob", "cy"} {
		if shown := s.run(name + " room read team --all"); strings.Contains(shown, "hunter2") || !strings.Contains(shown, "withdrew a post") {
			t.Errorf("%s reads:\n%s", name, shown)
		}
		if found := s.Try(args(name + " search hunter2 in:all")...).Out; found != "" {
			t.Errorf("%s finds %s", name, found)
		}
		s.says(apperr.ExitPermanent, "was withdrawn by", name+" read "+postID[:8])
	}
	s.says(apperr.ExitPermanent, "was withdrawn by team/bob", "ann reply "+copyID+" why")
	s.says(apperr.ExitPermanent, "was withdrawn by you", "bob trace "+postID)
	if r := s.Try(args("ann trace " + copyID)...); !strings.Contains(r.Err, "was withdrawn by team/bob") {
		t.Errorf("the trace of a withdrawn post: %+v", r)
	}
}
