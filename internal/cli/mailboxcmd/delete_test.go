package mailboxcmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const day = 86400

func TestDeleteAndEmptyTrash(t *testing.T) {
	testsize.Long(t)
	p, ids := inboxOfBob(t, "one", "two", "three", "four")
	p.Says(apperr.ExitDeclined, "Permanently delete 1 message?", "trash", "delete", ids[0], ids[0])
	if r := p.Try("trash", "delete", ids[0], "00000000", "--yes"); !strings.Contains(r.Err, "nothing was deleted") {
		t.Errorf("with an unknown ID: %+v", r)
	}
	if got := p.Must("trash", "delete", ids[1], "--conversation", "--dry-run", "--jq", ".messages"); got != "2" {
		t.Errorf("the plan has %s messages", got)
	}
	wantTexts(p, "inbox --in all", "one,two,three,four")
	p.Must("trash", "delete", ids[1], "--conversation", "--yes")
	p.Must("trash", ids[2])
	for _, want := range []string{"deleted 1 message", "deleted 0 messages"} {
		if got := p.Must("trash", "empty", "--yes"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	wantTexts(p, "inbox --unhandled", "four")
}

func TestDeletedOutgoingMessageIsNotRetried(t *testing.T) {
	p, _ := inboxOfBob(t)
	id := p.Must("--as", "alice", "send", p.Bob, "regret", "--no-attempt", "--jq", ".message_id")
	p.Must("--as", "alice", "trash", "delete", id, "--yes")
	p.Must("--as", "alice", "maintain")
	p.Must("pull")
	wantTexts(p, "inbox", "")
}

func TestReadOwnMessage(t *testing.T) {
	p, ids := inboxOfBob(t, "my own words")
	p.Env["ACE_AS"] = "alice"
	p.Must("pull")
	if got := p.Must("read", ids[0][:8], "--mark-read"); !strings.Contains(got, "  my own words") || !strings.Contains(got, "delivered") {
		t.Errorf("read shows %q", got)
	}
	if got := p.Must("read", ids[0], "--jq", `.to + " " + .untrusted.body.message`); got != p.Bob+" my own words" {
		t.Errorf("JSON has %q", got)
	}
	if got := p.Must("read", ids[0], "--raw"); got != `{"message":"my own words"}` {
		t.Errorf("--raw shows %q", got)
	}
}

func TestOutboxKeepFollowsInboxKeep(t *testing.T) {
	testsize.Long(t)
	p, _ := inboxOfBob(t, "old")
	p.Env["ACE_AS"] = "alice"
	p.Must("pull")
	p.Ahead.Store(40 * day)
	for _, step := range []struct{ config, want string }{
		{"set inbox.keep 0", "old"}, {"set outbox.keep 0", "old"}, {"set inbox.keep 20d", "old"},
		{"set outbox.keep 50d", "old"}, {"unset outbox.keep", ""},
	} {
		p.Must(strings.Fields("config " + step.config)...)
		p.Must("maintain")
		wantTexts(p, "search in:all", step.want)
	}
	p.Says(apperr.ExitUsage, "at least 7d", "config", "set", "outbox.keep", "6d")
}
