package mcpcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFilesOfExcessiveSizeOrNestingAreRefused(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	const large, deep = "larger than", "nested"
	huge := p.Write("huge", "")
	clitest.Must(t, os.Truncate(huge, 1<<30))
	deepJSON := p.Write("deep.json", `{"a":`+strings.Repeat("[", 500_000))
	deepJSONC := p.Write("deep.jsonc", "// a \" in a comment\n"+`{"a":`+strings.Repeat("[", 500_000))
	deepTOML := p.Write("deep.toml", "a = "+strings.Repeat("{a=", 300_000))
	for _, c := range []struct{ command, nested string }{
		{"mcp config cursor --write --settings-file", deepJSON},
		{"mcp config vscode --write --settings-file", deepJSONC},
		{"mcp config gemini --remove --settings-file", deepJSON},
		{"mcp config codex --write --settings-file", deepTOML},
		{"mcp config codex --remove --settings-file", deepTOML},
		{"inbox --config", deepTOML},
		{"relay serve --config", deepTOML},
		{"send bob --type text --body-file", deepJSON},
		{"profile digest", deepJSON},
		{"identity import", ""},
	} {
		for file, want := range map[string]string{huge: large, c.nested: deep} {
			if file == "" {
				continue
			}
			args := append([]string{"--as", "alice"}, append(strings.Fields(c.command), file)...)
			if r := p.Try(args...); r.Status == 0 || !strings.Contains(r.Err, want) {
				t.Errorf("%s %s: status %d, want an error with %q: %.300s", c.command, filepath.Base(file), r.Status, want, r.Err)
			}
		}
	}
}
