package command

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
)

// AddOptions adds the options that name the source: prefix-file, prefix-fd and
// prefix-command.
func AddOptions(s *config.PassphraseSource, f *pflag.FlagSet, prefix, what string) {
	f.StringVar(&s.File, prefix+"-file", "", "`FILE` to read "+what+" from")
	f.Var(fdValue{&s.FD}, prefix+"-fd", "file descriptor `N` to read "+what+" from")
	f.StringVar(&s.Shell, prefix+"-command", "", "`COMMAND` that prints "+what)
}

// sourceOption says whose passphrase an option is a source of: "" stands for
// the identity.
func sourceOption(name string) (whose string, ok bool) {
	for _, source := range []string{"file", "fd", "command"} {
		if whose, ok = strings.CutSuffix(name, "passphrase-"+source); ok {
			return whose, true
		}
	}
	return "", false
}

// sourcesGiven returns the options that name a source, by whose passphrase it
// is.
func sourcesGiven(cmd *cobra.Command) map[string][]string {
	given := map[string][]string{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if whose, ok := sourceOption(f.Name); ok {
			given[whose] = append(given[whose], "--"+f.Name)
		}
	})
	return given
}

// checkSources refuses two sources of one passphrase, and a descriptor that
// cannot be one: it must not be taken for no source.
func checkSources(cmd *cobra.Command) error {
	for _, names := range sourcesGiven(cmd) {
		if len(names) > 1 {
			return apperr.Usagef("%s exclude each other", strings.Join(names, " and "))
		}
	}
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if _, ok := sourceOption(f.Name); ok && strings.HasPrefix(f.Value.String(), "-") && f.Value.Type() == "int" {
			err = apperr.Usagef("--%s is the number of a file descriptor, not %s", f.Name, f.Value)
		}
	})
	return err
}

// fdValue is a flag that takes a file descriptor, which is nil until it is set.
type fdValue struct{ fd **int }

func (v fdValue) Type() string { return "int" }

func (v fdValue) String() string {
	if *v.fd == nil {
		return "0" // help omits this default
	}
	return strconv.Itoa(**v.fd)
}

func (v fdValue) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 0)
	*v.fd = new(int(n))
	return err
}
