package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// recovering returns the command that recovers the identity default of this stage.
func (s *stage) recovering(options ...string) []string {
	next := filepath.Join(s.dir, ".config", "ace-recovery", "default.next-root")
	return append([]string{"identity", "recover", "--yes", "--next-root", next}, options...)
}

// bare returns another machine, which has nothing but the same relay.
func (s *stage) bare() *stage {
	other := newStage(s.t)
	other.env["XDG_RUNTIME_DIR"] = s.env["XDG_RUNTIME_DIR"]
	return other
}

// A rehearsal once passed a next root that a recovery on another machine had spent.
func TestRehearsalAsksTheHomeRelay(t *testing.T) {
	oneThing(t)
	const unknown = "whether the next root was spent on another machine is not known"
	t.Run("spent elsewhere", func(t *testing.T) {
		s := besideRelay(t)
		s.says(exitOK, `"relay_checked":true`, s.recovering("--rehearse", "--json")...)
		s.bare().must(s.recovering("--from-relay", "dev")...)
		s.says(exitNoIdentity, "became the root at seq 1", s.recovering("--rehearse")...)
		s.says(exitOK, unknown, s.recovering("--rehearse", "--no-publish")...)
	})
	t.Run("relay away", func(t *testing.T) {
		const relay = "http://127.0.0.1:1"
		s := newStage(t)
		s.must("init", "--yes", "--no-publish", "--relay", relay, "--allow-loopback")
		s.says(exitOK, "the home relay could not be asked", s.recovering("--rehearse")...)
		s.says(exitOK, unknown, s.recovering("--rehearse", "--quiet")...)
		s.says(exitOK, `"relay_checked":false`, s.recovering("--rehearse", "--json")...)
		if r := s.try(s.recovering("--rehearse", "--from-relay", relay)...); r.status == exitOK || strings.Contains(r.err, "--no-publish") {
			t.Errorf("a relay that is named has to answer, also with --no-publish: %+v", r)
		}
	})
}
