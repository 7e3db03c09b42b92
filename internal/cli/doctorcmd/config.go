package doctorcmd

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/keystore"
)

// examineConfig lints the configuration files. They are no secrets, but whoever can
// write to one has commands of their own choice run for a passphrase.
func (c *checkup) examineConfig(context.Context) {
	before := len(c.found)
	for _, err := range c.ConfFaults {
		if f := c.failed(severityProblem, "config", err); f.Advice == nil {
			f.advise("correct the file; ace help config shows what it takes")
		}
	}
	for _, path := range []string{"/etc/ace/config.toml", filepath.Join(c.ConfigDir(), "ace", "config.toml"), c.Options.ConfigFile} {
		info, err := os.Stat(path)
		if path != "" && err == nil && info.Mode().Perm()&0o022 != 0 {
			c.add(severityProblem, "config_mode", "Other users can write to %s (mode %04o), and so choose what runs for the passphrase.", path, info.Mode().Perm()).
				command("chmod go-w " + view.ShellQuote(path)).safely(func() error { return os.Chmod(path, info.Mode().Perm()&^0o022) })
		}
	}
	names, err := keystore.List(c.IdentitiesDir())
	if err == nil {
		c.examineNames(names)
	}
	if len(c.found) == before {
		c.ok("config", "The configuration is in order.")
	}
}

// examineNames compares the identities that the configuration names with those
// that there are.
func (c *checkup) examineNames(names []string) {
	if d := c.Config().DefaultIdentity; d != "" && !slices.Contains(names, d) {
		f := c.add(severityProblem, "config_identity", "The configuration has %q as the identity to act as, and there is none of that name.", d)
		if len(names) == 1 {
			f.command(c.aceWithout("identity use " + names[0]))
		} else {
			f.advise("choose one with ace identity use NAME")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Config().Identities)) {
		if !slices.Contains(names, name) {
			c.add(severityNotice, "config_identity", "The configuration has settings for %q, and there is no identity of that name.", name).
				advise("remove [identities.%s] from it, if it is not yet to come", name)
		}
	}
}

// examineAccept looks whether requests can match the rules of [accept]: those are for
// profiles that the identity has enabled, in the form that it knows
// (08#installation-and-announcement). What is not may be installed some day.
func (c *checkup) examineAccept(context.Context) {
	if c.id == nil || len(c.Config().Accept) == 0 {
		return
	}
	known, err := c.id.Settings.Vocabulary()
	if err != nil {
		return // examineKeys tells of it, which opens the identity with its profiles
	}
	before := len(c.found)
	for _, id := range slices.Sorted(maps.Keys(c.Config().Accept)) {
		c.examineRule(known, id, c.Config().Accept[id].Digest)
	}
	if len(c.found) == before {
		c.ok("config_accept", "Requests can match each rule of [accept].")
	}
}

func (c *checkup) examineRule(known config.Vocabulary, id, digest string) {
	i := slices.IndexFunc(known, func(m *profile.Manifest) bool { return m.ID == id })
	switch {
	case i < 0:
		f := c.add(severityWarning, "config_accept", "[accept] has a rule for the profile %q, which is not installed: no request matches it.", id)
		if near := config.Nearest(id, known.IDs()); near != "" {
			f.advise("did you mean %q?", near)
		} else {
			f.advise("correct the ID, or install the profile with ace profile install FILE")
		}
	case id == profile.CoreID:
		c.add(severityWarning, "config_accept", "[accept] has a rule for %q, for which nobody asks.", id).advise("remove it")
	case known[i].Digest != digest:
		c.add(severityWarning, "config_accept", "[accept] has a digest for the profile %q that is not that of the profile here: no request matches it.", id).
			advise("write digest = %q, if that is the profile you mean", known[i].Digest)
	case !slices.Contains(c.id.Settings.Profiles, id):
		c.add(severityWarning, "config_accept", "[accept] has a rule for the profile %q, which is not enabled: no request matches it.", id).
			command(c.ace("profile install %s", view.ShellQuote(id)))
	}
}

// examinePolicy looks whether each peer is known whom the policy names, as whoever
// sends or receives does. Names are in the store, which opens with the keys.
func (c *checkup) examinePolicy(ctx context.Context) {
	if c.session == nil || c.session.Policy.Load().Origin == "" {
		return
	}
	if err := c.session.CheckPolicy(ctx); err != nil {
		c.failed(severityProblem, "policy", err)
		return
	}
	c.ok("policy", "The policy can be followed.")
}

// aceWithout is ace for a command that chooses the identity.
func (c *checkup) aceWithout(line string) string {
	as := *c
	as.name = ""
	return as.ace("%s", line)
}
