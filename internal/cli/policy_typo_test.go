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
