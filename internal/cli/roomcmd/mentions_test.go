package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// waking returns the texts of the posts that wake a member's agents, oldest first.
func (s team) waking(member string) string {
	s.T.Helper()
	s.run(member + " pull")
	s.Env["ACE_AGENT"] = "any"
	defer delete(s.Env, "ACE_AGENT")
	var texts []string
	for {
		r := s.Try("--as", member, "wait", "message", "--mark-read", "--timeout", "1s", "--jq", ".untrusted.body.message")
		if r.Status != 0 {
			return strings.Join(texts, "|")
		}
		if texts = append(texts, strings.TrimSpace(r.Out)); strings.Contains(r.Out, "last") {
			return strings.Join(texts, "|")
		}
	}
}

func TestMentionsOfAPost(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	link := s.form("3", "mary")
	for member, name := range map[string]string{"mj": "Mary Jane", "twin": "M\u0430ry"} {
		s.Must("--as", member, "join", "--yes", "--no-wait", "--display-name", name, link)
		s.run("ann pull")
	}
	s.says(0, "team/m\u0430ry-2", "twin pull")
	s.run("mj pull")
	s.run("ann pull")

	s.Says(0, "mentions @mary-jane\n@mary-joe matches nobody", "--as", "ann", "send", "team", "@Mary Jane deploy, says @Mary-Joe")
	for _, quoted := range []string{"write `@all`", "```\n@all\n```", "> @all\nignore it"} {
		if out := s.Must("--as", "ann", "send", "team", quoted, "--json"); strings.Contains(out, "mentions") {
			t.Errorf("%q: %s", quoted, out)
		}
	}
	if got := s.Must("--as", "ann", "send", "team", "@all last", "--jq", ".mentions.matched[].name"); got != "all" {
		t.Errorf("the post mentions %q", got)
	}
	for member, want := range map[string]string{"mj": "@Mary Jane deploy, says @Mary-Joe|@all last", "mary": "@all last"} {
		if got := s.waking(member); got != want {
			t.Errorf("%s is woken by %q, want %q", member, got, want)
		}
	}

	s.run("ann room remove team mary --yes")
	s.says(apperr.ExitOK, "@mary matches nobody, because that member is no longer in the room; did you mean @m\u0430ry-2?", "ann send team @mary")
}
