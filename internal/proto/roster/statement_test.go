package roster

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// exampleRoom returns a room of a with b and c, as a sees it.
func exampleRoom() State {
	s := State{Room: strings.Repeat("0", 32), Title: "team", Status: Joined, Version: Version{Term: 1, Number: 9}, RosterTerm: 1}
	for _, name := range []string{"a", "b", "c"} {
		s.Members = append(s.Members, Member{ACEID: wire.ACEID(strings.Repeat(name, 64)), Name: name, Relay: "https://relay.example", Joined: 5})
	}
	s.Self, s.Owner = s.Members[0].ACEID, s.Members[0].ACEID
	return s
}

func (s State) by(signer Member, term int64) *State {
	s.Self, s.Owner, s.Term = signer.ACEID, signer.ACEID, term
	return &s
}

func (s *State) transferTo(m Member) Statement {
	next, _ := Apply(*s, Transfer{m.ACEID}, 0)
	return next.lastTransfer("")
}

func checkNames(t *testing.T, s Statement) {
	var names []string
	if s.Kind == KindRoster {
		names = append(names, s.Title)
	}
	for _, m := range s.Members {
		names = append(names, Members{}.NameFor(m.ACEID, m.Name))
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
	for _, s := range []Statement{r.ownRoster().Statement, r.transferTo(b), r.removal(r.Owner, r.Version, b).Statement, r.leave(r.Version, b, 0).Statement} {
		text, _ := s.Text()
		if _, err := Decode(text); err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := Decode(text)
		if err != nil {
			if !errors.Is(err, fault.InvalidBody) {
				t.Errorf("the error has another code: %v", err)
			}
			return
		}
		if again, _ := s.Text(); !bytes.Equal(again, text) || len(s.Members) == 0 {
			t.Errorf("accepted %q", text)
		}
		if r.counts(&s) && s.Signer != r.Owner && (s.Kind != KindLeave || s.subject() != s.Signer) {
			t.Errorf("a member may state %q", text)
		}
		checkNames(t, s)
	})
}

// FuzzRoster is FuzzStatement for the roster of the first profile.
func FuzzRoster(f *testing.F) {
	r := exampleRoom()
	roster, _ := r.ComposeLegacyRoster(r.Members[1].ACEID)
	text, _ := json.Marshal(roster)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		e := GotLegacyRoster{From: r.Members[1].ACEID}
		if json.Unmarshal(text, &e.LegacyRoster) != nil {
			return
		}
		if list, err := e.statements(r.by(r.Members[2], 1)); err == nil {
			for _, s := range list {
				checkNames(t, s.Statement)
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
	for name, c := range map[string]struct {
		Statement
		want bool
	}{
		"the owner's roster":                  {r.ownRoster().Statement, true},
		"the owner's transfer":                {r.transferTo(other), true},
		"the owner's removal":                 {r.removal(owner.ACEID, r.Version, other).Statement, true},
		"a member's leave":                    {r.leave(r.Version, other, 0).Statement, true},
		"the leave of an earlier membership":  {r.leave(r.Version, earlier, 0).Statement, false},
		"a member's roster":                   {r.by(other, 1).ownRoster().Statement, false},
		"a member's roster of the next term":  {r.by(other, 2).ownRoster().Statement, false},
		"a member's transfer":                 {r.by(other, 1).transferTo(r.Members[2]), false},
		"a member's removal":                  {r.removal(other.ACEID, r.Version, owner).Statement, false},
		"a former owner's transfer":           {r.by(other, 0).transferTo(r.Members[2]), false},
		"the owner's roster of a past term":   {r.by(owner, 0).ownRoster().Statement, false},
		"the owner's transfer of a past term": {r.by(owner, 0).transferTo(other), false},
		"a transfer that skips a term":        {r.by(owner, 2).transferTo(other), false},
	} {
		if got := r.counts(&c.Statement); got != c.want {
			t.Errorf("%s counts: %t", name, got)
		}
	}
}

func TestWhichMembershipsADepartureEnds(t *testing.T) {
	t.Parallel()
	entry, term := Member{Joined: 5000, JoinedAt: 5}, int64(2)
	for name, c := range map[string]struct {
		Departure
		want bool
	}{
		"a leave of that membership":                {Departure{Left: true, Of: 5000}, true},
		"a leave of an earlier one":                 {Departure{Left: true, Of: 4000, At: 9}, false},
		"a leave of a later one":                    {Departure{Left: true, Of: 6000, At: 5}, true},
		"a higher number with an earlier time":      {Departure{Left: true, Of: 6000, At: 4}, false},
		"a removal of that membership":              {Departure{Of: 5000, Term: 2}, true},
		"a removal of a later one":                  {Departure{Of: 6000, Term: 2}, true},
		"a removal of an earlier one":               {Departure{Of: 4000, Term: 2}, false},
		"a removal by the owner of an earlier term": {Departure{Of: 5000, Term: 1}, false},
		"a removal by the owner of a later term":    {Departure{Of: 5000, Term: 3}, true},
	} {
		if got := c.Ends(entry, term); got != c.want {
			t.Errorf("%s ends it: %t", name, got)
		}
	}
}

func TestTheDigestIsTheSpecifiedOne(t *testing.T) {
	t.Parallel()
	s := State{Owner: "b", Version: Version{1, 9}, Members: Members{{ACEID: "b", Joined: 2}, {ACEID: "c", Gone: true}, {ACEID: "a", Joined: 5}}}
	// printf 'b 1 9\na 5\nb 2\n' | sha256sum
	if got := s.digest(); got != "65c8933f249862e553cda7dcd89f9cf1" {
		t.Errorf("the digest is %s", got)
	}
}

// A new owner sends a legacy roster while it has a member's descriptor from before an upgrade.
func TestAMemberAsksTheSenderOfAnUnprovenLegacyRoster(t *testing.T) {
	t.Parallel()
	s := exampleRoom()
	b := s.Members[1]
	s.Self = s.Members[2].ACEID
	roster := LegacyRoster{Room: s.Room, Title: "team", Owner: b.ACEID, Version: Version{2, 20}, Members: s.Members}
	after, err := Apply(s, GotLegacyRoster{LegacyRoster: roster, From: b.ACEID}, 1000)
	if c, _ := after.Compose(b.ACEID, NoticeState); err != nil || after.Owner != s.Owner || len(Owed(&after, b.ACEID)) != 1 || !c.Asks {
		t.Errorf("the owner is %s, and the sender gets %+v with %+v: %v", after.Owner, Owed(&after, b.ACEID), c, err)
	}
}
