package mention

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func mentionRoom() roomstate.Room {
	return roomstate.Room{Name: "work", Title: "team", Members: []roomstate.Member{{ACEID: "a", Name: "ann"}, {ACEID: "b", Name: "bob"}}}
}

func TestTheAuthorCountsOnlyMentionsThatOthersRecognise(t *testing.T) {
	for text, want := range map[string]bool{"@bob": true, "@team/bob": true, "@work/bob": false, "@types/bob": false, "@ann": false} {
		if got := OfOthers(mentionRoom(), "a", text); got != want {
			t.Errorf("%q: %t, want %t", text, got, want)
		}
	}
}

// describe returns the mentions of a text, and then each unmatched word after "?", or after "!"
// for a former member, with the similar name after ">".
func describe(m Mentions) string {
	var words []string
	for _, found := range m.Found {
		words = append(words, found.String())
	}
	for _, u := range m.Unmatched {
		words = append(words, strings.TrimSuffix(map[bool]string{false: "?", true: "!"}[u.Former]+u.Word+">"+u.Similar, ">"))
	}
	return strings.Join(words, " ")
}

func manyNamesRoom() roomstate.Room {
	r := mentionRoom()
	for _, name := range strings.Fields("mary mary-jane o-brien j-r-smith ann-lee zoë fred fred-2 bob-2 agent-7 kim kim-park 张三 张三丰 ユーザー 민수 สมชาย straße οδυσσευς") {
		r.Members = append(r.Members, roomstate.Member{ACEID: name, Name: name, Gone: name == "fred" || name == "kim-park"})
	}
	return r
}

func TestMentions(t *testing.T) {
	for name, texts := range map[string]map[string]string{
		"words": {
			"@bob": "bob", "hi @BOB, ok?": "bob", "(@bob).": "bob", "_@bob_": "bob", "**@bob**": "bob", "@All look": "all", "@ann and @bob, @ann": "ann bob",
			"@bob's turn": "bob", "@bob/@ann": "bob ann", "@bob/": "bob", "👍️@bob": "bob", "": "", "bob": "", "@": "", "@ bob": "",
			"@bobby": "?bobby", "@allison": "?allison", "@bob-3": "?bob-3>bob-2", "@agent": "?agent>agent-7", "@b\u043eb": "?b\u043eb>bob",
		},
		"agents": {
			"@bob+Backend?": "bob+backend", "ask @bob+api.": "bob+api", "@all+ci @bob+v1.2 @bob+web": "all+ci bob+v1.2 bob+web", "@bob+": "bob",
			"@Mary Jane+ci": "mary-jane+ci", "@bob+apié": "bob", "@bob+api请看": "bob+api",
		},
		"rooms and paths": {
			"@team/bob": "bob", "@Work/Bob+ci,": "bob+ci", "@team/all": "all", "@team-2/bob": "bob", "@team/Mary Jane": "mary-jane", "@team/bobby": "?bobby",
			"@types/bob": "?types/bob>bob", "@team-02/bob": "?team-02/bob>bob", "@types/node": "", "@bob/cli": "", "@all/cli": "", "@team/bob/x": "",
			"@team/bob@18": "", "@/bob": "", "team/bob": "", "src/@bob": "", "ann@bob.example": "", "@bob@relay.example": "", "@ann@bob": "", "@eve@relay.example": "",
		},
		"the longest name": {
			"@Mary Jane please": "mary-jane", "@mary.jane": "mary-jane", "@mary-jane": "mary-jane", "@Mary\u00a0Jane": "mary-jane", "@Mary Janet": "mary", "@Mary\nJane": "mary",
			"@Mary. Jane is away": "mary", "@Mary `x` Jane": "mary", "@O'Brien": "o-brien", "@O’Brien's": "o-brien", "@J. R. Smith": "j-r-smith",
			"@bob 2 things": "bob", "@bob-2": "bob-2", "@Agent 7": "agent-7",
		},
		"former members": {"@fred": "!fred>fred-2", "@Kim Park": "!kim-park", "@kim": "kim"},
		"case and width": {"@ZOE\u0308!": "zoë", "＠ＢＯＢ＋ＣＩ": "bob+ci", "@ﾕｰｻﾞｰ": "ユーザー", "@STRASSE": "straße", "@ΟΔΥΣΣΕΥΣ": "οδυσσευς"},
		"scripts without blanks": {
			"请@张三看一下": "张三", "@张三丰你好": "张三丰", "@张三@bob": "张三 bob", "これは@bobさんへ": "bob", "@민수님": "민수", "ถาม@สมชายครับ": "สมชาย",
			"张三@bob.example": "", "见https://example.com，@张三": "张三",
		},
		"code": {
			"`@all`": "", "``a ` @all`` @bob": "bob", "`a\n@all`": "", "a ` @bob": "bob", "`a\n\n@bob`": "bob", "\\`@bob`": "bob", "```@all``` @bob": "bob",
			"```go\n@all\n\n@ann\n```\n@bob": "bob", "~~~\n@all\n```\n@ann": "", "````\n```\n@all\n````\n@bob": "bob", "```\n@all```\n@bob": "bob",
			"log:\n\n    @all\n    @ann\n@bob": "bob", "hi\n    @bob": "bob", "- a\n\n    @bob": "bob", "1. ```\n   @all\n   ```\n2. @bob": "bob",
		},
		"quotations": {"> @all\n@bob why?": "bob", " >> @all": "", "- > @all": "", "＞＠all": "", "a > @bob": "bob", "> ```\n@bob": "bob"},
		"URLs":       {"https://example.com/@bob": "", "https://example.com/?to=@all @bob": "bob", "www.example.com/é#@all": "", "<https://example.com>@bob": "bob"},
		"escapes":    {`\@all`: "", `\＠all`: "", `\\@bob`: "bob"},
	} {
		t.Run(name, func(t *testing.T) {
			for text, want := range texts {
				if got := describe(Find(manyNamesRoom(), text)); got != want {
					t.Errorf("%q: %q, want %q", text, got, want)
				}
			}
		})
	}
}

