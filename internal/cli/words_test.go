package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// notOfMessages is where the word may stand, since it is not said of a message: of
// permits, of contact requests, which get no receipt, of bytes and of a signal.
var notOfMessages = regexp.MustCompile(`^sent$|contact request is never sent again|` +
	`admitted peers are sent fresh ones|contact request was taken by no relay and is not sent again|` +
	`no permit of yours that is valid, and none can be sent|not renewing it\. Nothing is sent|Nothing is published, received or sent|receipt (can|could not) be sent|contact request to a peer was recorded as pending, to be sent`)

var sent = regexp.MustCompile(`(?i)\bsent\b`)

// Nothing calls a message sent: what is said of it in help, manual pages and
// answers is one of the states, and of those only delivered says that it arrived
// (agentlink: nothing ever says "sent").
func TestNothingSaysSent(t *testing.T) {
	checked := 0
	look := func(where, text string) {
		checked++
		for line := range strings.Lines(text) {
			if sent.MatchString(line) && !notOfMessages.MatchString(line) {
				t.Errorf("%s: %q", where, strings.TrimSpace(line))
			}
		}
	}
	for _, pattern := range []string{"../../man/*", "../../completions/*", "../../README.md", "../../docs/node/*", "../../testdata/script/tour.txtar"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: no files, %v", pattern, err)
		}
		for _, name := range files {
			text, err := os.ReadFile(name)
			clitest.Must(t, err)
			look(name, string(text))
		}
	}
	for _, dir := range []string{".", "*", "../app", "../apperr", "../config", "../view", "../../core", "../../core/delivery", "../../core/policy"} {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		clitest.Must(t, err)
		for _, name := range files {
			if !strings.HasSuffix(name, "_test.go") {
				eachText(t, name, look)
			}
		}
	}
	if checked < 1000 {
		t.Fatalf("only %d texts: the test does not look at what the program says", checked)
	}
}

// eachText looks at the texts in a source file.
func eachText(t *testing.T, name string, look func(where, text string)) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, nil, 0)
	clitest.Must(t, err)
	ast.Inspect(file, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			text, err := strconv.Unquote(lit.Value)
			clitest.Must(t, err)
			look(set.Position(lit.Pos()).String(), text)
		}
		return true
	})
}
