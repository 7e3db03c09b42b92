package doctorcmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// examinePassphrase checks the passphrase source and unlocks the keys with it.
func (c *checkup) examinePassphrase(ctx context.Context) {
	if c.id == nil {
		return
	}
	encrypted, err := c.id.Store.Encrypted()
	if err != nil {
		c.failed(severityProblem, "keys", err)
		return
	}
	source := c.ConfiguredSource(c.name)
	if c.Options.Passphrase.Given() {
		source = c.Options.Passphrase
	}
	// A source is always tested, because it serves again once the identity is locked.
	if encrypted && !source.Given() && len(source.Command) == 0 && c.IsUnlocked(c.id) {
		c.add(severityNotice, "passphrase", "The identity is unlocked, but no passphrase source is configured, so ace cannot start unattended after a reboot.").
			advise("for a service, configure a source; see ace help config")
		s, err := c.Unlock(ctx, c.id)
		c.reportKeys(s, err, nil)
		return
	}
	var pass []byte
	if encrypted {
		var ok bool
		if pass, ok = c.readPassphrase(ctx, source); !ok {
			return
		}
		defer clear(pass)
	} else {
		c.reportUnencrypted(source)
	}
	s, err := c.OpenSession(ctx, c.id, pass)
	c.reportKeys(s, err, pass)
}

// reportUnencrypted reports keys without a passphrase, which may be intended for an
// unattended agent.
func (c *checkup) reportUnencrypted(source config.PassphraseSource) {
	switch {
	case source.Given() || len(source.Command) > 0:
		c.add(severityWarning, "passphrase", "A passphrase source is set, but the keys are not encrypted.").
			command(c.ace("identity passphrase %s", view.ShellQuote(c.name)))
	case c.id.Settings.Dev:
		c.ok("passphrase", "The keys have no passphrase, which is acceptable for development.")
	default:
		c.add(severityNotice, "passphrase", "The keys have no passphrase, so only file permissions protect them.").
			command(c.ace("identity passphrase %s", view.ShellQuote(c.name)))
	}
}

// readPassphrase gets the passphrase of encrypted keys and reports on its source.
func (c *checkup) readPassphrase(ctx context.Context, source config.PassphraseSource) (pass []byte, ok bool) {
	env, fromEnv := c.IO.Getenv("ACE_PASSPHRASE")
	fromEnv = fromEnv && env != "" && !c.Options.Passphrase.Given()
	if !fromEnv && !c.readable(source) {
		return nil, false
	}
	pass, err := c.Invocation.Passphrase(ctx, c.name)
	if err == nil && pass == nil && c.Interactive() {
		pass, err = c.AskCheckedPassphrase(ctx, c.id)
	}
	switch {
	case err != nil:
		c.failed(severityProblem, "passphrase", err)
	case pass == nil && source.Source == config.SourceNone:
		c.add(severityProblem, "passphrase", "The configured passphrase source is \"none\", but the keys are encrypted.").
			advise("configure a source (see ace help config), or remove the passphrase: %s", c.ace("identity passphrase --remove"))
	case pass == nil:
		c.add(severityNotice, "passphrase", "No passphrase source is configured, so ace cannot start unattended and the keys were not checked.").
			advise("configure a source (see ace help config), or run ace doctor with --passphrase-file, --passphrase-fd or --passphrase-command")
	case fromEnv:
		c.add(severityNotice, "passphrase", "The passphrase comes from the environment, which other processes of yours can read.").
			advise("configure a file or a command instead; see ace help config")
	default:
		c.ok("passphrase", "The passphrase comes from %s.", describeSource(source))
	}
	return pass, pass != nil
}

// readable checks that the file or program of a source is usable.
func (c *checkup) readable(source config.PassphraseSource) bool {
	if source.File != "" {
		path, err := c.Path(source.File)
		if err == nil {
			_, err = os.Stat(path)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			c.add(severityProblem, "passphrase", "The passphrase file %s does not exist.", path).advise("restore the file, or configure another source; see ace help config")
			return false
		case err == nil && !c.Options.Process.IsCredential(path) && ownerfile.CheckRead(path) != nil:
			f := c.failed(severityProblem, "passphrase", ownerfile.CheckRead(path))
			if ownedByUser(path) {
				f.mode(path, 0o600)
			}
			return false
		}
	}
	if len(source.Command) > 0 {
		program, err := c.Path(source.Command[0])
		if err == nil {
			_, err = exec.LookPath(program)
		}
		if err != nil {
			c.add(severityProblem, "passphrase", "The passphrase command %s cannot be run: %v.", source.Command[0], err).
				advise("install it, or configure another source; see ace help config")
			return false
		}
	}
	return true
}

func describeSource(s config.PassphraseSource) string {
	switch {
	case s.Entry != "":
		return "the keyring"
	case s.FD != nil:
		return "a file descriptor"
	case s.Shell != "":
		return "the command of --passphrase-command"
	case s.File != "":
		return s.File
	case len(s.Command) > 0:
		return "the command " + s.Command[0]
	}
	return "the terminal"
}

// reportKeys reports the result of opening the identity.
func (c *checkup) reportKeys(s *app.Session, err error, pass []byte) {
	switch {
	case errors.Is(err, fault.IdentityUnavailable) && pass != nil:
		c.failed(severityProblem, "keys", err).advise("%s", c.PassphraseAdvice(c.name))
	case err != nil && c.condition != nil && (c.condition.Emptied || c.condition.Damage != "" || c.condition.Unread != nil) && errors.Is(err, fault.StorageFailed):
		// examineStore has reported this.
	case err != nil:
		c.failed(severityProblem, "keys", err)
	default:
		c.session = s
		c.ok("keys", "The keys can be unlocked and belong to this identity.")
	}
}
