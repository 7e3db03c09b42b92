package cli

import (
	"strings"
	"testing"
)

// Each of these was taken, and could allow what its writer meant to stop.
func TestPolicyTyposAreRefused(t *testing.T) {
	s := newStage(t)
	for _, c := range []struct{ name, text, want string }{
		{"empty peer", `policy.rules = [{peer = "", do = "allow"}]`, "rule 1: peer is empty"},
		{"empty type", `policy.rules = [{do = "ask"}, {type = "", do = "allow"}]`, "rule 2: type is empty"},
		{"empty direction", `identities.a.policy.rules = [{direction = "", do = "deny"}]`, "rule 1: direction is empty"},
		{"table", "[policy]\nrules = [{do = 'deny'}]\n[Policy]\nrules = []", `unknown key "Policy"`},
		{"key of a rule", `policy = {rules = [{do = "deny", Do = "allow"}]}`, `unknown key "policy.rules.Do"`},
		{"of an identity", "[identities.a.POLICY]\nrules = []", `unknown key "identities.a.POLICY"`},
	} {
		var conf config
		if err := conf.read(s.write("config.toml", c.text)); exitOf(err) != exitUsage || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	var conf config
	must(t, conf.read(s.write("config.toml", `identities = {a = {policy = {rules = [{do = "ask"}, {do = "deny"}]}}, b.policy.rules = []}`)))
}

// Rules under a misspelt name held for nobody, and only doctor said so.
func TestPolicyOfNoIdentityIsWarnedOf(t *testing.T) {
	p := newPair(t)
	const rules = ".policy]\nrules = [{do = 'deny'}]\n"
	file := p.write("config.toml", "[identities.alcie"+rules+"[identities.bob"+rules)
	r := p.try("--config", file, "--as", "alice", "send", p.bob, "hello")
	if r.status != exitOK || !strings.Contains(r.err, "identities.alcie.policy") || strings.Contains(r.err, "identities.bob") {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	l := p.listen(nil, "--config", file)
	p.eventually("a warning at the start", func() bool { return strings.Contains(l.log.String(), "identities.alcie.policy") })
	p.write("config.toml", "[identities.alcie"+rules+"[identities.bbo"+rules)
	p.eventually("a warning of the change", func() bool { return strings.Contains(l.log.String(), "identities.bbo.policy") })
	if n := strings.Count(l.log.String(), "identities.alcie.policy"); n != 1 {
		t.Errorf("warned %d times", n)
	}
}
