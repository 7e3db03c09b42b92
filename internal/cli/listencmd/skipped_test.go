package listencmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/feature/notify"
)

// addText puts a message into bob's inbox and returns its ID.
func addText(p *clitest.Pair, text mailboxtest.Text) (id string) {
	text.Peer = mailboxtest.Peer(1)
	text.At = time.Now().Unix()
	p.InStore("bob", func(tx *store.Tx) (err error) {
		id, err = mailboxtest.Add(tx, text)
		return err
	})
	return id
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestHandlerGetsNoOldOrExpiredMessage(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "bob"
	now := time.Now().Unix()
	written := now - 16*86400
	expired := addText(p, mailboxtest.Text{Text: "expired", ValidUntil: now - 600})
	old := addText(p, mailboxtest.Text{Text: "old", WrittenAt: written})
	addText(p, mailboxtest.Text{Text: "fresh", WrittenAt: now - 60, ValidUntil: now + 3600})
	script := p.Script(`echo "$(cat) $ACE_WRITTEN_AT $ACE_VALID_UNTIL" >>runs`)
	listen := append([]string{"listen", "--json", "--once", "--max-age", "1d", "--exec"}, script...)

	out := p.Must(listen...)
	clitest.ValidateLines(t, p.Stage, "ace listen", out)
	wantParts(t, out, `"event":"handler_skipped"`, `"reason":"too_old"`, `"reason":"expired"`)
	wantParts(t, p.Unhandled(), "old", "expired")
	wantParts(t, p.Must("trace", old), "older than --max-age")
	findings := p.Try("doctor", "--json").Out
	if !strings.Contains(findings, "handler_skipped") || strings.Contains(findings, "handler_given_up") {
		t.Errorf("doctor reports %s", findings)
	}
	p.InStore("bob", func(tx *store.Tx) error {
		lines, err := tx.News(store.NewsFilter{Kinds: []store.NewsKind{notify.Kind}})
		wantParts(t, fmt.Sprint(lines), "older than --max-age", "has expired")
		return err
	})

	p.Must("unack", expired, old)
	p.Must(listen...)
	want := fmt.Sprintf("fresh %d %d\nold %d \n", now-60, now+3600, written)
	if got := p.File("runs"); got != want {
		t.Errorf("the handler got %q, want %q", got, want)
	}

	wantParts(t, p.Must("listen", "unit", "--max-age", "2d", "--exec", "--", "true"), " --max-age 2d -- ")
	wantParts(t, p.Must("listen", "unit", "--max-age", "90m", "--webhook", "http://127.0.0.1:1/"), " --max-age 1h30m")
	p.Says(apperr.ExitUsage, "--max-age needs --exec", "listen", "--max-age", "1h")
	p.Says(apperr.ExitUsage, "--max-age", "listen", "--max-age", "10ms", "--exec", "--", "true")
}

func TestExpiredMessageWakesNobodyAndIsMarked(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "bob"
	now := time.Now().Unix()
	expired := addText(p, mailboxtest.Text{Text: "first", ValidUntil: now - 600})
	old := addText(p, mailboxtest.Text{Text: "second", WrittenAt: now - 16*86400})

	wantParts(t, p.Must("wait", "news", "--json"), `"messages":1`)
	wantParts(t, p.Must("wait", "message", "--json"), old)
	wantParts(t, p.Must("read", expired), "\nexpired\t")
	wantParts(t, p.Must("inbox", "list", "--json"), `"expired":true`)
	wantParts(t, p.Must("search", "first", "--json"), `"expired":true`)
	wantParts(t, p.Try("inbox", "list").Err, expired+": Expired")

	p.Env["ACE_AGENT"] = "ops"
	wantParts(t, p.Must("wait", "news", "--json"), `"messages":1`)
	wantParts(t, p.Must("read", old), "Written 16 d ago.")
}
