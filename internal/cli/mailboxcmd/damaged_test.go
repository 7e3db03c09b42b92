package mailboxcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestOneDamagedBodyDoesNotFailTheList(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	s.Must("inbox") // creates the store

	add := func(body string) string {
		m := store.Message{
			MessageID:  suite.NewMessageID(),
			Peer:       mailboxtest.Peer(1),
			Type:       profile.TextType,
			Body:       []byte(body),
			ReceivedAt: time.Now().Unix(),
		}
		s.InStore("default", func(tx *store.Tx) error { return tx.AddMessage(m) })
		return m.MessageID
	}
	expect := func(flag, want string) {
		t.Helper()
		got := s.Must("inbox", flag, "--jq", `map(if .damaged then "damaged" else .untrusted.body.message end) | join(",")`)
		if got != want {
			t.Errorf("ace inbox %s lists %q, want %q", flag, got, want)
		}
	}

	add(`{"message":"first"}`)
	damaged := add(`{"message":`) // it decrypts, but is no JSON
	add(`{"message":"last"}`)
	for _, flag := range []string{"--unread", "--unhandled", "--in=all"} {
		expect(flag, "first,damaged,last")
	}

	if r := s.Try("read", damaged); r.Status != apperr.ExitStorage || !strings.Contains(r.Err, damaged) {
		t.Errorf("ace read: exit status %d: %s", r.Status, r.Err)
	}

	s.Must("ack", damaged[:8])
	expect("--unread", "first,last")
}
