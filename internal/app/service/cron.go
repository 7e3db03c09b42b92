package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// maxCronCommand is the longest command that Debian's crontab accepts, in bytes.
const maxCronCommand = 998

// Cron makes crontab entries that do a listener's work every 15 minutes. They print only
// errors, because cron mails all output.
type Cron struct {
	// Script is the file that holds a command which does not fit into a crontab. Once it
	// exists it is always used, because the user's crontab may name it.
	Script string
}

// Line returns the entry for the script if that exists, and otherwise for l. It fails if
// a crontab cannot hold the command.
func (c Cron) Line(l Listener) (string, error) {
	if c.hasScript() {
		return c.scriptLine()
	}
	return cronLine(l.shellCommand())
}

// Prepare returns the entry for l, and writes the script if the entry uses it.
func (c Cron) Prepare(l Listener) (string, error) {
	command := l.shellCommand()
	if line, err := cronLine(command); err == nil && !c.hasScript() {
		return line, nil
	}
	line, err := c.scriptLine()
	if err != nil {
		return "", err
	}
	return line, writeDefinition(c.Script, "# ace service install wrote this file for cron.\n"+command+"\n")
}

// Uninstall removes the script, and the entries of the user's crontab that this package
// printed for it or for a listener whose [Listener.Global] starts with selector. It returns
// the number of entries that it removed.
func (c Cron) Uninstall(ctx context.Context, selector []string) (removed int, err error) {
	// Listing fails if crontab is not installed or the user has no crontab.
	table, _ := exec.CommandContext(ctx, "crontab", "-l").Output()
	if ctx.Err() != nil {
		return 0, errors.New("crontab -l did not finish in time")
	}
	var kept strings.Builder
	for line := range strings.Lines(string(table)) {
		if c.printed(line, selector) {
			removed++
		} else {
			kept.WriteString(line)
		}
	}
	if removed > 0 {
		cmd := exec.CommandContext(ctx, "crontab", "-")
		cmd.Stdin = strings.NewReader(kept.String())
		if out, err := cmd.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("crontab did not accept the change: %w: %s", err, termtext.Line(strings.TrimSpace(string(out))))
		}
	}
	return removed, remove(c.Script)
}

// printed reports whether an active crontab entry has a command that Prepare returns.
func (c Cron) printed(line string, selector []string) bool {
	if strings.HasPrefix(strings.TrimSpace(line), "#") {
		return false
	}
	has := func(words ...string) bool {
		text := " "
		for _, w := range words {
			text += view.ShellQuote(w) + " "
		}
		return strings.Contains(line, strings.ReplaceAll(text, "%", `\%`))
	}
	return has("/bin/sh", c.Script) || has(selector...) && (has(cronMaintain...) || has(cronListen...))
}

// The arguments of an entry without and with listener options.
var (
	cronMaintain = []string{"--quiet", "maintain"}
	cronListen   = []string{"--quiet", "listen", "--no-content", "--idle-exit", "15s"}
)

func (c Cron) hasScript() bool {
	_, err := os.Stat(c.Script)
	return err == nil
}

func (c Cron) scriptLine() (string, error) { return cronLine("/bin/sh " + view.ShellQuote(c.Script)) }

func cronLine(command string) (string, error) {
	// cron ends the command at a % that no backslash precedes, and cannot escape that backslash.
	if command != termtext.Line(command) || strings.Contains(command, `\%`) {
		return "", apperr.Usagef("%q contains characters that a crontab cannot represent", command)
	}
	command = strings.ReplaceAll(command, "%", `\%`) + " >/dev/null"
	if len(command) > maxCronCommand {
		return "", apperr.Usagef("the command for cron has %d bytes, and a crontab accepts at most %d", len(command), maxCronCommand)
	}
	return "*/15 * * * * " + command, nil
}

// shellCommand returns a command that does the listener's work once.
func (l Listener) shellCommand() string {
	args := cronMaintain
	if len(l.Options)+len(l.Handler) > 0 {
		args = slices.Concat(cronListen, l.Options, l.Handler)
	}
	words := l.command(l.PassphraseFile, args)
	if len(l.Env) > 0 {
		words = slices.Concat([]string{"env"}, l.Env, words)
	}
	for i, w := range words {
		words[i] = view.ShellQuote(w)
	}
	line := strings.Join(words, " ")
	if l.Dir != "" {
		line = "cd " + view.ShellQuote(l.Dir) + "; " + line // the listener also runs if the folder is missing
	}
	return line
}

// HasHandler reports whether the script exists and runs a handler.
func (c Cron) HasHandler() bool {
	text, _ := os.ReadFile(c.Script) // a missing script has none
	return strings.Contains(string(text), " --exec-timeout ")
}
