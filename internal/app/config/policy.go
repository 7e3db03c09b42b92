package config

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// policyConfig is the policy in a configuration file. The first matching rule
// decides.
type policyConfig struct {
	// ApprovalTTL is how long a message waits for approval.
	ApprovalTTL duration `toml:"approval_ttl" default:"24h"`
	// Rules replace all rules of earlier files. Order matters, so two lists
	// cannot be merged safely.
	Rules []policyRule `toml:"rules"`
	// Budget limits the messages that agents and handlers send without approval.
	Budget budgetConfig `toml:"budget"`
	// Secrets is allow, ask or deny, for keys and tokens that agents and handlers send.
	Secrets string `toml:"secrets" default:"allow"`

	Origin string `toml:"-"` // file and key of the rules
}

// policyRule is a rule as it is written: nil is a key that is left out.
type policyRule struct {
	// Direction is out, which is the default, or in.
	Direction *string `toml:"direction"`
	// Type is a message type, or a pattern like "ace:commerce:*".
	Type *string `toml:"type"`
	// Peer is an ACE ID, a petname or @name@host.
	Peer *string `toml:"peer"`
	// By is owner, agent, handler or automatic.
	By *string `toml:"by"`
	// Do is allow, ask or deny.
	Do string `toml:"do"`
}

// override returns p with the keys that an identity's own policy sets.
func (p policyConfig) override(by policyConfig) policyConfig {
	if by.ApprovalTTL.Duration != 0 {
		p.ApprovalTTL = by.ApprovalTTL
	}
	if by.Rules != nil {
		p.Rules, p.Origin = by.Rules, by.Origin
	}
	p.Secrets = cmp.Or(by.Secrets, p.Secrets)
	p.Budget = p.Budget.override(by.Budget)
	return p
}

// compile converts the rules to a policy. Short type names resolve in known.
func (p policyConfig) compile(known Vocabulary) policy.Policy {
	compiled := policy.Policy{ApprovalTTL: int64(p.ApprovalTTL.Duration / time.Second), Budget: p.Budget.compile(), Secrets: policy.Action(p.Secrets)}
	for _, r := range p.Rules {
		compiled.Rules = append(compiled.Rules, r.compile(known))
	}
	return compiled
}

func (r policyRule) compile(known Vocabulary) policy.Rule {
	rule := policy.Rule{
		Direction: policy.Direction(userinput.Word(ruleValue(r.Direction))),
		Type:      ruleValue(r.Type),
		Peer:      userinput.Peer(ruleValue(r.Peer)),
		Do:        policy.Action(userinput.Word(r.Do)),
		By:        policy.Sender(userinput.Word(ruleValue(r.By))),
	}
	if msg, ok := known.MessageType(rule.Type); ok {
		rule.Type = msg.Type
	}
	return rule
}

func ruleValue(written *string) string {
	if written == nil {
		return ""
	}
	return userinput.Trim(*written)
}

// emptyKey returns a key that is written without a value, "" for none. A template
// that lacks the name of a peer must not make a rule about everybody.
func (r policyRule) emptyKey() string {
	switch {
	case r.Direction != nil && ruleValue(r.Direction) == "":
		return "direction"
	case r.Type != nil && ruleValue(r.Type) == "":
		return "type"
	case r.Peer != nil && ruleValue(r.Peer) == "":
		return "peer"
	case r.By != nil && ruleValue(r.By) == "":
		return "by"
	}
	return ""
}

// check refuses a policy that is invalid for every identity.
func (p *policyConfig) check(c checker) {
	if c.table["approval_ttl"] != nil && p.ApprovalTTL.Duration < time.Second {
		c.fail("approval_ttl", errors.New("must be at least 1s"))
	}
	c.enum("secrets", &p.Secrets, string(policy.Allow), string(policy.Ask), string(policy.Deny))
	if len(p.Rules) == 0 {
		return
	}
	known, rules := Official(), c.key.Child("rules")
	for i, r := range p.Rules {
		if err := r.validate(known, nil); err != nil {
			c.report(rules.Index(i), err).Message = fmt.Sprintf("%s, rule %d: %v", rules, i+1, err)
			delete(c.table, "rules")
		}
	}
}

// validate refuses a rule that can never apply. It checks the rule's type only if
// types, the possible message types, is not nil.
func (r policyRule) validate(known Vocabulary, types []string) error {
	if key := r.emptyKey(); key != "" {
		return apperr.SetHint(apperr.Usagef("%s is empty", key), "give it a value or remove the key; see ace help config")
	}
	err := policy.Policy{Rules: []policy.Rule{r.compile(known)}}.Check(types)
	bad, ok := errors.AsType[*policy.BadRule](err)
	if !ok {
		return err
	}
	err = apperr.Usagef("%s %.80q: %s", bad.Key, bad.Value, bad.Why)
	if near := Nearest(bad.Value, bad.Known); near != "" && bad.Value != "" {
		return apperr.SetHint(err, "did you mean %q?", near)
	}
	return err
}

// PolicyOf returns the policy of an identity, with the file and key of its rules.
func (c *Config) PolicyOf(name string, own Settings) (policy.Policy, string, error) {
	conf := c.Policy.override(c.Identities[name].Policy)
	if len(conf.Rules) == 0 {
		return conf.compile(nil), "", nil
	}
	known, err := own.Vocabulary()
	if err != nil {
		return policy.Policy{}, "", err
	}
	types := known.messageTypes()
	for i, r := range conf.Rules {
		if err := r.validate(known, types); err != nil {
			return conf.compile(known), conf.Origin, fmt.Errorf("%s, rule %d: %w", conf.Origin, i+1, err)
		}
	}
	return conf.compile(known), conf.Origin, nil
}
