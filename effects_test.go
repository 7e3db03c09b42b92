package ace_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"testing"
)

var (
	funcHeader = regexp.MustCompile(`(?m)^func (?:\([^)]*\) )?(\w+)[(\[].*?( error)? \{`)
	errorName  = regexp.MustCompile(`^err|Err|^fail(ed|ure)$`)
)

// pureErrorCalls only make, convert or report an error.
var pureErrorCalls = regexp.MustCompile(`^(Cause|Err|Errorf|SetHint|Join|New|Or|Skipped|Unwrap|Wrapf?|error|err[A-Z]\w+|\w+Error)$`)

// TestNoEffectsInCmpOr checks that cmp.Or only chooses among errors that already exist. It
// evaluates every argument, so a write would also run after a failed check.
func TestNoEffectsInCmpOr(t *testing.T) {
	sources := map[string][]byte{}
	returnsError := map[string]bool{} // true if every function of that name returns only an error
	for _, name := range goFiles(t) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("cmp.Or(")) {
			sources[name] = text
		}
		for line := range bytes.Lines(text) {
			if !bytes.HasPrefix(line, []byte("func ")) {
				continue
			}
			if m := funcHeader.FindSubmatch(line); m != nil {
				all, seen := returnsError[string(m[1])]
				returnsError[string(m[1])] = m[2] != nil && (all || !seen)
			}
		}
	}
	for name, text := range sources {
		for _, at := range effectsInCmpOr(t, name, text, returnsError) {
			t.Errorf("%s: cmp.Or always makes this call: make it a statement of its own", at)
		}
	}

	for call, want := range map[string]int{
		"cmp.Or(tx.save(a), tx.save(b))":           2,
		"cmp.Or(err, json.Unmarshal(text, &v))":    1,
		"cmp.Or(err, fmt.Errorf(``, tx.save(a)))":  1,
		"cmp.Or(ctx.Err(), fmt.Errorf(``, f(a)))":  0,
		"cmp.Or(name, os.Getenv(`HOME`), short())": 0,
	} {
		if got := effectsInCmpOr(t, "example.go", []byte("package p; var _ = "+call), map[string]bool{"save": true}); len(got) != want {
			t.Errorf("%s has %d calls with effects, want %d", call, len(got), want)
		}
	}
}

// effectsInCmpOr returns the positions of the calls inside cmp.Or that can fail.
func effectsInCmpOr(t *testing.T, name string, text []byte, returnsError map[string]bool) (found []token.Position) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	isError := func(arg ast.Expr) bool { return errorName.MatchString(lastName(arg)) || returnsError[lastName(arg)] }
	for node := range ast.Preorder(file) {
		or, ok := node.(*ast.CallExpr)
		if !ok || !isCmpOr(or) || !slices.ContainsFunc(or.Args, isError) {
			continue
		}
		for _, arg := range or.Args {
			for inner := range ast.Preorder(arg) {
				call, ok := inner.(*ast.CallExpr)
				if ok && (call == arg || returnsError[lastName(call)]) && !pureErrorCalls.MatchString(lastName(call)) {
					found = append(found, files.Position(call.Pos()))
				}
			}
		}
	}
	return found
}

func isCmpOr(call *ast.CallExpr) bool {
	function, ok := call.Fun.(*ast.SelectorExpr)
	return ok && lastName(function.X) == "cmp" && function.Sel.Name == "Or"
}

// lastName returns the name of a variable, field or called function, or "".
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return lastName(e.Fun)
	}
	return ""
}
