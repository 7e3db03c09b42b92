package roomcmd_test

import (
	"strings"
	"testing"
)

func TestSharedListSkipsTheSender(t *testing.T) {
	s := newTeam(t)
	s.Must("init", "--yes", "--name", "ann", "--relay", "dev", "--handle", "ann")
	s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--handle", "bob", "--contact", "open", "--accept", "text")
	s.run("ann connect @bob@" + s.host)
	s.run("bob pull")
	s.run("ann pull")
	for _, self := range []string{"@ann@" + s.host, s.run("ann status --jq .ace_id")} {
		s.Must("config", "set", "lists.all", `["`+self+`", "@bob@`+s.host+`"]`)
		if out := s.run("ann send --to all Friday --json"); strings.Count(out, `"message_id"`) != 1 {
			t.Errorf("with %s in the list: %s", self, out)
		}
	}
	s.says(0, `"messages":2`, "bob pull --json")
}
