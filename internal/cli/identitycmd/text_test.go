package identitycmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// onTerminal runs a command on a terminal of 80 columns and returns the screen.
func onTerminal(s *clitest.Stage, typed string, args ...string) string {
	s.T.Helper()
	var screen strings.Builder
	o := s.IO(typed)
	o.Out, o.Err = &screen, &screen
	o.InTTY, o.OutTTY, o.ErrTTY, o.Columns, o.ErrColumns = true, true, true, 80, 80
	if status := clitest.Run(s.T.Context(), append(args, "--color", "never"), o); status != apperr.ExitOK {
		s.T.Fatalf("%v: status %d: %s", args, status, &screen)
	}
	return screen.String()
}

func TestRotateShowsItsPlanOnce(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish", "--relay", "https://relay.example")
	s.Must("config", "set", "passphrase.source", "none")
	screen := onTerminal(s, "~/second.next-root\ny\n", "identity", "rotate", "--no-publish")
	for _, want := range []string{"permits voided", "ace publish", "ace identity backup create"} {
		if strings.Count(screen, want) != 1 {
			t.Errorf("want %q once:\n%s", want, screen)
		}
	}
	if _, err := os.Stat(filepath.Join(s.Dir, "second.next-root")); err != nil {
		t.Errorf("~ in the answer was not expanded: %v", err)
	}
}

func TestOutputFitsTheTerminal(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	s.Befriend()
	for _, args := range [][]string{
		{"init", "--yes", "--name", "other"}, {"status"}, {"identity", "show"}, {"identity", "list"}, {"identity", "log"},
		{"identity", "safety"}, {"identity", "rotate", "--dry-run"}, {"identity", "delegate"}, {"card", "show"}, {"doctor", "--as", "bob"},
		recovering(s, "--rehearse"), recovering(s, "--dry-run"),
	} {
		for line := range strings.Lines(onTerminal(s, "", args...)) {
			// A path is never split, so that it can be copied.
			if termtext.Width(strings.TrimRight(line, "\n")) > 80 && !strings.Contains(line, filepath.Dir(s.Dir)) {
				t.Errorf("%v: %s", args, line)
			}
		}
	}
}

// Everyday commands need no knowledge of the protocol, also when a message is refused.
func TestEverydayOutputHasNoProtocolTerms(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("--as", "bob", "contact", "block", "--yes", s.Must("identity", "show", "--jq", ".ace_id"))
	terms := regexp.MustCompile(`(?i)next root|descriptor|permit|contact +closed`)
	for _, args := range [][]string{
		{"send", bob, "hi"}, {"outbox", "list"}, {"status"}, {"pull"}, {"maintain"}, {"contact", "list"}, {"identity", "show"},
		{"init", "--yes", "--name", "other", "--relay", "dev"},
	} {
		if screen := onTerminal(s, "", args...); terms.MatchString(screen) {
			t.Errorf("%v says %q:\n%s", args, terms.FindString(screen), screen)
		}
	}
}

func TestHintsKeepTheDataFolder(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("--home", filepath.Join(s.Dir, "other"), "init", "--yes", "--relay", "dev")
	step := s.Must("--home", filepath.Join(s.Dir, "other"), "identity", "delegate", "--no-publish", "--jq", ".to_come[0]")
	_, args, _ := strings.Cut(step, ": ace ")
	s.Says(apperr.ExitOK, "published your public keys", strings.Fields(args)...)
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev", "--name", " eve\r", "--handle", " @Eve", "--contact", "Open", "--profiles", "Text, commerce")
	s.Must("card", "set", "--tag", "Maps, #maps,News", "--clear", " Image", "--handle", "EVE")
	got := s.Must("card", "show", "--jq", `[.name, .handle[:5], .contact, .card.tags[]] | join(" ")`)
	if got != "eve @eve@ open maps news" {
		t.Errorf("got %q", got)
	}
	s.Write("pass", "\ufeffsecret\r\n")
	s.Says(apperr.ExitOK, "no rooms, contacts or messages", "identity", "backup", "create", "eve ", "--output=~/keys.backup", "--backup-passphrase-file=~/pass")
	s.Write("pass", "secret\n")
	s.Says(apperr.ExitOK, "keys\topened", "identity", "backup", "verify", "~/keys.backup", "--backup-passphrase-file=~/pass")
	if out := s.Must("identity", "backup", "create", "--output=~/all.backup", "--include", "Store", "--backup-passphrase-file=~/pass"); strings.Contains(out, "no contacts") {
		t.Errorf("a backup with the store is said to lack it: %s", out)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	s.Says(apperr.ExitUsage, "--description must be one line of at most 256 characters", "card", "set", "--description", "a\nb")
	s.Says(apperr.ExitUsage, `--tag: "a b" is not a valid tag`, "card", "set", "--tag", "a b")
	s.Says(apperr.ExitUsage, "--handle must be 3 to 32 letters", "card", "set", "--handle", "x")
	s.Says(apperr.ExitStorage, "hint: --next-root needs a complete copy", "identity", "recover", "--rehearse", "--next-root", s.Write("cut", `{"aceId":`))
}
