package doctorcmd

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/keystore"
)

// examineConfig checks the configuration files. Anyone who can write to one can choose
// the passphrase command.
func (c *checkup) examineConfig(context.Context) {
	before := len(c.found)
	for _, err := range c.ConfFaults {
		if f := c.failed(severityProblem, "config", err); *f.Advice == correctIt {
			f.advise("correct the file; ace help config lists the keys")
		}
	}
	for _, err := range c.Config().TUI.Problems {
		c.failed(severityWarning, "config", err).advise("correct the file; until then, ace tui does not start")
	}
	for _, path := range []string{"/etc/ace/config.toml", filepath.Join(c.ConfigDir(), "ace", "config.toml"), c.Options.ConfigFile} {
		info, err := os.Stat(path)
		if path != "" && err == nil && info.Mode().Perm()&0o022 != 0 {
			c.add(severityProblem, "config_mode", "Other users can write to %s (mode %04o), so they could make ace run any command.", path, info.Mode().Perm()).
				command("chmod go-w " + view.ShellQuote(path)).safely(func() error { return os.Chmod(path, info.Mode().Perm()&^0o022) })
		}
	}
	names, err := keystore.List(c.IdentitiesDir())
	if err == nil {
		c.examineNames(names)
	}
	if len(c.found) == before && c.Config().Notify.URL.Check() == nil { // examineStatus reports a bad URL
		c.ok("config", "The configuration is valid.")
	}
}

// examineNames checks that the identities named in the configuration exist.
func (c *checkup) examineNames(names []string) {
	if d := c.Config().DefaultIdentity; d != "" && !slices.Contains(names, d) {
		f := c.add(severityProblem, "config_identity", "The configured default identity %q does not exist.", d)
		if len(names) == 1 {
			f.command(c.CommandLine("", "identity use "+names[0]))
		} else {
			f.advise("choose one with ace identity use NAME")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Config().Identities)) {
		if !slices.Contains(names, name) {
			c.add(severityNotice, "config_identity", "The configuration has settings for the identity %q, which does not exist.", name).
				advise("remove [identities.%s], unless that identity is in another data folder or you plan to create it", name)
		}
	}
}

// examineAccept checks that each [accept] rule names an enabled profile and its digest
// (08#installation-and-announcement).
func (c *checkup) examineAccept(context.Context) {
	if c.id == nil || len(c.Config().Accept) == 0 {
		return
	}
	known, err := c.id.Settings.Vocabulary()
	if err != nil {
		return // reportKeys reports this error
	}
	before := len(c.found)
	for _, id := range slices.Sorted(maps.Keys(c.Config().Accept)) {
		c.examineRule(known, id, c.Config().Accept[id].Digest)
	}
	if len(c.found) == before {
		c.ok("config_accept", "Each [accept] rule matches an enabled profile.")
	}
}

func (c *checkup) examineRule(known config.Vocabulary, id, digest string) {
	i := slices.IndexFunc(known, func(m *profile.Manifest) bool { return m.ID == id })
	switch {
	case i < 0:
		f := c.add(severityWarning, "config_accept", "The [accept] rule for %q has no effect, because that profile is not installed.", id)
		if near := config.Nearest(id, known.IDs()); near != "" {
			f.advise("did you mean %q?", near)
		} else {
			f.advise("correct the ID, or install the profile with ace profile install FILE")
		}
	case id == profile.CoreID:
		c.add(severityWarning, "config_accept", "The [accept] rule for %q has no effect, because contact requests never name that profile.", id).advise("remove the rule")
	case known[i].Digest != digest:
		c.add(severityWarning, "config_accept", "The [accept] rule for %q has no effect, because its digest differs from the installed profile's.", id).
			advise("write digest = %q, if that is the profile you mean", known[i].Digest)
	case !slices.Contains(c.id.Settings.Profiles, id):
		c.add(severityWarning, "config_accept", "The [accept] rule for %q has no effect, because that profile is not enabled.", id).
			command(c.ace("profile install %s", view.ShellQuote(id)))
	}
}
