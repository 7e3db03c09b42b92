package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

// besideRelay returns a stage for commands whose clock is not that of the development
// relay.
func besideRelay(t *testing.T) *stage {
	t.Helper()
	relay, s := newStage(t), newStage(t)
	relay.relay()
	s.env["XDG_RUNTIME_DIR"] = relay.env["XDG_RUNTIME_DIR"]
	s.must("init", "--yes", "--relay", "dev", "--contact", "open")
	return s
}

// Who has a wrong clock is told of the clock, and not to distrust a peer, to ask for a
// permit or that there is nothing to do.
func TestWrongClockIsNamed(t *testing.T) {
	for _, c := range []struct {
		name  string
		ahead int64
		args  string
		exit  int
		says  string // beside the next step
	}{
		{"publish ahead", 3600, "publish", exitNoIdentity, "refuses what is signed by the clock of this machine"},
		{"publish far ahead", 8 * day, "publish", exitNoIdentity, "refuses what is signed by the clock of this machine"},
		{"publish by force ahead", 3600, "publish --force", exitNoIdentity, "refuses what is signed by the clock of this machine"},
		{"publish behind", -3600, "publish --force", exitNoIdentity, "the clock of this machine is behind"},
		{"upkeep ahead", 8 * day, "maintain", exitNoIdentity, "failed: descriptor: the relay"},
		{"upkeep behind", -3600, "maintain", exitNoIdentity, "failed: descriptor: the clock of this machine is behind"},
		{"send behind", -3600, "send bob hi", exitNotAllowed, "the clock of this machine is behind: the delivery permit"},
		{"retry ahead", 3600, "outbox retry ID", exitPermanent, "stale_timestamp"},
		{"retry behind", -3600, "outbox retry ID", exitNotAllowed, "the clock of this machine is behind: the delivery permit"},
		{"retry far ahead", 8 * day, "outbox retry ID", exitNoIdentity, "refuses what is signed by the clock of this machine"},
		{"pull ahead", 3600, "pull", exitPermanent, "stale_timestamp"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := besideRelay(t)
			bob := s.befriend()
			s.must("contact", "name", bob, "bob")
			id := s.must("send", "bob", "hi", "--jq", ".message_id")
			s.ahead.Store(c.ahead)
			r := s.try(strings.Fields(strings.ReplaceAll(c.args, "ID", id))...)
			if r.status != c.exit || !strings.Contains(r.out+r.err, c.says) || !strings.Contains(r.out+r.err, setClock) || strings.Contains(r.out+r.err, "do not trust") {
				t.Errorf("status %d: %s%s", r.status, r.out, r.err)
			}
		})
	}
}

// Programs are told of the clock too, also by the upkeep of a listener, which has the
// same answer.
func TestWrongClockInJSON(t *testing.T) {
	s := besideRelay(t)
	s.ahead.Store(8 * day)
	r := s.try("maintain", "--json")
	var answer struct{ Errors []upkeepError }
	must(t, json.Unmarshal([]byte(r.out), &answer))
	if len(answer.Errors) == 0 || answer.Errors[0].Step != "descriptor" {
		t.Fatalf("%s%s", r.out, r.err)
	}
	if e := answer.Errors[0].Error; e.RemoteCode == nil || *e.RemoteCode != "stale_timestamp" || !strings.HasPrefix(e.Hint, setClock) {
		t.Errorf("%+v", e)
	}
}

// To look at the Outbox by a clock that is ahead ends nothing, and puts nothing off.
func TestOutboxByAClockAhead(t *testing.T) {
	s := besideRelay(t)
	bob := s.befriend()
	s.must("send", bob, "hi")
	s.ahead.Store(8 * day)
	s.must("send", bob, "and now")
	for _, args := range [][]string{{"list"}, {"list", "--state", "expired"}, {"show", s.must("outbox", "list", "--jq", ".[0].message_id")}} {
		s.must(append([]string{"outbox"}, args...)...)
	}
	s.ahead.Store(0)
	now := s.must("outbox", "list", "--jq", "[.[] | [.state, .next_attempt_at < now + 3600]]")
	if now != `[["relayed",true],["queued",true]]` {
		t.Errorf("with the clock right: %s", now)
	}
	if r := s.must("maintain", "--json"); !strings.Contains(r, `"retried":1`) {
		t.Errorf("%s", r)
	}
}

// Doctor advised a new signing key, which a clock far ahead would have dated.
func TestDoctorDelegatesByNoWrongClock(t *testing.T) {
	s := besideRelay(t)
	s.must("identity", "delegate", "--not-after", "100d")
	for severity, ahead := range map[string]int64{severityWarning: 90 * day, severityProblem: 400 * day} {
		s.ahead.Store(ahead)
		if f := s.examine().has("signing_key", severity); f == nil || f.Fix != nil || !strings.Contains(orDash(f.Advice), "clock") {
			t.Errorf("%s: %+v", severity, f)
		}
	}
}
