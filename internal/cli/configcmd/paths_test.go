package configcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestSavedPathsWorkFromAnyFolder(t *testing.T) {
	testsize.Long(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "ann", "--no-publish", "--passphrase-file", s.Write("pass", "tuba yacht\n"))
	clitest.Must(t, os.Chmod(s.Write("print", "#!/bin/sh\necho tuba yacht\n"), 0o700))
	for _, change := range []string{
		"passphrase.file pass",
		"passphrase.file ~/pass",
		"passphrase {file='pass'}",
		"passphrase {command=['./print']}",
		"passphrase.command ./print argument",
		"passphrase.command cat ./pass",
		"passphrase {command=['cat','./pass']}",
		"identities.ann.passphrase.file ../" + filepath.Base(s.Dir) + "/pass",
	} {
		t.Chdir(s.Dir)
		s.Must(strings.Fields("config set " + change)...)
		t.Chdir(t.TempDir())
		s.Must("contact", "list")
		s.Must("config", "unset", strings.TrimSuffix(strings.TrimSuffix(strings.Fields(change)[0], ".file"), ".command"))
	}
}

func TestSetRefusesUnusableFiles(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--name", "ann", "--no-publish", "--passphrase-file", s.Write("pass", "tuba yacht\n"))
	s.Write("empty", "")
	s.Write("wrong", "other words\n")
	clitest.Must(t, os.Chmod(s.Write("shared", "tuba yacht\n"), 0o644))
	for change, want := range map[string]string{
		"passphrase.file ~/missing":              "no such file",
		"passphrase.file ~/empty":                "is empty",
		"passphrase.file ~/shared":               "chmod 600",
		"passphrase.file ~/wrong":                "does not hold the passphrase of ann",
		"identities.ann.passphrase.file ~/wrong": "does not hold the passphrase of ann",
		"passphrase.command ~/pass":              "permission denied",
		"passphrase.command echo wrong":          "does not hold the passphrase of ann",
		"network.ca_file ~/pass":                 "contains no certificate",
		"network {ca_file='~/missing'}":          "missing",
	} {
		s.Says(apperr.ExitUsage, want, strings.Fields("config set "+change)...)
	}
	if _, err := os.Stat(filepath.Join(s.Dir, ".config/ace/config.toml")); err == nil {
		t.Error("a refused value was saved")
	}
}

func TestSetRefusesCommandsThatNeedTheCurrentFolder(t *testing.T) {
	s := clitest.NewStage(t)
	s.Write("pass", "tuba yacht\n")
	t.Chdir(s.Dir)
	for _, argv := range [][]string{{"cat pass"}, {"cat ./pass"}, {"cat", "pass"}, {"sh", "-c", "cat pass"}} {
		s.Says(apperr.ExitUsage, "in any folder", append([]string{"config", "set", "passphrase.command", "--"}, argv...)...)
	}
}

func TestSourceOfOneIdentityLeavesTheOthers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	first, second := s.Write("first", "tuba yacht\n"), s.Write("second", "other words\n")
	s.Must("init", "--yes", "--name", "ann", "--no-publish", "--passphrase-file", first)
	s.Must("init", "--yes", "--name", "bot", "--no-publish", "--passphrase-file", second)
	s.Must("identity", "use", "ann")
	s.Says(apperr.ExitOK, "Set passphrase.file", "config", "set", "passphrase.file", first)
	s.Says(apperr.ExitNoIdentity, "--as bot config set passphrase.file", "--as", "bot", "contact", "list")

	s.Must("--as", "bot", "config", "set", "passphrase.file", second)
	for name, want := range map[string]string{"ann": first, "bot": second} {
		s.Must("--as", name, "contact", "list")
		if got := s.Must("--as", name, "config", "get", "passphrase.file"); got != want {
			t.Errorf("%s uses %s", name, got)
		}
	}
	for range 2 {
		s.Must("--as", "bot", "config", "unset", "passphrase")
		s.Must("--as", "ann", "contact", "list")
	}
	s.Says(apperr.ExitNoIdentity, "passphrase is wrong", "--as", "bot", "contact", "list")
}
