package listencmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A running listener applies a changed configuration and ignores an invalid one.
func TestListenFollowsConfig(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	file := p.Path("conf/ace/config.toml") // of the listener alone
	clitest.Must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	l := p.Listen([]string{"XDG_CONFIG_HOME=" + p.Path("conf")})
	logged := func(text string) int { return strings.Count(l.Log.String(), text) }
	follows := func(times int) {
		l.EventuallyLogs("it follows the configuration", func() bool {
			return strings.Count(l.Out.String(), `{"event":"configuration"}`) == times
		})
	}

	clitest.MustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\npeer = \"alice\"\ndo = \"deny\"\n")
	l.EventuallyLogs("it tells of a name that nobody has", func() bool { return logged("unknown peer") == 1 })
	p.Send("first")
	l.Prints(`"message":"first"`)

	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "bob", "contact", "name", alice, "alice")
	follows(1)
	p.Send("second")
	p.Eventually("it is quarantined", func() bool { return p.Must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message" })

	clitest.MustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\ndo = \"dney\"\n")
	l.EventuallyLogs("it tells of a typo", func() bool { return logged("dney") == 1 })
	p.Send("third")
	p.Eventually("the rules of before hold", func() bool {
		return p.Must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message\nmessage"
	})

	clitest.MustWrite(t, file, "")
	follows(2)
	p.Send("fourth")
	l.Prints(`"message":"fourth"`)
	if n := logged("the previous one stays in force"); n != 2 {
		t.Errorf("reported %d times", n)
	}
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
}

// Changed rules apply immediately and do not interrupt a running handler.
func TestConfigChangeWhileAHandlerRuns(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	file := p.Path("conf/ace/config.toml")
	clitest.Must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	l := p.Listen([]string{"XDG_CONFIG_HOME=" + p.Path("conf")}, append([]string{"--exec"}, p.Script(`cat >>log; echo begun >>log; until test -e go; do sleep 0.02; done; echo done >>log`)...)...)
	p.Send("first ")
	p.Eventually("the command runs", func() bool { return p.File("log") == "first begun\n" })
	clitest.MustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\ndo = \"deny\"\n")
	l.Prints(`{"event":"configuration"}`)
	p.Send("second")
	p.Eventually("it is quarantined", func() bool { return p.Must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message" })
	clitest.MustWrite(t, p.Path("go"), "")
	p.Eventually("the command has ended by itself", func() bool { return p.File("log") == "first begun\ndone\n" && p.Unhandled() == "" })
	l.Signal(syscall.SIGTERM)
	l.Ends(apperr.ExitOK)
}
