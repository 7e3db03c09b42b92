package command

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// HelpWidth is the width of all help text, in columns.
const HelpWidth = 80

// UsageWords splits a usage line at the spaces outside brackets.
func UsageWords(line string) []string {
	var words []string
	depth, start := 0, 0
	for i, r := range line {
		switch {
		case r == '[' || r == '(':
			depth++
		case r == ']' || r == ')':
			depth--
		case r == ' ' && depth == 0:
			words, start = append(words, line[start:i]), i+1
		}
	}
	return append(words, line[start:])
}

// takesText reports whether free text is one of the command's arguments.
func takesText(cmd *cobra.Command) bool {
	return slices.ContainsFunc(UsageWords(cmd.Use), func(word string) bool {
		return strings.HasPrefix(strings.TrimPrefix(word, "["), "TEXT")
	})
}

// missingArguments names the required arguments, which lead the usage line.
func missingArguments(cmd *cobra.Command, given, least int) error {
	missing := "an argument"
	if names := UsageWords(cmd.Use)[1:]; len(names) >= least {
		missing = strings.ReplaceAll(strings.Join(names[given:least], " and "), "...", "")
	}
	return apperr.SetHint(apperr.Usagef("%s needs %s", cmd.CommandPath(), missing), "usage: %s", cmd.UseLine())
}

// extraArguments reports too many arguments, with the most likely cause as a hint.
func (a *Invocation) extraArguments(cmd *cobra.Command, args []string, most int) error {
	if most == 0 && cmd.HasSubCommands() {
		return a.UnknownCommand(cmd, args[0])
	}
	err := apperr.Usagef("unexpected argument %q", args[most])
	if hint := a.GlobHint(); hint != "" {
		return apperr.SetHint(err, "%s", hint)
	}
	if flag, value := a.detachedValue(cmd); flag != "" && len(args) == most+1 {
		return apperr.SetHint(err, "to give %s a value, write %[1]s=%s", flag, quoted(value))
	}
	if text := args[len(args)-1]; cmd.Flags().Lookup("to") != nil && strings.Contains(text, " ") { // the text has its quotes
		line := cmd.CommandPath()
		for _, peer := range args[:len(args)-1] {
			line += " --to " + quoted(peer)
		}
		return apperr.SetHint(err, "to write to several peers: %s %s", line, quoted(text))
	}
	if takesText(cmd) && most > 0 {
		return apperr.SetHint(err, "put the text in quotes: %s %s", commandLine(cmd, args[:most-1]), quoted(strings.Join(args[most-1:], " ")))
	}
	return apperr.SetHint(err, "usage: %s", cmd.UseLine())
}

// detachedValue finds a flag with an optional value that is followed by a word,
// as in "--wait relayed". The parser takes that word as an argument.
func (a *Invocation) detachedValue(cmd *cobra.Command) (flag, value string) {
	for i := 1; i < len(a.Args); i++ {
		name, isFlag := strings.CutPrefix(a.Args[i-1], "--")
		f := cmd.Flags().Lookup(name)
		if isFlag && f != nil && f.NoOptDefVal != "" && f.Value.Type() == "string" && slices.Contains(cmd.Flags().Args(), a.Args[i]) {
			return a.Args[i-1], a.Args[i]
		}
	}
	return "", ""
}

func quoted(arg string) string { return view.ShellQuote(termtext.Line(arg)) }

// commandLine returns a command and its arguments as they are typed in a shell.
func commandLine(cmd *cobra.Command, args []string) string {
	line := cmd.CommandPath()
	for _, arg := range args {
		line += " " + quoted(arg)
	}
	return line
}

type commandFlag struct{ command, flag string }

// missingFlagHints says what to do instead of a flag that users expect from a related command.
var missingFlagHints = map[commandFlag]string{
	{"ace ask", "--type"}:   "a question is a text; for another type, run ace send PEER --type TYPE --thread THREAD, and then ace wait message --thread THREAD",
	{"ace reply", "--type"}: "to answer with another type, run ace send PEER --type TYPE --thread THREAD, with the message's thread or else re:MESSAGE_ID",
}

