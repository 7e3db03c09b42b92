package calendar_test

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// report is a file of three parts.
var report = strings.Repeat("0123456789", 160_000)

func (p *person) sendFile(to *person, content string, flags ...string) (id string) {
	p.T.Helper()
	clitest.MustWrite(p.T, p.Dir+"/report", content)
	return p.must(append([]string{"send", to.id, "--file", p.Dir + "/report", "--jq", ".message_id"}, flags...)...)
}

func (p *person) hasCopies(want int) {
	p.T.Helper()
	copies, _ := os.ReadDir(p.Dir + "/" + p.name + "/identities/" + p.name + "/store.db-files")
	if len(copies) != want {
		p.T.Fatalf("%s stores %d files, want %d", p.name, len(copies), want)
	}
}

func TestRetryOfExpiredFileArrivesOnce(t *testing.T) {
	testsize.Long(t)
	for name, test := range map[string]struct {
		content string
		flags   []string
		expire  func(a, b *person)
	}{
		"relay dropped the parts": {report, nil, func(a, b *person) { a.on(9, b, a) }},
		"empty file":              {"", nil, func(a, b *person) { a.on(9, b, a) }},
		"parts still wait":        {report, []string{"--expire", "1h"}, func(a, b *person) { a.on(1, a) }},
		"receipts were lost":      {report, nil, func(a, b *person) { a.on(0, b); a.on(9, b, a) }},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := contacts(t)
			id := a.sendFile(b, test.content, test.flags...)
			test.expire(a, b)
			a.wasTold("outbox retry "+id[:8], 1)
			if state := a.must("outbox", "retry", id[:8], "--jq", ".state"); state != "relayed" {
				t.Fatalf("the retry leaves it %s", state)
			}
			b.must("pull")
			if got := b.look("inbox", "list", "--jq", "length"); got != "1" {
				t.Fatalf("bob has %s messages", got)
			}
			if b.look("file", "save", id, "-o", "-") != test.content {
				t.Error("the content differs")
			}
			a.must("pull")
			if state := a.look("outbox", "show", id, "--jq", ".state"); state != "delivered" {
				t.Errorf("it is %s", state)
			}
			a.must("maintain")
			a.hasCopies(0)
		})
	}
}

func TestCopyOfExpiredFileIsKeptFor30DaysAfterTheNotice(t *testing.T) {
	a, b := contacts(t)
	id := a.sendFile(b, "content")
	a.on(60, a)
	a.on(89, a)
	a.hasCopies(1)
	a.on(91, a)
	a.hasCopies(0)
	if r := a.run("outbox", "retry", id); !strings.Contains(r.Err, "as a new message") {
		t.Errorf("retry: %+v", r)
	}
}

func TestCopyOfDeliveredPostIsKeptFor30Days(t *testing.T) {
	a, b := contacts(t)
	a.must("room", "create", "team")
	a.must("room", "invite", "team", b.id)
	b.must("pull")
	b.must("room", "accept", "team")
	a.on(0, a, b, a)
	clitest.MustWrite(t, a.Dir+"/log", "content")
	a.must("send", "team", "--file", a.Dir+"/log")
	a.on(0, b, a)
	a.on(29, a)
	a.hasCopies(1)
	a.on(31, a)
	a.hasCopies(0)
}

func TestOwnerDeletesCopyOfExpiredFile(t *testing.T) {
	testsize.Long(t)
	for _, command := range []string{"file cancel ID", "outbox abandon ID --yes", "trash delete ID --yes", "contact block PEER --yes", "contact forget PEER --yes"} {
		t.Run(command, func(t *testing.T) {
			a, b := contacts(t)
			id := a.sendFile(b, "content", "--expire", "1h")
			a.on(1, a)
			a.hasCopies(1)
			a.must(strings.Fields(strings.NewReplacer("ID", id, "PEER", b.id).Replace(command))...)
			a.hasCopies(0)
		})
	}
}
