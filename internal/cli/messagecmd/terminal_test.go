package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// trade returns a pair in which alice has sent an rfq and bob has answered with an
// offer, and the thread's ID.
func trade(t *testing.T) (p *clitest.Pair, thread string) {
	p = clitest.NewPair(t)
	for _, name := range []string{"alice", "bob"} {
		p.Must("--as", name, "profile", "install", "commerce")
		p.Must("--as", name, "publish")
	}
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "alice", "contact", "name", p.Bob, "bob")
	p.Must("--as", "alice", "lookup", "bob")
	thread = p.Must("--as", "alice", "send", "bob", "--type", "RFQ", "--set", "need=a logo\x1b[2J", "--jq", ".thread_id")
	p.Must("--as", "bob", "pull")
	p.Must("--as", "bob", "send", alice, "--type", "offer", "--thread", strings.ToUpper(thread[:8]),
		"--set", "price=90", "--set", "currency=USDC", "--set", "terms=two drafts")
	p.Must("--as", "alice", "pull")
	return p, thread
}

func TestTerminalOutput(t *testing.T) {
	testsize.Long(t)
	clitest.SkipUnderRace(t)
	t.Parallel()
	p, thread := trade(t)
	for _, c := range []struct {
		args   []string
		want   []string
		absent string
	}{
		{[]string{"send", "bob", "hello"}, []string{"relayed ", " to bob"}, "attempt"},
		{[]string{"send", "bob", "later", "--no-attempt"}, []string{"queued ", "next attempt"}, "ace:sha256"},
		{[]string{"outbox", "list"}, []string{"MESSAGE   TO", " rfq ", " text "}, "ace:"},
		{[]string{"thread", "list"}, []string{"\n" + thread[:8] + "  bob", "you: accept, reject"}, thread},
		{[]string{"thread", "show", thread[:8]}, []string{"rfq from the buyer", "a logo", "90", "USDC", "two drafts"}, "\x1b"},
		{[]string{"contact", "list"}, []string{"PEER", " bob ", "admitted  yes"}, p.Bob},
		{[]string{"why", "bob"}, []string{"you to bob: yes"}, "ace:sha256"},
		{[]string{"contact", "revoke", "bob", "--yes"}, []string{"bob: revoked"}, "ace:sha256"},
	} {
		var out strings.Builder
		streams := p.IO("")
		streams.Out, streams.Err, streams.OutTTY, streams.Columns = &out, &out, true, 80
		clitest.Run(t.Context(), append([]string{"--as", "alice", "--color", "never"}, c.args...), streams)
		got := out.String()
		for _, want := range c.want {
			if !strings.Contains(got, want) || strings.Contains(got, c.absent) {
				t.Errorf("%v: want %q and no %q:\n%s", c.args, want, c.absent, got)
			}
		}
		for line := range strings.SplitSeq(got, "\n") {
			if termtext.Width(line) > 80 {
				t.Errorf("%v: line is too wide: %s", c.args, line)
			}
		}
	}
}

func TestTypedForms(t *testing.T) {
	testsize.Long(t)
	clitest.SkipUnderRace(t)
	t.Parallel()
	p, thread := trade(t)
	id := p.Must("--as", "alice", "outbox", "list", "--jq", ".[0].message_id")
	pasted := func(id string) string { return " " + strings.ToUpper(id) + "\r" }
	for _, c := range []struct {
		status int
		want   string
		args   []string
	}{
		{apperr.ExitOK, id, []string{"trace", pasted(id[:8])}},
		{apperr.ExitOK, id, []string{"outbox", "show", pasted(id)}},
		{apperr.ExitOK, id, []string{"outbox", "list", "--state", " Delivered"}},
		{apperr.ExitUsage, "pending_approval, queued", []string{"outbox", "list", "--state", "done"}},
		{apperr.ExitOK, p.Bob, []string{"contact", "list", "--state", "ADMITTED"}},
		{apperr.ExitOK, "two drafts", []string{"thread", "show", pasted(thread), "--jq", ".history[1].untrusted.body.terms"}},
		{apperr.ExitOK, "two drafts", []string{"wait", "message", "--type", "Offer", "--thread", thread[:8], "--since", "2020-01-01"}},
		{apperr.ExitDeadline, `"ofer"`, []string{"wait", "message", "--type", "ofer", "--timeout", "1ns"}},
		{apperr.ExitPermanent, "add --set currency=VALUE --set price=VALUE", []string{"send", "bob", "--type", "offer", "--thread", thread}},
		{apperr.ExitUsage, "b.json, line 2", []string{"send", "bob", "--body-file", p.Write("b.json", "{\n\"message\": \"hi\",}")}},
		{apperr.ExitOK, "on thread " + thread, []string{"send", "bob", "--type", "accept", "--thread", pasted(thread), "--wait=Relayed"}},
	} {
		p.Says(c.status, c.want, append([]string{"--as", "alice"}, c.args...)...)
	}

	var out strings.Builder
	streams := p.IO("\ufeffone\r\ntwo\r\n")
	streams.Out = &out
	clitest.Run(t.Context(), []string{"--as", "alice", "send", "bob", "--jq", ".message_id"}, streams)
	if got := p.Must("--as", "alice", "outbox", "show", out.String(), "--jq", ".body | tojson"); got != `{"message":"one\r\ntwo"}` {
		t.Errorf("text from a Windows file: %s", got)
	}
}
