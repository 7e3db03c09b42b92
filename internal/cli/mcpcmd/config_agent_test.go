package mcpcmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFoldersOfARepositoryAgreeOnTheAgent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("Git is not installed")
	}
	s := clitest.BesideRelay(t)
	top := t.TempDir()
	run := func(dir string, succeeds bool, says, line string) {
		t.Helper()
		words := strings.Fields(line)
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir, cmd.Env = filepath.Join(top, dir), []string{"HOME=" + s.Dir, "PATH=" + os.Getenv("PATH")}
		clitest.Must(t, os.MkdirAll(cmd.Dir, 0o700))
		if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), says) {
			t.Fatalf("%s in %s: %v: %s", line, dir, err, out)
		}
	}
	run("repo", true, "", "git init")
	run("repo", true, "", "git -c user.name=a -c user.email=a@example.com commit --allow-empty -m first")
	run("repo", true, "", "git worktree add ../tree")
	const config = "ace mcp config claude-code --wake --write"
	run("repo/backend", true, "name is +first", config+" --agent first")
	run("repo/backend", true, "name is +backend", config+" --agent backend")
	for _, dir := range []string{"repo/frontend", "repo", "tree"} {
		for _, flags := range []string{" --agent frontend", " --unnamed", ""} {
			run(dir, false, "with --agent backend", config+flags)
		}
	}
	run("repo/backend", true, "", "ace mcp config claude-code --remove")
	run("tree", true, "here that is +tree", config)
	run("repo/frontend", true, "here that is +frontend", config)
	run("repo/backend", false, "with --agent .", config+" --agent backend")
}

func TestLargeSettingsFile(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.BesideRelay(t)
	history := `{"history": [` + strings.Repeat(`{"display": "an earlier prompt"}, `, 60_000) + `{}]`
	file := s.Write("large.json", history+"}")
	s.Must("mcp", "config", "claude-code", "--write", "--settings-file", file)
	written, err := os.ReadFile(file)
	clitest.Must(t, err)
	if text := string(written); !strings.HasPrefix(text, history) || !strings.Contains(text, "mcpServers") {
		t.Errorf("the file has %d bytes and ends with %s", len(text), text[max(0, len(text)-400):])
	}
}
