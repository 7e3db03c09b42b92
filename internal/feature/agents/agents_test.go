package agents

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func TestRule(t *testing.T) {
	running := []Instance{{Name: "back", id: "b1"}, {Name: "back", id: "b2"}, {Name: "front", id: "f1"}}
	instance, command := view{name: "back", instance: "b1", running: running}, view{name: "back", running: running}
	for name, c := range map[string]struct {
		route              route
		instance, commands bool
	}{
		"for nobody":                  {route{}, true, true},
		"for the name":                {route{agent: "back"}, true, true},
		"for a stopped agent":         {route{agent: "site"}, false, false},
		"for the owner":               {route{agent: unnamed}, false, false},
		"answer to this instance":     {route{agent: "back", instance: "b1"}, true, true},
		"answer to another instance":  {route{agent: "back", instance: "b2"}, false, true},
		"answer to an ended instance": {route{agent: "back", instance: "b0"}, true, true},
		"claimed by another agent":    {route{instance: "f1", holder: "front"}, false, false},
		"claim has ended":             {route{instance: "f0", holder: "front"}, true, true},
		"written to the own name":     {route{agent: "back", authorInstance: "b1"}, false, true},
	} {
		if got, want := [2]bool{instance.gets(c.route), command.gets(c.route)}, [2]bool{c.instance, c.commands}; got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestFolderName(t *testing.T) {
	if got := FolderName("/src/.My App"); got != "my-app" {
		t.Errorf("got %q", got)
	}
	long := strings.Repeat("a", 40)
	for _, pair := range [][2]string{{"前端", "后端"}, {"app-前端", "app-后端"}, {long + "1", long + "2"}} {
		if FolderName(pair[0]) == FolderName(pair[1]) {
			t.Errorf("%q share a name", pair)
		}
	}
}

func FuzzFolderName(f *testing.F) {
	for _, folder := range []string{"", "/", "...", "a@b", "\xff", strings.Repeat("é-", 40)} {
		f.Add(folder)
	}
	f.Fuzz(func(t *testing.T, folder string) {
		if name := FolderName(folder); !threadid.IsAgentName(name) {
			t.Errorf("%q gives %q", folder, name)
		}
	})
}

func TestStateOfAMessage(t *testing.T) {
	const now, late = 1000, 1000 - ReadTimeoutSeconds
	v := view{name: "other", instance: "o", now: now, leases: []lease{{"loop", "l"}},
		running: []Instance{
			{Name: "other", id: "o"}, {Name: "web", id: "w"}, {Name: "new", id: "n", Since: now - 1},
			{Name: "held", id: "h", Suspended: true}, {Name: "far", id: "f", Command: TokenCommand("t")},
		},
		tokens: func() []Token { return []Token{{"t", "far", "room/1"}, {"u", "idle", "room/1"}} },
	}
	for name, c := range map[string]struct {
		route
		at     int64
		want   State
		passes bool
	}{
		"free":                       {route{}, late, "", true},
		"handled":                    {route{agent: "gone", handled: true}, late, Handled, false},
		"no process":                 {route{agent: "gone"}, now, Stopped, false},
		"the token's room":           {route{agent: "far", conversation: "room/1"}, now, Pending, false},
		"another conversation":       {route{agent: "far", instance: "f"}, now, Confined, false},
		"confined and stopped":       {route{agent: "idle"}, now, Confined, false},
		"confined, but also local":   {route{agent: "far", isLocal: true}, now, Stopped, false},
		"for a suspended agent":      {route{agent: "held"}, now, Suspended, false},
		"claimed, then suspended":    {route{holder: "held", instance: "h"}, now, Suspended, true},
		"read, then suspended":       {route{holder: "held", instance: "h", readBy: "h"}, late, Suspended, false},
		"claimed in time":            {route{holder: "web", instance: "w", claimedAt: late + 1}, 0, Pending, false},
		"claimed and unread":         {route{holder: "web", instance: "w", claimedAt: late}, 0, Overdue, true},
		"addressed and unread":       {route{agent: "web"}, late, Overdue, false},
		"the agent has just started": {route{agent: "new"}, late, Pending, false},
		"read":                       {route{holder: "web", instance: "w", readBy: "w"}, late, Read, false},
		"read by an ended instance":  {route{agent: "web", holder: "web", instance: "x", readBy: "x"}, late, Overdue, false},
		"leased":                     {route{holder: "loop", instance: "l"}, late, Pending, false},
	} {
		c.ReceivedAt = c.at
		if _, got := v.state(c.route); got != c.want || v.gets(c.route) != c.passes {
			t.Errorf("%s: the state is %q, and another agent gets it: %v", name, got, v.gets(c.route))
		}
	}
}