func TestAgentNameMayEndWithPunctuation(t *testing.T) {
	if got := fmt.Sprint(Find(mentionRoom(), "ask @bob+api.").Found[0].Spellings()); got != "[api. api]" {
		t.Error(got)
	}
}

func TestMentionable(t *testing.T) {
	r := mentionRoom()
	r.Members = append(r.Members, roomstate.Member{ACEID: "f", Name: "fred", Gone: true})
	if got := fmt.Sprint(Candidates(r, "a")); got != "[bob all]" {
		t.Error(got)
	}
}

func FuzzMentions(f *testing.F) {
	f.Add("@bob+a. x@all \xff@@")
	f.Add("> q\n```\n@all\n```\n- `a` \\@ann @Mary Jane+ci https://x/@bob 请＠张三 @team/fred")
	r := manyNamesRoom()
	f.Fuzz(func(t *testing.T, text string) {
		got := Find(r, text)
		if len(got.Unmatched) > maxUnmatched || len(got.Found) > (len(r.Members)+1)*(maxMentionedAgents+1) {
			t.Fatalf("too many: %s", describe(got))
		}
		for _, m := range got.Found {
			if m.Member.Gone || m.Agent != "" && !threadid.IsAgentName(m.Agent) {
				t.Fatalf("found %+v", m)
			}
			if again := describe(Find(r, "@"+m.String())); again != m.String() {
				t.Fatalf("@%s is read as %s", m, again)
			}
		}
		if quoted := describe(Find(r, "> "+strings.ReplaceAll(text, "\n", "\n> "))); quoted != "" {
			t.Fatalf("its quotation mentions %s", quoted)
		}
		if !OfMember(r, "b", "@bob hi\n\n"+text) {
			t.Fatal("it hides an earlier mention")
		}
	})
}