// FlagError converts an error of the flag parser to a usage error with a hint.
func (a *Invocation) FlagError(cmd *cobra.Command, err error) error {
	a.Options.Command = cmd.CommandPath()
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return apperr.Usagef("%s", OptionText(err))
	}
	if err := a.CheckSubcommand(cmd); err != nil {
		return err
	}
	typed := a.typedFlag(unknown)
	name, _, _ := strings.Cut(typed, "=")
	usage := apperr.Usagef("unknown flag: %s", name)
	if hint := missingFlagHints[commandFlag{cmd.CommandPath(), name}]; hint != "" {
		return apperr.SetHint(usage, "%s", hint)
	}
	if near := nearestFlag(cmd, strings.TrimLeft(name, "-")); near != "" {
		return apperr.SetHint(usage, "did you mean --%s?", near)
	}
	if takesText(cmd) && !looksLikeFlag(name) {
		return apperr.SetHint(usage, `text that starts with "-" needs "--" before it: %s -- %s`, commandLine(cmd, cmd.Flags().Args()), quoted(typed))
	}
	return apperr.SetHint(usage, "list the flags with: %s --help", a.Options.Command)
}

// typedFlag returns the argument that contains an unknown flag. For a group of
// short flags the parser reports only the part that it has not consumed.
func (a *Invocation) typedFlag(unknown *pflag.NotExistError) string {
	rest := unknown.GetSpecifiedShortnames()
	if rest == "" {
		return "--" + unknown.GetSpecifiedName()
	}
	for _, arg := range a.Args {
		if strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") && strings.HasSuffix(arg, rest) {
			return arg
		}
	}
	return "-" + rest
}

func looksLikeFlag(name string) bool {
	return strings.Trim(strings.ToLower(name), "-abcdefghijklmnopqrstuvwxyz") == ""
}

// nearestFlag returns the flag that name probably misspells, or "".
func nearestFlag(cmd *cobra.Command, name string) string {
	if !looksLikeFlag(name) {
		return ""
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	near := spelling.Nearest(strings.ToLower(name), names, min(2, len(name)/2))
	if 2*len(near) <= len(name) { // --last is no misspelling of --as
		return ""
	}
	return near
}

// CheckSubcommand fails if cmd is a group and the command line names a
// subcommand that it does not have.
func (a *Invocation) CheckSubcommand(cmd *cobra.Command) error {
	if _, isLeaf := a.Answers[cmd]; isLeaf || cmd.Flags().NArg() == 0 {
		return nil
	}
	return a.UnknownCommand(cmd, cmd.Flags().Arg(0))
}

// UnknownCommand returns the usage error for a subcommand that does not exist.
func (a *Invocation) UnknownCommand(parent *cobra.Command, name string) error {
	err := apperr.Usagef("%s has no command %q", parent.CommandPath(), name)
	if !parent.HasParent() {
		parent = a.WholeTree()
	}
	parent.SuggestionsMinimumDistance = 2
	if near := parent.SuggestionsFor(name); len(near) > 0 {
		return apperr.SetHint(err, "did you mean %s %s?", parent.CommandPath(), strings.Join(near, " or "))
	}
	if nested := nestedCommands(parent, name); len(nested) > 0 {
		return apperr.SetHint(err, "did you mean %s?", strings.Join(nested, " or "))
	}
	if !parent.HasParent() {
		return apperr.SetHint(err, "ace help --all lists the commands")
	}
	return apperr.SetHint(err, "%s --help lists the commands", parent.CommandPath())
}

// nestedCommands returns the commands with a name in the groups of parent.
func nestedCommands(parent *cobra.Command, name string) (paths []string) {
	for _, group := range parent.Commands() {
		for _, cmd := range group.Commands() {
			if cmd.Name() == name && !group.Hidden && !cmd.Hidden {
				paths = append(paths, cmd.CommandPath())
			}
		}
	}
	return paths
}
