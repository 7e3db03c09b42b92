package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// notOfMessages matches uses of "sent" that do not describe the state of a
// message.
var notOfMessages = regexp.MustCompile(`^sent$|[Ss]erver\\?-sent events|contact request is never sent again|` +
	`admitted peers are sent fresh ones|contact request was taken by no relay and is not sent again|` +
	`no permit of yours that is valid, and none can be sent|not renewing it\. Nothing is sent|Nothing is published, received or sent|receipt (can|could not) be sent|messages cannot be sent or received|contact request to a peer was recorded as pending, to be sent`)

var sent = regexp.MustCompile(`(?i)\bsent\b`)

// Help and output never call a message "sent", because that hides whether it is
// queued, relayed or delivered.
func TestNothingSaysSent(t *testing.T) {
	t.Parallel()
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
	for _, name := range sourceFiles(t, ".", "*", "../app", "../app/apperr", "../app/config", "../app/view", "../../core", "../../core/delivery", "../../core/internal/peers", "../../core/policy") {
		eachText(t, name, look)
	}
	if checked < 1000 {
		t.Fatalf("only %d texts: the test does not look at what the program says", checked)
	}
}

// sourceFiles returns the Go files, except tests, in the folders that match dirs.
func sourceFiles(t *testing.T, dirs ...string) (names []string) {
	t.Helper()
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		clitest.Must(t, err)
		names = append(names, files...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
}

// eachText calls look with each string literal in a source file.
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
