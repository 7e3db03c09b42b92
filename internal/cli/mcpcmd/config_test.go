package mcpcmd_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

type launch struct {
	Command string
	Args    []string
	Env     map[string]string
}

func launchIn(t *testing.T, text string) launch {
	var settings struct{ MCPServers map[string]launch }
	clitest.Must(t, json.Unmarshal([]byte(text), &settings))
	return settings.MCPServers["ace"]
}

// TestSettingsStartInReducedEnvironment runs the server with only the variables of its
// settings. It ends with its input, after it has opened the keys and found the relay.
func TestSettingsStartInReducedEnvironment(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	pass := s.Write("pass", "secret words\n")
	s.Must("init", "--yes", "--relay", "dev", "--passphrase-file", pass)
	s.Says(apperr.ExitOK, "cannot type the passphrase", "mcp", "config")
	s.Says(apperr.ExitUsage, "file descriptor", "mcp", "config", "--passphrase-fd", "0")

	start := func(flags ...string) {
		t.Helper()
		r := s.Try(append([]string{"mcp", "config"}, flags...)...)
		if strings.Contains(r.Err, "passphrase") || strings.Contains(r.Out, "secret words") {
			t.Errorf("%v: a warning, or the passphrase itself:\n%s%s", flags, r.Err, r.Out)
		}
		l := launchIn(t, r.Out)
		if l.Env["XDG_RUNTIME_DIR"] != s.Env["XDG_RUNTIME_DIR"] {
			t.Errorf("%v: the server cannot find the development relay: %v", flags, l.Env)
		}
		client := clitest.NewStage(t)
		client.Env = l.Env
		client.Must(l.Args...)
	}
	start("--passphrase-file", pass)
	start("--passphrase-command", "cat "+pass)
	s.Must("config", "set", "passphrase.file", pass)
	start()
}

func TestSettingsSurviveUpgrade(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	versioned, err := exec.LookPath("ace")
	clitest.Must(t, err)
	stable := filepath.Join(t.TempDir(), "ace")
	clitest.Must(t, os.Symlink(versioned, stable))
	cmd := exec.Command(stable, "mcp", "config")
	cmd.Env = []string{"HOME=" + s.Dir, "PATH=" + filepath.Dir(stable)}
	out, err := cmd.Output()
	clitest.Must(t, err)
	if got := launchIn(t, string(out)).Command; got != stable {
		t.Errorf("the command is %s, want the link %s", got, stable)
	}
}

func TestWriteSettings(t *testing.T) {
	t.Parallel()
	s := clitest.BesideRelay(t)
	s.Says(apperr.ExitOK, ".gemini/settings.json", "mcp", "config", "gemini", "--write")
	s.Says(apperr.ExitOK, "already has", "mcp", "config", "Gemini-CLI", "--write")

	path := s.Write("mcp.json", `{"mcpServers": {"other": {"command": "x"}}}`)
	clitest.Must(t, os.Chmod(path, 0o644))
	s.Must("mcp", "config", "--write", "--settings-file", path)
	text, err := os.ReadFile(path)
	clitest.Must(t, err)
	info, err := os.Stat(path)
	clitest.Must(t, err)
	if !strings.Contains(string(text), `"other": {"command": "x"}`) || launchIn(t, string(text)).Command == "" || info.Mode().Perm() != 0o644 {
		t.Errorf("the file has mode %v and holds %s", info.Mode(), text)
	}
	s.Says(apperr.ExitUsage, "nothing was changed", "mcp", "config", "--write", "--settings-file", s.Write("broken.json", "{"))
}
