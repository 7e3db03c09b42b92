package room

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func exampleRoom() Room {
	r := Room{ID: strings.Repeat("0", 32), Title: "team", State: Joined, version: version{Term: 1, Number: 9}}
	for _, name := range []string{"a", "b", "c"} {
		r.Members = append(r.Members, Member{ACEID: wire.ACEID(strings.Repeat(name, 64)), Name: name, Relay: "https://relay.example", Joined: 5})
	}
	r.Owner = r.Members[0].ACEID
	return r
}

func checkNames(t *testing.T, s statement) {
	var names []string
	if s.Kind == kindRoster {
		names = append(names, s.Title)
	}
	for _, m := range s.Members {
		names = append(names, Room{}.memberName(m.ACEID, m.Name))
	}
	for _, name := range names {
		if name == "" || termtext.Line(name) != name || strings.ContainsAny(name, "/+@. ") {
			t.Errorf("the statement gives the name %q", name)
		}
	}
}

// FuzzStatement checks that an accepted statement has one text, names that are safe to show and
// to address, and the member on which its handling relies.
func FuzzStatement(f *testing.F) {
	r := exampleRoom()
	b := r.Members[1]
	for _, s := range []statement{r.roster().statement, r.transferTo(b.ACEID), r.departure(r.Owner, b).statement, r.departure(b.ACEID, b).statement} {
		text, _ := s.text()
		if _, err := decodeStatement(text); err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := decodeStatement(text)
		if err != nil {
			if !errors.Is(err, fault.InvalidBody) {
				t.Errorf("the error has another code: %v", err)
			}
			return
		}
		if again, _ := s.text(); !bytes.Equal(again, text) || len(s.Members) == 0 {
			t.Errorf("accepted %q", text)
		}
		if r.authorises(s) && s.Signer != r.Owner && (s.Kind != kindLeave || s.Members[0].ACEID != s.Signer) {
			t.Errorf("a member may state %q", text)
		}
		checkNames(t, s)
	})
}

// FuzzRoster is FuzzStatement for the roster of the first profile.
func FuzzRoster(f *testing.F) {
	r := exampleRoom()
	f.Add(queue.Encode(legacyRoster{Room: r.ID, Title: r.Title, Owner: r.Owner, version: r.version, Members: r.Members}))
	f.Fuzz(func(t *testing.T, text []byte) {
		var roster legacyRoster
		if json.Unmarshal(text, &roster) != nil {
			return
		}
		if list, err := roster.statements(r.Members[1].ACEID, r.Members[2].ACEID); err == nil {
			for _, a := range list {
				checkNames(t, a.statement)
			}
		}
	})
}

func TestOnlyThePresentOwnerChangesARoom(t *testing.T) {
	t.Parallel()
	r := exampleRoom()
	owner, other := r.Members[0], r.Members[1]
	earlier := other
	earlier.Joined--
	by := func(signer Member, term int64) Room {
		as := r
		as.Owner, as.version.Term = signer.ACEID, term
		return as
	}
	for name, c := range map[string]struct {
		statement
		want bool
	}{
		"the owner's roster":                  {r.roster().statement, true},
		"the owner's transfer":                {r.transferTo(other.ACEID), true},
		"the owner's removal":                 {r.departure(owner.ACEID, other).statement, true},
		"a member's leave":                    {r.departure(other.ACEID, other).statement, true},
		"the leave of an earlier membership":  {r.departure(other.ACEID, earlier).statement, false},
		"a member's roster":                   {by(other, 1).roster().statement, false},
		"a member's roster of the next term":  {by(other, 2).roster().statement, false},
		"a member's transfer":                 {by(other, 1).transferTo(r.Members[2].ACEID), false},
		"a member's removal":                  {r.departure(other.ACEID, owner).statement, false},
		"a former owner's transfer":           {by(other, 0).transferTo(r.Members[2].ACEID), false},
		"the owner's roster of a past term":   {by(owner, 0).roster().statement, false},
		"the owner's transfer of a past term": {by(owner, 0).transferTo(other.ACEID), false},
		"a transfer that skips a term":        {by(owner, 2).transferTo(other.ACEID), false},
	} {
		if got := r.authorises(c.statement); got != c.want {
			t.Errorf("%s is authorised: %t", name, got)
		}
	}
}
