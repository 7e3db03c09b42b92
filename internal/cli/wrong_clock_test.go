package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A wrong clock is named as the cause, instead of advice about peers or permits.
func TestWrongClockIsNamed(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name  string
		ahead int64
		args  string
		exit  int
		says  string // beside the next step
	}{
		{"publish ahead", 3600, "publish", apperr.ExitNoIdentity, "refuses requests because the clock of this machine differs"},
		{"publish far ahead", 8 * clitest.Day, "publish", apperr.ExitNoIdentity, "refuses requests because the clock of this machine differs"},
		{"publish by force ahead", 3600, "publish --force", apperr.ExitNoIdentity, "refuses requests because the clock of this machine differs"},
		{"publish behind", -3600, "publish --force", apperr.ExitNoIdentity, "the clock of this machine is behind"},
		{"upkeep ahead", 8 * clitest.Day, "maintain", apperr.ExitNoIdentity, "failed: descriptor: the relay"},
		{"upkeep behind", -3600, "maintain", apperr.ExitNoIdentity, "failed: descriptor: the clock of this machine is behind"},
		{"send behind", -3600, "send bob hi", apperr.ExitNotAllowed, "the clock of this machine is behind: the delivery permit"},
		{"retry ahead", 3600, "outbox retry ID", apperr.ExitPermanent, "stale_timestamp"},
		{"retry behind", -3600, "outbox retry ID", apperr.ExitNotAllowed, "the clock of this machine is behind: the delivery permit"},
		{"retry far ahead", 8 * clitest.Day, "outbox retry ID", apperr.ExitNoIdentity, "refuses requests because the clock of this machine differs"},
		{"pull ahead", 3600, "pull", apperr.ExitPermanent, "stale_timestamp"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := clitest.BesideRelay(t)
			bob := s.Befriend()
			s.Must("contact", "name", bob, "bob")
			id := s.Must("send", "bob", "hi", "--jq", ".message_id")
			s.Ahead.Store(c.ahead)
			r := s.Try(strings.Fields(strings.ReplaceAll(c.args, "ID", id))...)
			if r.Status != c.exit || !strings.Contains(r.Out+r.Err, c.says) || !strings.Contains(r.Out+r.Err, apperr.SetClock) || strings.Contains(r.Out+r.Err, "do not trust") {
				t.Errorf("status %d: %s%s", r.Status, r.Out, r.Err)
			}
		})
	}
}

// Programs are told of the clock too, also by the upkeep of a listener, which has the
// same answer.
func TestWrongClockInJSON(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	s.Ahead.Store(8 * clitest.Day)
	r := s.Try("maintain", "--json")
	var answer struct{ Errors []view.UpkeepError }
	clitest.Must(t, json.Unmarshal([]byte(r.Out), &answer))
	if len(answer.Errors) == 0 || answer.Errors[0].Step != "descriptor" {
		t.Fatalf("%s%s", r.Out, r.Err)
	}
	if e := answer.Errors[0].Error; e.RemoteCode == nil || *e.RemoteCode != "stale_timestamp" || !strings.HasPrefix(e.Hint, apperr.SetClock) {
		t.Errorf("%+v", e)
	}
}

// To look at the Outbox by a clock that is ahead ends nothing, and puts nothing off.
func TestOutboxByAClockAhead(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("send", bob, "hi")
	s.Ahead.Store(8 * clitest.Day)
	s.Must("send", bob, "and now")
	for _, args := range [][]string{{"list"}, {"list", "--state", "expired"}, {"show", s.Must("outbox", "list", "--jq", ".[0].message_id")}} {
		s.Must(append([]string{"outbox"}, args...)...)
	}
	s.Ahead.Store(0)
	now := s.Must("outbox", "list", "--jq", "[.[] | [.state, .next_attempt_at < now + 3600]]")
	if now != `[["relayed",true],["queued",true]]` {
		t.Errorf("with the clock right: %s", now)
	}
	if r := s.Must("maintain", "--json"); !strings.Contains(r, `"retried":1`) {
		t.Errorf("%s", r)
	}
}
