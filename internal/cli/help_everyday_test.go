package cli

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func TestRootHelpFitsOneScreen(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	names := []string{"identity", "publish", "lookup", "connect", "custody", "relay"}
	for _, group := range everydayCommands() {
		names = append(names, group.names...)
	}

	// In the last case, an argument names a command, so only a part of the tree is built.
	for _, args := range [][]string{{}, {"--help"}, {"-h"}, {"help"}, {"--as", "send", "--help"}} {
		page := s.Must(args...)
		if lines := strings.Count(page, "\n"); lines > 39 {
			t.Errorf("%q: %d lines leave no room for the prompt on a screen of 40", args, lines)
		}
		for _, name := range names {
			if !strings.Contains(page, "\n  "+name+"  ") {
				t.Errorf("%q does not list %s", args, name)
			}
		}
		if !strings.Contains(page, "ace help --all") {
			t.Errorf("%q does not say how to list all commands", args)
		}
	}
}

func TestEveryCommandStaysDiscoverable(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	_, all := wholeCommandTree(t)
	list, manual, offers := s.Must("help", "--all"), s.Must("man"), "\n"+s.Must("__complete", "")
	for _, c := range visibleCommands(all[0]) {
		name := c.Name()
		if !strings.Contains(list, "\n  "+name+" ") {
			t.Errorf("ace help --all lacks %s", name)
		}
		if !strings.Contains(offers, "\n"+name+"\t") {
			t.Errorf("completion lacks %s", name)
		}
		if name != "help" && !strings.Contains(manual, ".BR ace-"+roff(name)+" (1)") {
			t.Errorf("ace(1) lacks %s", name)
		}
	}
	for _, topic := range topics() {
		if !strings.Contains(list, "\n  "+topic.name+" ") {
			t.Errorf("ace help --all lacks the topic %s", topic.name)
		}
	}
	s.Says(apperr.ExitUsage, "ace help contact", "help", "--all", "contact")
	s.Says(apperr.ExitUsage, "ace help --all", "xyzzyplugh")
	s.Says(apperr.ExitUsage, "ace contact --help", "contact", "xyzzyplugh")
}

func TestHelpNamesTheUsualCommand(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	for _, j := range jobs() {
		if j.when[j.usual] == "" {
			t.Errorf("%s does not say when to use it", j.usual)
		}
		for path, when := range j.when {
			want := when + " Usually, use " + j.usual + "."
			if path == j.usual {
				want = when + " It is the usual choice."
			}
			if width := termtext.Width(want); width > helpWidth {
				t.Errorf("%s: %d columns: %s", path, width, want)
			}
			words := strings.Fields(path)[1:]
			if !strings.Contains(s.Must("man", words[0]), "\n"+roff(want)+"\n") {
				t.Errorf("the manual page of %s lacks %q", path, want)
			}
			if !strings.Contains(s.Must(append(words, "--help")...), "\n"+want+"\n") {
				t.Errorf("%s --help lacks %q", path, want)
			}
		}
	}
}
