package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// acceptRule automatically accepts contact requests for a profile that has this
// digest (08#digests).
type acceptRule struct {
	Digest string `toml:"digest"`
}

// check refuses a rule that no contact request can match.
func (r *acceptRule) check(c checker) {
	r.Digest = userinput.Word(r.Digest)
	switch id := c.key[len(c.key)-1]; {
	case !wire.IsNamespacedID(id):
		c.report(c.key, apperr.SetHint(errors.New("is not a profile ID"), "%s", profileMeant(id)))
	case r.Digest == "":
		c.fail("digest", apperr.SetHint(errors.New("is required"), listsDigests))
	case !wire.IsHexDigest(r.Digest):
		c.fail("digest", apperr.SetHint(fmt.Errorf("must be 64 hex digits, not %.80q", r.Digest), listsDigests))
	}
}

const listsDigests = "ace profile list shows the IDs of profiles and their digests"

// profileMeant is the hint for what was written in place of a profile ID.
func profileMeant(word string) string {
	if m, ok := Official().Profile(word); ok {
		return "did you mean \"" + m.ID + "\"?"
	}
	return listsDigests
}

// AcceptRules returns the digest to accept automatically for each profile ID. The
// configuration overrides the identity's own settings.
func (c *Config) AcceptRules(own Settings) map[string]string {
	rules := map[string]string{}
	maps.Copy(rules, own.Accept)
	for profile, rule := range c.Accept {
		rules[profile] = rule.Digest
	}
	return rules
}

// OwnerRules returns an identity's accept rules and retention limits.
func (c *Config) OwnerRules(own Settings) core.OwnerRules {
	return core.OwnerRules{
		Accept:        c.AcceptRules(own),
		AuditSeconds:  int64(c.Audit.Age.Duration / time.Second),
		AuditRows:     c.Audit.Rows,
		KeepHandled:   int64(c.Inbox.Keep.Duration / time.Second),
		KeepSent:      c.Outbox.seconds(),
		Lifetime:      c.Outbox.lifetime(own),
		PostLifetime:  c.Outbox.expireSeconds(),
		MaxFileBytes:  c.Files.MaxSize.orZero(),
		MaxFilesBytes: c.Files.MaxTotal.orZero(),
	}
}

// Rules returns c with the keys that a running listener reloads for an identity
// copied from another configuration.
func (c Config) Rules(of Config, identity string) Config {
	c.Policy, c.Accept, c.Audit, c.Inbox, c.Outbox = of.Policy, of.Accept, of.Audit, of.Inbox, of.Outbox
	c.Files, c.Notify, c.Rooms, c.Lists = of.Files, of.Notify, of.Rooms, of.Lists
	c = c.withMesh(of, identity)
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
