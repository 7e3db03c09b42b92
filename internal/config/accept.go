package config

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// acceptRule accepts contact requests for a profile by themselves, where they are
// for the profile with this digest (08#digests).
type acceptRule struct {
	Digest string `toml:"digest"`
}

// checkAccept refuses rules that no contact request can match, whatever profiles an
// identity has.
func (c *Config) checkAccept(path string) error {
	for _, id := range slices.Sorted(maps.Keys(c.Accept)) {
		digest := c.Accept[id].Digest
		switch {
		case !wire.IsNamespacedID(id):
			return apperr.Hintf(apperr.Usagef("%s: accept: %q is no profile ID", path, id), "%s", profileMeant(id))
		case digest == "":
			return apperr.Hintf(apperr.Usagef("%s: accept.%q has no digest", path, id), "%s", listsDigests)
		case !wire.IsHexDigest(digest):
			return apperr.Hintf(apperr.Usagef("%s: accept.%q: digest %.80q is not 64 lower-case hex digits", path, id, digest), "%s", listsDigests)
		}
	}
	return nil
}

const listsDigests = "ace profile list shows the IDs of profiles and their digests"

// profileMeant is the hint for what was written in place of a profile ID.
func profileMeant(word string) string {
	if m, ok := Official().Profile(word); ok {
		return "did you mean \"" + m.ID + "\"?"
	}
	return listsDigests
}

func (c *Config) AcceptRules(own Settings) map[string]string {
	rules := map[string]string{}
	for profile, digest := range own.Accept {
		rules[profile] = digest
	}
	for profile, rule := range c.Accept {
		rules[profile] = rule.Digest
	}
	return rules
}

// OwnerRules returns what the configuration says of an identity's messages, but for
// the policy.
func (c *Config) OwnerRules(own Settings) core.OwnerRules {
	return core.OwnerRules{
		Accept:       c.AcceptRules(own),
		AuditSeconds: int64(c.Audit.Age.Duration / time.Second),
		AuditRows:    c.Audit.Rows,
		KeepHandled:  int64(c.Inbox.Keep.Duration / time.Second),
	}
}

// Rules returns c with the rules of another configuration about the messages of an
// identity.
func (c Config) Rules(of Config, identity string) Config {
	c.Policy, c.Accept, c.Audit, c.Inbox = of.Policy, of.Accept, of.Audit, of.Inbox
	own := c.Identities[identity]
	if reflect.DeepEqual(own.Policy, of.Identities[identity].Policy) {
		return c
	}
	own.Policy = of.Identities[identity].Policy
	others := c.Identities
	c.Identities = map[string]identityConfig{}
	maps.Copy(c.Identities, others)
	c.Identities[identity] = own
	return c
}
