package mailboxcmd

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const texts = `map(.untrusted.body.message) | join(",")`

// inboxOfBob delivers messages to bob, makes him the default identity and returns
// the message IDs.
func inboxOfBob(t *testing.T, messages ...string) (p *clitest.Pair, ids []string) {
	t.Parallel()
	p = clitest.NewPair(t)
	for _, text := range messages {
		ids = append(ids, p.Send(text))
	}
	p.Env["ACE_AS"] = "bob"
	p.Must("pull")
	return p, ids
}

func wantTexts(p *clitest.Pair, command, want string) {
	p.T.Helper()
	if got := p.Must(append(strings.Fields(command), "--jq", texts)...); got != want {
		p.T.Errorf("%s: got %q, want %q", command, got, want)
	}
}

func onTerminal(p *clitest.Pair, args ...string) clitest.Result {
	var out, stderr bytes.Buffer
	o := p.IO("")
	o.Out, o.Err, o.InTTY, o.OutTTY, o.ErrTTY, o.Columns = &out, &stderr, true, true, true, 80
	status := clitest.Run(p.T.Context(), append(args, "--color", "never"), o)
	return clitest.Result{Status: status, Out: out.String(), Err: stderr.String()}
}

func TestFiling(t *testing.T) {
	testsize.Long(t)
	p, ids := inboxOfBob(t, "one", "two", "three")
	p.Must("archive", " "+strings.ToUpper(ids[0][:8])+"\r")
	p.Must("trash", ids[1])
	wantTexts(p, "inbox", "three")
	wantTexts(p, "inbox --in Archive", "one")
	wantTexts(p, "inbox --in all --limit 2", "two,three")
	wantTexts(p, "inbox --unhandled", "one,two,three")
	wantTexts(p, "inbox --unread --in trash", "two")
	wantTexts(p, "search is:received", "three,one")
	if got := p.Must("trash", ids[1], "--jq", ".moved"); got != "0" {
		t.Errorf("trashing again moved %s messages", got)
	}
	if r := p.Try("restore", ids[0], "00000000", ids[1]); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "no message has the ID") {
		t.Errorf("restore with an unknown ID: %+v", r)
	}
	if r := p.Try("restore", p.Write("backup", "")); !strings.Contains(r.Err, "ace identity backup restore") {
		t.Errorf("restore with a file: %+v", r)
	}
	wantTexts(p, "inbox", "one,two,three")
	p.Must("archive", ids[1], "--conversation")
	wantTexts(p, "inbox", "three")
}

func TestSearchAndReply(t *testing.T) {
	testsize.Long(t)
	p, _ := inboxOfBob(t, "Release notes", "notes on the release\x1b[2J"+strings.Repeat(" 語", 80))
	id := p.Must("--as", "alice", "send", p.Bob, "question", "--thread", "job-7", "--jq", ".message_id")
	p.Must("pull")
	for range 2 {
		if status := clitest.Run(t.Context(), []string{"reply", id[:8], "--request-id", "r"}, p.IO("\ufeffanswer\r\n")); status != apperr.ExitOK {
			t.Fatalf("reply: status %d", status)
		}
	}
	p.Must("--as", "alice", "pull")
	wantTexts(p, "--as alice inbox --thread job-7", "answer")
	wantTexts(p, "search thread:job-7", "answer,question")
	wantTexts(p, "search is:outgoing", "answer")
	wantTexts(p, `search "RELEASE notes"`, "Release notes")
	wantTexts(p, "search type:text --limit 1", "answer")
	r := onTerminal(p, "search", "release")
	for line := range strings.Lines(r.Out) {
		if strings.Contains(line, "\x1b") || termtext.Width(strings.TrimSuffix(line, "\n")) > 80 {
			t.Errorf("unsafe or wide line %q", line)
		}
	}
	if strings.Count(r.Out, "\n") != 2 {
		t.Errorf("want two hits: %+v", r)
	}
	for want, args := range map[string][]string{
		"nothing found":    {"search", "absent", "--fail-empty"},
		"query is empty":   {"search", " "},
		"archive":          {"search", "in:bin"},
		"text is missing":  {"reply", id},
		"--wait=relayed":   {"reply", id, "--wait", "relayed"},
		"delivered":        {"reply", id, "x", "--wait=soon"},
		"not a message ID": {"reply", "bob", "x"},
	} {
		if r := onTerminal(p, args...); r.Status == apperr.ExitOK || !strings.Contains(r.Err, want) {
			t.Errorf("%q: %+v, want an error with %q", args, r, want)
		}
	}
	p.Must("reply", id, "--wait=relayed", "delivered")
	wantTexts(p, "search is:outgoing", "delivered,answer")
}

func TestTypedFiltersAndOrdinaryText(t *testing.T) {
	testsize.Long(t)
	const text = "می\u200cخواهم 👩\u200d💻"
	p, ids := inboxOfBob(t, text+"\r\nend")
	for _, flags := range [][]string{{"--type", "text"}, {"--type", " TEXT\r", "--unread"}, {"--since", "2020-01-01"}, {"--since", "1600000000"}} {
		if got := p.Must(append([]string{"inbox", "--jq", "length"}, flags...)...); got != "1" {
			t.Errorf("%q lists %s messages", flags, got)
		}
	}
	if r := p.Try("inbox", "--type", "txet"); r.Status != apperr.ExitOK || r.Out != "" || !strings.Contains(r.Err, "warning") {
		t.Errorf("an unknown type: %+v", r)
	}
	for _, args := range [][]string{{"inbox"}, {"read", " " + strings.ToUpper(ids[0])}, {"search", "end"}} {
		if got := p.Must(args...); !strings.Contains(got, text) || strings.Contains(got, `\x0d`) {
			t.Errorf("%q shows %q", args, got)
		}
	}
}

func TestBareInboxMentionsTheTUI(t *testing.T) {
	p, _ := inboxOfBob(t, "hello")
	if r := onTerminal(p, "inbox"); !strings.Contains(r.Out, "hello") || !strings.Contains(r.Err, "ace tui") {
		t.Errorf("on a terminal: %+v", r)
	}
	for _, r := range []clitest.Result{p.Try("inbox"), onTerminal(p, "inbox", "list"), onTerminal(p, "inbox", "--json")} {
		if !strings.Contains(r.Out, "hello") || r.Err != "" {
			t.Errorf("want only the list: %+v", r)
		}
	}
}

// The first follower receives from the relay, and the second follows the store.
func TestFollow(t *testing.T) {
	testsize.Long(t)
	p, _ := inboxOfBob(t, "old")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var outputs [2]clitest.LockedBuffer
	statuses := make(chan int, len(outputs))
	printed := func(want string) func() bool {
		return func() bool { return outputs[0].String() == want && outputs[1].String() == want }
	}
	for i := range outputs {
		o := p.IO("")
		o.Out = &outputs[i]
		go func() {
			statuses <- clitest.Run(ctx, []string{"inbox", "--follow", "--mark-read", "--jq", ".untrusted.body.message"}, o)
		}()
	}
	p.Eventually("both print the stored message", printed("old\n"))
	p.Send("new")
	p.Eventually("both print the new message", printed("old\nnew\n"))
	stop()
	for range outputs {
		if status := <-statuses; status != apperr.ExitOK {
			t.Errorf("status %d", status)
		}
	}
	wantTexts(p, "inbox --unread", "")
	if got := p.Must("inbox", "--follow", "--timeout", "1ms", "--type", "rfq"); got != "" {
		t.Errorf("printed %q", got)
	}
}
