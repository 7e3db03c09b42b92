package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// policyConfig is the policy in a configuration file: rules of which the first
// that matches decides.
type policyConfig struct {
	// ApprovalTTL is how long a message that is held waits for its owner.
	ApprovalTTL duration `toml:"approval_ttl"`
	// Rules replace those of less specific files, all of them: an order put
	// together from two files would be nobody's.
	Rules []policyRule `toml:"rules"`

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
	// Do is allow, ask or deny.
	Do string `toml:"do"`
}

// override returns p with what a more specific place says.
func (p policyConfig) override(by policyConfig) policyConfig {
	if by.ApprovalTTL.Duration != 0 {
		p.ApprovalTTL = by.ApprovalTTL
	}
	if by.Rules != nil {
		p.Rules, p.Origin = by.Rules, by.Origin
	}
	return p
}

// compile returns the policy that the rules make. known is the vocabulary by which
// types are written short, as for ace send --type.
func (p policyConfig) compile(known Vocabulary) policy.Policy {
	made := policy.Policy{ApprovalTTL: int64(p.ApprovalTTL.Duration / time.Second)}
	for _, r := range p.Rules {
		rule := policy.Rule{Direction: policy.Direction(ruleValue(r.Direction)), Type: ruleValue(r.Type), Peer: ruleValue(r.Peer), Do: policy.Action(r.Do)}
		if msg, ok := known.MessageType(rule.Type); ok {
			rule.Type = msg.Type
		}
		made.Rules = append(made.Rules, rule)
	}
	return made
}

func ruleValue(written *string) string {
	if written == nil {
		return ""
	}
	return *written
}

// emptyKey returns a key that is written without a value, "" for none. A template
// that lacks the name of a peer must not make a rule about everybody.
func (r policyRule) emptyKey() string {
	switch {
	case r.Direction != nil && *r.Direction == "":
		return "direction"
	case r.Type != nil && *r.Type == "":
		return "type"
	case r.Peer != nil && *r.Peer == "":
		return "peer"
	}
	return ""
}

// check refuses rules that can never be followed. types are the types that a
// message can have, nil where they are not known.
func (p policyConfig) check(known Vocabulary, types []string) error {
	for i, r := range p.Rules {
		if key := r.emptyKey(); key != "" {
			return apperr.Hintf(apperr.Usagef("%s, rule %d: %s is empty", p.Origin, i+1, key), "give it a value, or leave the key out: see ace help config")
		}
	}
	err := p.compile(known).Check(types)
	var bad *policy.BadRule
	if !errors.As(err, &bad) {
		return err
	}
	usage := apperr.Usagef("%s, rule %d: %s %q: %s", p.Origin, bad.Number, bad.Key, bad.Value, bad.Why)
	if near := Nearest(bad.Value, bad.Known); near != "" && bad.Value != "" {
		return apperr.Hintf(usage, "did you mean %q?", near)
	}
	return usage
}

// checkPolicies notes where the policies of a file stand, and refuses what no
// identity could follow.
func (c *Config) checkPolicies(path string, says func(key ...string) bool) error {
	check := func(p *policyConfig, key ...string) error {
		at := strings.Join(key, ".")
		if says(append(slices.Clone(key), "approval_ttl")...) && p.ApprovalTTL.Duration < time.Second {
			return apperr.Usagef("%s: %s.approval_ttl is less than a second", path, at)
		}
		p.Origin = fmt.Sprintf("%s: %s.rules", path, at)
		if p.Rules == nil {
			p.Origin = ""
		}
		return p.check(Official(), nil)
	}
	if err := check(&c.Policy, "policy"); err != nil {
		return err
	}
	for name, identity := range c.Identities {
		if err := check(&identity.Policy, "identities", name, "policy"); err != nil {
			return err
		}
		c.Identities[name] = identity
	}
	return nil
}

// keysBeside returns the keys that can stand where an unknown one does.
func keysBeside(unknown toml.Key) []string {
	parents := slices.Clone(unknown[:len(unknown)-1])
	if len(parents) > 2 && parents[0] == "identities" {
		parents = parents[2:]
	}
	switch strings.Join(parents, ".") {
	case "policy":
		return []string{"approval_ttl", "rules"}
	case "policy.rules":
		return []string{"direction", "type", "peer", "do"}
	}
	return configKeys()
}

// messageTypes returns the types that a message can have: those of core are no
// messages.
func (v Vocabulary) messageTypes() []string {
	types := []string{}
	for _, m := range v {
		for _, msg := range m.Messages {
			if m.ID != profile.CoreID {
				types = append(types, msg.Type)
			}
		}
	}
	return types
}

// PolicyOf returns the policy of an identity, with the name of the place it is
// from.
func (c *Config) PolicyOf(name string, own Settings) (policy.Policy, string, error) {
	conf := c.Policy.override(c.Identities[name].Policy)
	if len(conf.Rules) == 0 {
		return conf.compile(nil), "", nil
	}
	known, err := own.Vocabulary()
	if err != nil {
		return policy.Policy{}, "", err
	}
	return conf.compile(known), conf.Origin, conf.check(known, known.messageTypes())
}
