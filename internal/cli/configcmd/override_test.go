package configcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func stageWith(t *testing.T, text string) *clitest.Stage {
	s := clitest.NewStage(t)
	path := s.Must("config", "path", "--jq", ".path")
	clitest.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	clitest.MustWrite(t, path, text)
	return s
}

func TestChangeNamesWhatOverridesIt(t *testing.T) {
	t.Parallel()
	const own = "[identities.a]\nrelay = 'https://a.example'\npassphrase.file = '/p'\npolicy.rules = []\npolicy.budget.per_day = 300\nmesh.peers = ['h:1']\n"
	for _, c := range []struct{ name, file, variable, command, want string }{
		{"budget", own, "", "set policy.budget.per_day 2", "identities.a.policy.budget.per_day overrides"},
		{"table", own, "", "set policy.budget {per_day=2}", "identities.a.policy.budget.per_day overrides"},
		{"rules", own, "", "set policy.rules [{do='ask'}]", "identities.a.policy.rules overrides"},
		{"mesh", own, "", "set mesh.peers h:2", "identities.a.mesh.peers overrides"},
		{"passphrase", own, "", "set passphrase.command echo words", "identities.a.passphrase overrides passphrase"},
		{"identity in a lower file", own, "", "set policy.budget.per_day 2 --config EXTRA", "identities.a.policy.budget.per_day overrides"},
		{"same value", own, "", "set policy.budget.per_day 300", ""},
		{"another key", own, "", "set policy.budget.per_hour 2", ""},
		{"relay for new identities", own, "", "set relay https://b.example", ""},
		{"variable", "", "ACE_TIMEOUT=5s", "set timeout 1m", "ACE_TIMEOUT overrides timeout"},
		{"variable of an identity's key", "", "ACE_MESH_PEERS=h:3", "set identities.a.mesh.peers h:2", "ACE_MESH_PEERS overrides"},
		{"passphrase variable", "", "ACE_PASSPHRASE=hunter2", "set passphrase.file ~/p", "ACE_PASSPHRASE overrides"},
		{"unset under an identity", own, "", "unset policy.budget", "identities.a.policy.budget is still set"},
		{"unset above a file", "timeout = '5s'", "", "unset timeout --config EXTRA", "another file still sets timeout"},
		{"unset under a variable", "timeout = '5s'", "ACE_TIMEOUT=5s", "unset timeout", "ACE_TIMEOUT still sets timeout"},
		{"plain unset", "timeout = '5s'", "", "unset timeout", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := stageWith(t, c.file)
			s.Write("p", "tuba yacht")
			if name, value, ok := strings.Cut(c.variable, "="); ok {
				s.Env[name] = value
			}
			args := strings.Fields("config " + strings.ReplaceAll(c.command, "EXTRA", s.Write("extra.toml", "")))
			r := s.Try(args...)
			if r.Status != 0 || !strings.Contains(r.Err, c.want) || c.want == "" && r.Err != "" || strings.Contains(r.Err, "hunter2") {
				t.Fatalf("got %+v, want %q", r, c.want)
			}
			switch _, remedy, _ := strings.Cut(strings.TrimSpace(r.Err), "run: "); {
			case strings.HasPrefix(remedy, "unset "):
				delete(s.Env, strings.Fields(remedy)[1])
			case remedy != "":
				s.Must(strings.Fields(remedy)[1:]...)
			}
			if r := s.Try(args...); r.Status != 0 || r.Err != "" {
				t.Errorf("after the suggested command: %+v", r)
			}
		})
	}
}

func TestSharedLimitReplacesOnlyTheWakeBudget(t *testing.T) {
	t.Parallel()
	const limits = "per_hour = 60\nper_day = 300\npeer_per_hour = 30\npeer_per_day = "
	s := stageWith(t, "[identities.woken.policy.budget]\n"+limits+"100\n[identities.chosen.policy.budget]\n"+limits+"7\n")
	s.Says(0, "ace config get identities.woken.policy.budget.per_day", "config", "get", "policy.budget.per_day")
	s.Says(0, "removed identities.woken.policy.budget.peer_per_hour", "config", "set", "policy.budget.peer_per_hour", "2")
	s.Says(0, "identities.chosen.policy.budget.per_day overrides", "config", "set", "policy.budget.per_day", "0")
	s.Env["EDITOR"] = "sh " + s.Write("editor", `sed 's/^\(.*\)peer_per_hour = 2$/&\
\1per_hour = 99/' "$1" >"$1.new" && mv "$1.new" "$1"`)
	terminal := s.IO("")
	terminal.InTTY, terminal.ErrTTY = true, true
	if status := clitest.Run(t.Context(), []string{"config", "edit"}, terminal); status != 0 {
		t.Fatalf("config edit: status %d", status)
	}
	for key, want := range map[string]string{
		"woken.policy.budget.peer_per_hour": "", "woken.policy.budget.per_day": "", "woken.policy.budget.per_hour": "", "woken.policy.budget.peer_per_day": "100",
		"chosen.policy.budget.peer_per_hour": "30", "chosen.policy.budget.per_day": "300", "chosen.policy.budget.per_hour": "60",
	} {
		if got := strings.TrimSpace(s.Try("config", "get", "identities."+key).Out); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
}

func TestSetNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "ann")
	s.Says(0, `no identity "anne"`, "config", "set", "identities.anne.policy.budget.per_day", "1")
	s.Says(0, "no effect until the same file sets passphrase.source", "config", "set", "passphrase.timeout", "5s")
	for _, change := range [][2]string{{"identities.ann.policy.budget.per_day", "1"}, {"passphrase.file", s.Write("p", "tuba yacht")}, {"passphrase.timeout", "6s"}} {
		if r := s.Try("config", "set", change[0], change[1]); r.Status != 0 || r.Err != "" {
			t.Errorf("%s: %+v", change[0], r)
		}
	}
}
