package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// TestNoSecretOnTheCommandLine: every option about a passphrase names a source.
func TestNoSecretOnTheCommandLine(t *testing.T) {
	a := command.NewInvocation(clitest.NewStage(t).IO(""))
	found := 0
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		check := func(f *pflag.Flag) {
			if f.Value.Type() == "bool" || !strings.Contains(f.Name, "pass") && !strings.Contains(f.Name, "secret") {
				return
			}
			found++
			ok := strings.HasSuffix(f.Name, "-file") || strings.HasSuffix(f.Name, "-fd") || strings.HasSuffix(f.Name, "-command")
			if !ok {
				t.Errorf("%s --%s accepts a secret", c.CommandPath(), f.Name)
			}
		}
		c.Flags().VisitAll(check)
		c.PersistentFlags().VisitAll(check)
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(root(a, nil))
	if found < 6 {
		t.Fatalf("only %d options found", found)
	}
}

func TestPassphraseSources(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	file := s.Write("pass", "from a file\r\nsecond line\n")
	none := config.PassphraseSource{}
	for name, c := range map[string]struct {
		flags   config.PassphraseSource
		conf    config.PassphraseSource
		env, in string
		want    string
		fails   bool
	}{
		"nothing":              {flags: none},
		"file":                 {flags: config.PassphraseSource{File: file}, want: "from a file"},
		"standard input":       {flags: config.PassphraseSource{FD: new(0)}, in: "from stdin\nbody", want: "from stdin"},
		"command":              {flags: config.PassphraseSource{Shell: "printf 'one\\ntwo'"}, want: "one"},
		"environment":          {flags: none, env: "from env", want: "from env"},
		"option before env":    {flags: config.PassphraseSource{File: file}, env: "from env", want: "from a file"},
		"configured":           {flags: none, conf: config.PassphraseSource{Source: "command", Command: []string{"echo", "configured"}}, want: "configured"},
		"env before config":    {flags: none, env: "from env", conf: config.PassphraseSource{Source: "file", File: file}, want: "from env"},
		"missing file":         {flags: config.PassphraseSource{File: filepath.Join(s.Dir, "nowhere")}, fails: true},
		"failing command":      {flags: config.PassphraseSource{Shell: "echo x; exit 1"}, fails: true},
		"empty line":           {flags: config.PassphraseSource{Shell: "echo"}, fails: true},
		"nothing on stdin":     {flags: config.PassphraseSource{FD: new(0)}, fails: true},
		"command over the top": {flags: config.PassphraseSource{Shell: "head -c 9999 /dev/zero | tr '\\0' x"}, fails: true},
	} {
		o := s.IO(c.in)
		delete(s.Env, "ACE_PASSPHRASE")
		if c.env != "" {
			s.Env["ACE_PASSPHRASE"] = c.env
		}
		a := command.NewInvocation(o)
		a.Options.Passphrase, a.Config().Passphrase = c.flags, c.conf
		got, err := a.Passphrase(context.Background(), "default")
		if string(got) != c.want || (err != nil) != c.fails {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		if err != nil && !errors.Is(err, fault.IdentityUnavailable) {
			t.Errorf("%s: code %s", name, fault.CodeOf(err))
		}
		if _, left := s.Env["ACE_PASSPHRASE"]; left && c.want == c.env {
			t.Errorf("%s: ACE_PASSPHRASE stays in the environment", name)
		}
	}
}

// TestInitAsks goes through ace init at a terminal.
func TestInitAsks(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	next := filepath.Join(s.Dir, "usb-next-root")
	var asked strings.Builder
	typed := [][]byte{[]byte("correct horse"), []byte("correct horse"), nil}
	o := s.IO("https://relay.example\n" + next + "\n")
	o.Err, o.InTTY, o.ErrTTY = &asked, true, true
	o.Password = func(context.Context) ([]byte, error) {
		p := typed[0]
		typed = typed[1:]
		return p, nil
	}
	if status := Run(context.Background(), []string{"init", "--no-publish"}, o); status != apperr.ExitOK {
		t.Fatalf("status %d: %s", status, asked.String())
	}
	for _, question := range []string{"Home relay", "File for the recovery key", "Passphrase for your identity", "Repeat the passphrase", "Passphrase for the recovery key"} {
		if !strings.Contains(asked.String(), question) {
			t.Errorf("was not asked for: %s", question)
		}
	}
	if _, err := os.Stat(next); err != nil {
		t.Error(err)
	}
	if got := s.Must("identity", "show", "--jq", ".relay, .encrypted"); got != "https://relay.example\ntrue" {
		t.Errorf("made: %s", got)
	}
}

// TestDifferentPassphrases makes nothing when the two do not agree.
func TestDifferentPassphrases(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	n := byte('a')
	o := s.IO("\n\n")
	o.InTTY, o.ErrTTY = true, true
	o.Password = func(context.Context) ([]byte, error) { n++; return []byte{n}, nil }
	if status := Run(context.Background(), []string{"init", "--no-publish"}, o); status != apperr.ExitDeclined {
		t.Errorf("status %d", status)
	}
	if got := s.Must("identity", "list", "--json"); got != "[]" {
		t.Errorf("made: %s", got)
	}
}
