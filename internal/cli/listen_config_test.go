package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestListenFollowsConfig: what the owner writes into the configuration beside a
// listener holds for what it receives and sends from then on, and what cannot be
// followed changes nothing until it is mended.
func TestListenFollowsConfig(t *testing.T) {
	p := newPair(t)
	file := p.path("conf/ace/config.toml") // of the listener alone
	must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	l := p.listen([]string{"XDG_CONFIG_HOME=" + p.path("conf")})
	logged := func(text string) int { return strings.Count(l.log.String(), text) }
	follows := func(times int) {
		l.eventuallyLogs("it follows the configuration", func() bool {
			return strings.Count(l.out.String(), `{"event":"configuration"}`) == times
		})
	}

	mustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\npeer = \"alice\"\ndo = \"deny\"\n")
	l.eventuallyLogs("it tells of a name that nobody has", func() bool { return logged("nobody is known here by that name") == 1 })
	p.send("first")
	l.prints(`"message":"first"`)

	alice := p.must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.must("--as", "bob", "contact", "name", alice, "alice")
	follows(1)
	p.send("second")
	p.eventually("it is set aside", func() bool { return p.must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message" })

	mustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\ndo = \"dney\"\n")
	l.eventuallyLogs("it tells of a typo", func() bool { return logged("dney") == 1 })
	p.send("third")
	p.eventually("the rules of before hold", func() bool {
		return p.must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message\nmessage"
	})

	mustWrite(t, file, "")
	follows(2)
	p.send("fourth")
	l.prints(`"message":"fourth"`)
	if n := logged("cannot be followed"); n != 2 {
		t.Errorf("told %d times", n)
	}
	l.signal(syscall.SIGTERM)
	l.ends(exitOK)
}

// TestConfigBesideHandler: rules that change while a command runs hold at once, and
// the command goes on.
func TestConfigBesideHandler(t *testing.T) {
	p := newPair(t)
	file := p.path("conf/ace/config.toml")
	must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	l := p.listen([]string{"XDG_CONFIG_HOME=" + p.path("conf")}, append([]string{"--exec"}, p.script(`cat >>log; echo begun >>log; until test -e go; do sleep 0.02; done; echo done >>log`)...)...)
	p.send("first ")
	p.eventually("the command runs", func() bool { return p.file("log") == "first begun\n" })
	mustWrite(t, file, "[[policy.rules]]\ndirection = \"in\"\ndo = \"deny\"\n")
	l.prints(`{"event":"configuration"}`)
	p.send("second")
	p.eventually("it is set aside", func() bool { return p.must("--as", "bob", "quarantine", "list", "--jq", ".[].kind") == "message" })
	mustWrite(t, p.path("go"), "")
	p.eventually("the command has ended by itself", func() bool { return p.file("log") == "first begun\ndone\n" && p.unhandled() == "" })
	l.signal(syscall.SIGTERM)
	l.ends(exitOK)
}
