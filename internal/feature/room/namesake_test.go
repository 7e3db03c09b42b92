package room

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/proto/roster"
)

func TestNamesakeIsNotAMemberWithALongerName(t *testing.T) {
	for name, want := range map[string]bool{"mary-2": true, "mary-jane": false} {
		var r Room
		r.Members = []Member{{ACEID: "former", Name: "mary", Gone: true}, {ACEID: "present", Name: name}}
		if _, found := r.Namesake("former"); found != want {
			t.Errorf("%s counts as the namesake of mary: %v, want %v", name, found, want)
		}
	}
}

func TestOwnerNumbersNamesThatLookAlike(t *testing.T) {
	members := roster.Members{{ACEID: "b", Name: "bob"}, {Name: "bob-2"}, {Name: "mary"}, {Name: "fred", Gone: true}, {Name: "fred-2"}, {Name: "zoë"}}
	for wish, want := range map[string]string{
		"B\u043eb": "b\u043eb-3", "ｂｏｂ": "ｂｏｂ-3", "b0b": "b0b-3", "rnary": "rnary-2", "a11": "a11-2", "fr\u0435d": "fr\u0435d-3", "Bob": "bob-3", "zoe": "zoe", "rob": "rob",
	} {
		if got := distinctName(members, "new", wish); got != want {
			t.Errorf("%q becomes %q, want %q", wish, got, want)
		}
	}
	if got := distinctName(members, "b", "Robert"); got != "bob" {
		t.Errorf("a member is renamed to %q", got)
	}
}
