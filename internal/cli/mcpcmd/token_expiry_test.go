package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestStatusReportsATokenAroundItsExpiry(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	s.Must("token", "create", "vm")
	s.Must("token", "create", "trial", "--expires", "1d")
	for _, step := range []struct {
		day  int64
		want string
	}{{0, ""}, {2, ""}, {22, ""}, {24, "token vm expires"}, {31, "token vm expired"}, {38, ""}} {
		s.Ahead.Store(step.day * 86400)
		r := s.Try("status", "--offline")
		text := r.Out + r.Err
		if !strings.Contains(text, step.want) || strings.Contains(text, "token revoke") != (step.want != "") {
			t.Errorf("day %d: want %q in\n%s", step.day, step.want, text)
		}
		if step.want == "" {
			continue
		}
		// A warning would change the exit status of ace doctor.
		if r := s.Try("doctor", "--offline", "--json"); !strings.Contains(r.Out, `"code":"token","severity":"notice"`) {
			t.Errorf("day %d: want a notice of ace doctor: %+v", step.day, r)
		}
	}
}
