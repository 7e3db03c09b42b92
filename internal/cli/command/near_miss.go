package command

import (
	"os"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// maxRepeatedArgument is the length in bytes of the longest argument that a hint repeats.
const maxRepeatedArgument = 500

// withMeantCommand adds the corrected command line to a hint of [apperr.Suggest]. It is only for
// a command that has failed as a whole, so that the user does not repeat a part that has worked.
func (a *Invocation) withMeantCommand(err error) error {
	typed, meant := apperr.Suggestions(err)
	if len(meant) == 0 {
		return err
	}

	for i, arg := range a.Args {
		// The word may be part of --to=bob, from:bob or bob+backend.
		before, after, found := strings.Cut(arg, typed)
		startsWord := before == "" || strings.HasSuffix(before, "=") || strings.HasSuffix(before, ":")
		endsWord := after == "" || after[0] == '+' || (before != "" && after[0] == ' ')
		if !found || !startsWord || !endsWord || a.isOwnSetting(i) {
			continue
		}

		corrected := slices.Clone(a.Args)
		corrected[i] = before + meant[0] + after
		lead := "Run"
		if len(meant) > 1 {
			lead = "For the first, run"
		}
		return apperr.SetHint(err, "%s %s: %s", apperr.NewReport(err, "").Hint, lead, shellLine(corrected))
	}
	return err
}

// isOwnSetting reports whether an argument is the value of a flag that names something local.
func (a *Invocation) isOwnSetting(i int) bool {
	flag, _, attached := strings.Cut(a.Args[i], "=")
	if !attached && i > 0 {
		flag = a.Args[i-1]
	}
	return slices.Contains([]string{"--as", "--home", "--file", "--output", "-o"}, flag)
}

// shellLine returns an ace command line for a hint. TEXT stands for an argument that does not fit
// on a line.
func shellLine(args []string) string {
	line := "ace"
	for _, arg := range args {
		if len(arg) > maxRepeatedArgument || termtext.Line(arg) != arg {
			arg = "TEXT"
		}
		line += " " + quoted(arg)
	}
	return line
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// warnOfFileAsText warns if the TEXT argument is the name of a file.
func (a *Invocation) warnOfFileAsText(text string) {
	if text == "-" || !isRegularFile(text) {
		return
	}

	args := slices.DeleteFunc(slices.Clone(a.Args), func(arg string) bool { return arg == "--" })
	for i, arg := range slices.Backward(args) {
		if arg == text {
			a.Warn("%q is the text of the message; to send that file, run: %s", text, shellLine(slices.Insert(args, i, "--file")))
			return
		}
	}
}

// GlobHint returns the next step if several files follow one --file, as they do after the shell
// has expanded --file *.png. Otherwise it returns "".
func (a *Invocation) GlobHint() string {
	var corrected []string
	followsFile := false
	for i, arg := range a.Args {
		if followsFile && isRegularFile(arg) {
			corrected = append(corrected, "--file")
		} else {
			followsFile = i > 0 && a.Args[i-1] == "--file"
		}
		corrected = append(corrected, arg)
	}

	switch {
	case len(corrected) == len(a.Args):
		return ""
	case a.Options.Command != "ace send":
		return a.Options.Command + " takes one file, so put the files in a folder and give that to --file"
	}
	return "to send all the files, repeat --file: " + shellLine(corrected)
}
