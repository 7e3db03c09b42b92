package userinput

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// JSON parses a file or flag value as strictly as wire.Parse, after UTF8. Syntax
// errors are worded by JSONError.
func JSON(name string, data []byte, maxDepth int) (wire.Value, error) {
	data = UTF8(data)
	// The parser limits the depth itself, and its error gives the line.
	if err := (Shape{Elements: ShapeOf(data).Elements}).Check(name); err != nil {
		return wire.Value{}, err
	}
	v, err := wire.Parse(data, maxDepth)
	return v, JSONError(name, data, fault.Wrap(fault.InvalidArgument, err))
}

// JSONError rewords a *wire.SyntaxError that parsing data produced, giving the
// name, line and likely cause. The code is kept, and other errors are returned
// unchanged. Values are never quoted, so the file may hold secrets.
func JSONError(name string, data []byte, err error) error {
	syntax, ok := errors.AsType[*wire.SyntaxError](err)
	if !ok || syntax.Offset > len(data) {
		return err
	}
	code := fault.CodeOf(err)
	if code == "" {
		code = fault.InvalidArgument
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return fault.Wrap(code, JSONSyntaxError(name+" is empty"))
	}
	offset, cause := jsonCause(data, syntax)
	return fault.Wrap(code, JSONSyntaxError(fmt.Sprintf("%s, line %d: %s", name, 1+bytes.Count(data[:offset], []byte("\n")), cause)))
}

// JSONSyntaxError is the cause of an error that [JSONError] has reworded.
type JSONSyntaxError string

func (e JSONSyntaxError) Error() string { return string(e) }

// jsonCause recognises common mistakes and returns the offset to correct.
func jsonCause(data []byte, syntax *wire.SyntaxError) (int, string) {
	before, rest := bytes.TrimRight(data[:syntax.Offset], " \t\r\n"), string(data[syntax.Offset:])
	next, _ := utf8.DecodeRuneInString(rest)
	switch {
	case !utf8.Valid(data):
		return syntax.Offset, "the text is not UTF-8; save it as UTF-8"
	case rest == "":
		return len(before), "the JSON is incomplete; it is cut off or lacks a closing quote or bracket"
	case strings.HasPrefix(syntax.Rule, "control character") && (next == '\n' || next == '\r'):
		return syntax.Offset, `a string has a raw line break; write it as \n, or add the missing closing quote`
	case strings.HasPrefix(syntax.Rule, "control character") && next == '\t':
		return syntax.Offset, `a string has a raw tab; write it as \t`
	case bytes.HasSuffix(before, []byte(",")) && (next == '}' || next == ']'):
		return len(before), fmt.Sprintf(`remove the comma before "%c"`, next)
	case bytes.HasSuffix(before, []byte(`\`)):
		return syntax.Offset, `unknown escape; write a backslash as \\`
	case strings.ContainsRune("'‘’“”„", next):
		return syntax.Offset, `JSON strings need straight double quotes (")`
	case next == '#' || strings.HasPrefix(rest, "//") || strings.HasPrefix(rest, "/*"):
		return syntax.Offset, "JSON does not allow comments"
	case next == '\u00a0':
		return syntax.Offset, "replace the non-breaking space with an ordinary space"
	}
	return syntax.Offset, syntax.Rule
}
