package cli

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Each of these was taken, and could allow what its writer meant to stop.
func TestPolicyTyposAreRefused(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	for _, c := range []struct{ name, text, want string }{
		{"empty peer", `policy.rules = [{peer = "", do = "allow"}]`, "rule 1: peer is empty"},
		{"empty type", `policy.rules = [{do = "ask"}, {type = "", do = "allow"}]`, "rule 2: type is empty"},
		{"empty direction", `identities.a.policy.rules = [{direction = "", do = "deny"}]`, "rule 1: direction is empty"},
		{"table", "[policy]\nrules = [{do = 'deny'}]\n[Policy]\nrules = []", `unknown key "Policy"`},
		{"key of a rule", `policy = {rules = [{do = "deny", Do = "allow"}]}`, `unknown key "policy.rules.Do"`},
		{"of an identity", "[identities.a.POLICY]\nrules = []", `unknown key "identities.a.POLICY"`},
	} {
		var conf config.Config
		if err := conf.Read(s.Write("config.toml", c.text)); apperr.ExitOf(err) != apperr.ExitUsage || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	var conf config.Config
	clitest.Must(t, conf.Read(s.Write("config.toml", `identities = {a = {policy = {rules = [{do = "ask"}, {do = "deny"}]}}, b.policy.rules = []}`)))
}

// Rules under a misspelt name held for nobody, and only doctor said so.
func TestPolicyOfNoIdentityIsWarnedOf(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	const rules = ".policy]\nrules = [{do = 'deny'}]\n"
	file := p.Write("config.toml", "[identities.alcie"+rules+"[identities.bob"+rules)
	r := p.Try("--config", file, "--as", "alice", "send", p.Bob, "hello")
	if r.Status != apperr.ExitOK || !strings.Contains(r.Err, "identities.alcie.policy") || strings.Contains(r.Err, "identities.bob") {
		t.Fatalf("status %d: %s", r.Status, r.Err)
	}
	l := p.Listen(nil, "--config", file)
	p.Eventually("a warning at the start", func() bool { return strings.Contains(l.Log.String(), "identities.alcie.policy") })
	p.Write("config.toml", "[identities.alcie"+rules+"[identities.bbo"+rules)
	p.Eventually("a warning of the change", func() bool { return strings.Contains(l.Log.String(), "identities.bbo.policy") })
	if n := strings.Count(l.Log.String(), "identities.alcie.policy"); n != 1 {
		t.Errorf("warned %d times", n)
	}
}
