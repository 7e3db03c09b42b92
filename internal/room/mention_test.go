package room

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/threadid"
)

func TestMentions(t *testing.T) {
	for text, want := range map[string]string{
		"@bob": "true []", "hi @BOB, ok?": "true []", "(@bob).": "true []", "_@bob_": "true []", "@All look": "true []", "@ann and @bob": "true []",
		"@bob+Backend?": "true [backend]", "ask @bob+api.": "true [api. api]", "@all+ci @bob+v1.2 @ann+web": "true [ci v1.2]", "@bob+": "true []",
		"@team/bob": "true []", "@Work/Bob+ci,": "true [ci]", "@team/all": "true []", "@bob/@ann": "true []", "@bob/ann": "true []",
		"@team/ann": "false []", "@team/bobby": "false []", "@/bob": "false []", "team/bob": "false []", "@src/bob/x": "false []", "ann@host/bob": "false []",
		"": "false []", "bob": "false []", "@": "false []", "@bobby": "false []", "@bob-2": "false []", "@allison": "false []", "@ bob": "false []",
		"ann@bob.example": "false []", "@bob@relay.example": "false []", "@ann@bob": "false []", "https://example.com/@bob": "false []",
	} {
		if mentioned, agents := mentions(text, "bob"); fmt.Sprint(mentioned, agents) != want {
			t.Errorf("%q: %v %v, want %s", text, mentioned, agents, want)
		}
	}
	if mentioned, _ := mentions("@ZOE\u0308!", "zoë"); !mentioned {
		t.Error("the name is not normalised")
	}
}

func FuzzMentions(f *testing.F) {
	f.Add("@bob+a. x@all \xff@@")
	f.Fuzz(func(t *testing.T, text string) {
		mentioned, agents := mentions(text, "bob")
		if mentioned && !strings.Contains(text, "@") || !mentioned && agents != nil || len(agents) > maxMentionedAgents {
			t.Fatalf("%v %q", mentioned, agents)
		}
		for _, name := range agents {
			if !threadid.IsAgentName(name) {
				t.Fatalf("%q is no name", name)
			}
		}
	})
}
