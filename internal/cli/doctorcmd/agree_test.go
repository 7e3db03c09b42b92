package doctorcmd

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// situations are states of an identity that has the contact bob. finding is the code that
// doctor reports, and reason the code that why reports, with "!" if it stops delivery.
var situations = []struct {
	name, finding, reason string
	cause                 func(s *clitest.Stage, bob string)
}{
	{"healthy", "", "permit_issued", func(*clitest.Stage, string) {}},
	{"unregistered", "withdrawn", "!not_published", func(s *clitest.Stage, _ string) { s.Must("unpublish", "--yes") }},
	{"descriptor expired", "descriptor", "!not_published", func(s *clitest.Stage, _ string) { s.Ahead.Store(8 * clitest.Day) }},
	{"new key not published", "registration", "!not_published", func(s *clitest.Stage, _ string) { s.Must("identity", "delegate", "--no-publish") }},
	{"key expired", "signing_key", "!own_key_ended", func(s *clitest.Stage, _ string) { s.Ahead.Store(400 * clitest.Day) }},
	{"relay down", "relay", "!relay_state", func(s *clitest.Stage, _ string) { s.Env["ACE_RELAY"] = testnet.RefusingURL(s.T) }},
	{"keys replaced", "registration", "!keys_replaced", recoverElsewhere},
	{"keys replaced and expired", "registration", "!keys_replaced", func(s *clitest.Stage, bob string) {
		s.Must("identity", "delegate", "--not-after", "2d")
		recoverElsewhere(s, bob)
		s.Ahead.Store(3 * clitest.Day)
	}},
	{"block unconfirmed", "blocks", "block_unconfirmed", func(s *clitest.Stage, bob string) {
		s.Must("contact", "block", bob, "--yes", "--relay", testnet.RefusingURL(s.T))
	}},
	{"permits expired", "permit_held", "!permit_ended", func(s *clitest.Stage, _ string) {
		s.Ahead.Store(31 * clitest.Day)
		s.Must("publish")
	}},
	{"peer's key replaced", "permit_held", "!permit_void", func(s *clitest.Stage, bob string) {
		s.Must("--as", "bob", "identity", "delegate")
		s.Must("lookup", bob)
	}},
}

func recoverElsewhere(s *clitest.Stage, _ string) {
	s.Must("--home", filepath.Join(s.Dir, "second"), "identity", "recover", "--yes", "--next-root", filepath.Join(s.Dir, "next-root"), "--from-relay", "dev")
}

func decode[T any](s *clitest.Stage, args ...string) (v T) {
	s.T.Helper()
	clitest.Must(s.T, json.Unmarshal([]byte(s.Must(append(args, "--json")...)), &v))
	return v
}

func TestStatusWhyAndDoctorAgree(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for _, c := range situations {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := clitest.NewStage(t)
			s.Relay()
			s.Must("init", "--yes", "--relay", "dev", "--contact", "open", "--accept", "text", "--next-root-out", filepath.Join(s.Dir, "next-root"))
			bob := s.Befriend()
			c.cause(s, bob)

			type reason struct {
				Code  string
				Stops bool
			}
			why := decode[struct {
				CanReceive    bool `json:"can_receive"`
				Send, Receive []reason
			}](s, "why", bob)
			status := decode[struct {
				Reachable bool
				Warnings  []string
			}](s, "status")
			doctor := examine(s)

			code, stops := strings.CutPrefix(c.reason, "!")
			if !slices.Contains(slices.Concat(why.Send, why.Receive), reason{code, stops}) {
				t.Errorf("why lacks %s: %+v", c.reason, why)
			}
			if why.CanReceive && !status.Reachable {
				t.Errorf("why says that messages arrive, but status says that nobody can reach the identity: %q", status.Warnings)
			}
			// Each warning of status is a finding of doctor, and one of them is the expected one.
			var shown []string
			for _, warning := range status.Warnings {
				i := slices.IndexFunc(doctor.Findings, func(f finding) bool { return f.Severity != severityOK && sameMessage(warning, f.Message) })
				if i < 0 {
					t.Fatalf("doctor lacks %q: %+v", warning, doctor.Findings)
				}
				shown = append(shown, doctor.Findings[i].Code)
			}
			if c.finding == "" && len(shown) > 0 || c.finding != "" && !slices.Contains(shown, c.finding) {
				t.Errorf("status shows %q, want %q", shown, c.finding)
			}
			// If the identity is unreachable, why gives one of the same causes.
			text := strings.ToLower(s.Must("why", bob))
			if !status.Reachable && !slices.ContainsFunc(status.Warnings, func(w string) bool { return strings.Contains(text, strings.ToLower(w)) }) {
				t.Errorf("why names none of %q:\n%s", status.Warnings, text)
			}
		})
	}
}

// sameMessage compares a warning and a finding up to their remedy or cause.
func sameMessage(warning, message string) bool {
	message, _, _ = strings.Cut(strings.TrimSuffix(message, "."), ": ")
	return strings.HasPrefix(strings.ToLower(warning), strings.ToLower(message))
}
