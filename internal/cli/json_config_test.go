package cli

import "github.com/ace-toolkit/ace/internal/cli/clitest"

// configCommands runs every subcommand of ace config and leaves no key set.
func configCommands(s *clitest.Stage, do func(...string) string) {
	s.T.Helper()
	s.Env["VISUAL"] = "true"
	do("config", "set", "utc", "true")
	do("config", "get", "utc")
	do("config", "unset", "utc")
	for _, name := range []string{"show", "edit", "path", "check"} {
		do("config", name)
	}
}
