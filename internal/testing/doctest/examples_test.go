package doctest_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const startRelay = "docs/pairing.md#a-practice-relay"

// startEcho creates an identity that has the echo agent as a contact.
const startEcho = "docs/scripting.md#scripting"

// walkthroughs lists the pages whose sh blocks are run. Each line is one shell
// session in an empty home directory, made of whole pages or page#section.
var walkthroughs = [][]string{
	{"README.md"},
	{"docs/build-an-agent.md"},
	{"docs/pairing.md"},
	{"docs/scripting.md"},
	{startEcho, "docs/troubleshooting.md"},
	{startEcho, "docs/integrations.md"},
	{"docs/dev-relay.md"},
	{"docs/mesh.md"},
	{startRelay, "docs/identity.md"},
	{startRelay, "docs/profiles.md"},
}

// prologue stops the session at the first failure, and stops its background
// jobs when it exits.
const prologue = `set -euo pipefail
trap 'echo "exit status $?: $BASH_COMMAND" >&2' ERR
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
`

// sessionTimeout only limits a session that hangs.
const sessionTimeout = 3 * time.Minute

func TestExamples(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, sources := range walkthroughs {
		t.Run(filepath.Base(sources[len(sources)-1]), func(t *testing.T) {
			t.Parallel()
			var blocks []block
			for _, source := range sources {
				blocks = append(blocks, shellBlocks(t, source)...)
			}
			var env []string
			if slices.Contains(sources, "docs/mesh.md") {
				// The page stops its relay, and no other test may then answer at that port.
				env = append(env, "ACE_RELAY_LISTEN="+testnet.Reserve(t).String())
			}
			checkSession(t, blocks, env...)
		})
	}
}

// checkSession runs blocks in one shell and checks what each prints.
func checkSession(t *testing.T, blocks []block, env ...string) {
	t.Helper()
	for i, output := range runSession(t, blocks, env...) {
		t.Logf("%s printed:\n%s", blocks[i].position, output)
		for _, want := range blocks[i].expect {
			if !strings.Contains(output, want) {
				t.Errorf("%s: the output lacks %q", blocks[i].position, want)
			}
		}
	}
}

// shellBlocks returns the runnable blocks of a page or of page#section.
func shellBlocks(t *testing.T, source string) []block {
	t.Helper()
	name, section, _ := strings.Cut(source, "#")
	var blocks []block
	for _, b := range readPage(t, name).blocks {
		if b.language == "sh" && !b.skip && (section == "" || section == b.section) {
			blocks = append(blocks, b)
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no sh block to run", source)
	}
	return blocks
}

// runSession runs blocks in one shell and returns the standard output of each.
func runSession(t *testing.T, blocks []block, extraEnv ...string) []string {
	t.Helper()
	home, env := newHome(t)
	script := prologue
	for i, b := range blocks {
		script += fmt.Sprintf("echo '--- %s' >&2\nexec >\"$HOME/stdout.%d\"\n%s", b.position, i, b.code)
	}
	ctx, cancel := context.WithTimeout(t.Context(), sessionTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.Env = home, append(env, extraEnv...)
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	if stderr, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	outputs := make([]string, len(blocks))
	for i := range blocks {
		output, err := os.ReadFile(filepath.Join(home, fmt.Sprintf("stdout.%d", i)))
		must(t, err)
		outputs[i] = string(output)
	}
	return outputs
}

// newHome creates an empty home directory and an environment that has ace on
// its PATH and none of the user's settings.
func newHome(t *testing.T) (home string, env []string) {
	t.Helper()
	// The path of t.TempDir can be too long for the relay's Unix socket.
	home, err := os.MkdirTemp("", "doc")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(home)) })
	program, err := os.Executable()
	must(t, err)
	bin := t.TempDir()
	must(t, os.Symlink(program, filepath.Join(bin, "ace")))
	return home, []string{
		"HOME=" + home, "TMPDIR=" + home, "XDG_RUNTIME_DIR=" + home,
		"PATH=" + bin + ":" + os.Getenv("PATH"),
	}
}
