package calendar_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestEveryFrontEndSetsADeadline(t *testing.T) {
	testsize.Long(t)
	ann, bob := contacts(t)
	question := bob.send(ann, "what now?")
	ann.must("pull")

	order := ann.send(bob, "send", "--valid-for", "1 hour")
	ann.must("reply", question, "reply", "--valid-for", "1h")
	batch := ann.Write("batch", `{"text":"batch"}`+"\n"+`{"text":"lasting","valid_for":"2d"}`)
	ann.must("send", bob.id, "--batch", batch, "--valid-for", "1h")

	common := `"arguments":{"to":"` + bob.id + `","validForSeconds":3600,"waitSeconds":0,`
	results := ann.toolResults(
		`{"name":"ace_send",`+common+`"type":"ace:text:1","body":{"message":"tool"}}}`,
		`{"name":"ace_ask",`+common+`"text":"question"}}`)
	for _, result := range results {
		if !strings.Contains(result, "validUntil") || strings.Contains(result, "deadlineWarning") {
			t.Errorf("the tool's result is %s", result)
		}
	}
	ann.wasTold("not known to enforce", 0)

	ann.on(1, ann)
	ann.wasTold("outbox retry", 0)
	wantCount(t, "the refusal", ann.run("outbox", "retry", order).Err, "its deadline has passed", 1)

	ann.on(1, bob, ann)
	bob.has("lasting")
	codes := ann.look("outbox", "list", "--state", "rejected", "--jq", ".[].remote_code")
	wantCount(t, "the outbox", codes, "expired", 5)

	if r := ann.run("ask", bob.id, "ask", "--valid-for", "1s"); r.Status != apperr.ExitUnknownEnd {
		t.Errorf("a question that expires: %+v", r)
	}
	for _, flags := range [][]string{{"0"}, {"-1h"}, {"soon"}, {"91d"}, {"1h", "--file", batch}} {
		args := append([]string{"send", bob.id, "refused", "--valid-for"}, flags...)
		if r := ann.run(args...); r.Status != apperr.ExitUsage {
			t.Errorf("--valid-for %q: %+v", flags, r)
		}
	}
}

func TestPostExpiresForTheAbsentMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]

	if got := ann.must("send", "team", "lunch?", "--valid-for", "1h", "--jq", ".deadline_enforced"); got != "true" {
		t.Errorf("deadline_enforced is %s", got)
	}
	w.on(0, bob)
	w.on(1, eve)
	bob.has("lunch?")
	eve.has()
}

func TestRetriedMessageKeepsItsTimeOfWriting(t *testing.T) {
	testsize.Long(t)
	ann, bob := contacts(t)
	id := ann.send(bob, "audit", "--expire", "30d")

	ann.on(14, bob, ann, bob) // the first packet has expired, so only the retry arrives
	if days := bob.look("read", id, "--jq", "(.sent_at - .written_at) / 86400 | round"); days != "14" {
		t.Errorf("the message was written %s days before it was signed, want 14", days)
	}
}
