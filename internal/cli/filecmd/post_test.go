package filecmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFileCommandsApplyToTheWholePost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	// Either member may hold the copy whose ID stands for the post.
	for _, early := range []string{"", "bob", "eve"} {
		name := "after-" + early
		id := p.Must(alice("send", "team", "--file", p.Write(name, uploaded), "--jq", ".message_id")...)
		want := "if_downloaded: if_downloaded if_downloaded"
		if early != "" {
			p.Must("--as", early, "pull")
			p.Must(alice("pull")...)
			want = "yes: if_downloaded yes"
		}
		if shown, listed := p.Must(alice("file", "show", id, "--jq", "tojson")...), p.Must(alice("file", "list", "--jq", `.[] | select(.message_id == "`+id+`") | tojson`)...); shown != listed {
			t.Errorf("%s: file show has %s, but file list has %s", name, shown, listed)
		}
		if p.Must(alice("file", "save", id, "-o", "-")...) != uploaded {
			t.Errorf("%s: the saved content differs", name)
		}
		if got := p.Must(alice("file", "cancel", id, "--jq", `.recipient_can_get + ": " + ([.members[].recipient_can_get] | sort | join(" "))`)...); got != want {
			t.Errorf("%s: the answer is %q, want %q", name, got, want)
		}
		for _, member := range []string{"bob", "eve"} {
			p.Must("--as", member, "pull")
			has := p.Must("--as", member, "file", "list", "--jq", `any(.untrusted.name == "`+name+`" and .state == "received")`) == "true"
			if has != (member == early) {
				t.Errorf("%s: %s has the file: %t", name, member, has)
			}
		}
		if early != "" {
			p.Says(apperr.ExitOK, " already has the file", alice("file", "cancel", id)...)
		}
	}
	if left := storedContent(p); len(left) != 4 {
		t.Errorf("only the two received files and their originals should be left: %v", left)
	}

	id := p.Must(alice("send", "team", "--file", p.Write("complete", uploaded), "--jq", ".message_id")...)
	for _, name := range []string{"bob", "eve", "alice"} {
		p.Must("--as", name, "pull")
	}
	p.Says(apperr.ExitUsage, "has already arrived", alice("file", "cancel", id)...)
}

func TestWaitDescribesTheStateOfAFile(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Must(alice("send", p.Bob, "--file", p.Write("source", uploaded), "--jq", ".message_id")...)
	p.Says(apperr.ExitOf(apperr.ErrDeadline), "a relay has the file, but the peer has not confirmed it", alice("wait", "receipt", id, "--timeout", "1s")...)
	p.Must(alice("file", "cancel", id)...)
	p.Says(apperr.ExitUnknownEnd, "the transfer was stopped on this machine", alice("wait", "receipt", id)...)
}
