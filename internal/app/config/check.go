package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Problem is a mistake in a configuration file.
type Problem struct {
	File    string
	Line    int          // 0 if the problem concerns the whole file
	Key     tomlfile.Key // nil if the file cannot be read or parsed
	Message string       // names the key, but not the file
	Hint    string       // the next step, or ""

	cause    error
	deferred bool // only commands that use the value fail
}

// Error returns "file:line: message".
func (p *Problem) Error() string {
	return (&tomlfile.Error{File: p.File, Line: p.Line}).Where() + ": " + p.Message
}

// Unwrap returns the cause, such as fs.ErrNotExist.
func (p *Problem) Unwrap() error { return p.cause }

// usage returns the problem as the error of a command.
func (p *Problem) usage() error {
	err := &apperr.StatusError{Status: apperr.ExitUsage, Err: fault.Wrap(fault.InvalidArgument, p)}
	return apperr.SetHint(err, "%s", cmp.Or(p.Hint, "correct the file; ace help config lists the keys"))
}

// newProblem converts an error of package tomlfile.
func newProblem(err error) *Problem {
	e, ok := errors.AsType[*tomlfile.Error](err)
	if !ok {
		e = &tomlfile.Error{Err: err}
	}
	p := &Problem{File: e.File, Line: e.Line, Key: e.Key, Message: e.Err.Error(), cause: e.Err}
	if len(e.Key) > 0 {
		p.Message = fmt.Sprintf("%s: %v", e.Key, e.Err)
	}
	if unknown, ok := errors.AsType[*tomlfile.UnknownKeyError](err); ok {
		p.Message, p.Hint = fmt.Sprintf("unknown key %q", e.Key), unknown.Hint
	}
	if hinted, ok := errors.AsType[*apperr.Hinted](err); ok {
		p.Hint = hinted.Hint
	}
	if errors.Is(err, fs.ErrNotExist) {
		p.Hint = "check the path given with --config or ACE_CONFIG"
	}
	return p
}

// checker validates and normalises one table of one file.
type checker struct {
	layer *layer
	key   tomlfile.Key
	table map[string]any // as written; only keys that remain here take effect
}

// walk checks the table v and every table that the file has inside it.
func (c checker) walk(v reflect.Value) {
	if table, ok := v.Addr().Interface().(interface{ check(checker) }); ok {
		table.check(c)
	}
	for _, name := range slices.Sorted(maps.Keys(c.table)) {
		if inner, ok := c.table[name].(map[string]any); ok {
			update(v, name, checker{c.layer, c.key.Child(name), inner}.walk)
		}
	}
}

// report records a problem at any key.
func (c checker) report(key tomlfile.Key, err error) *Problem {
	p := newProblem(c.layer.file.ErrorAt(key, err))
	c.layer.problems = append(c.layer.problems, p)
	return p
}

// fail rejects a key of this table, unless err is nil.
func (c checker) fail(name string, err error) {
	if err != nil {
		c.report(c.key.Child(name), err)
		delete(c.table, name)
	}
}

// enum normalises a value that must be empty or one of values.
func (c checker) enum(name string, value *string, values ...string) {
	if *value != "" {
		var err error
		*value, err = userinput.Enum("", *value, values...)
		c.fail(name, err)
	}
}

func (c checker) notNegative(name string, n int64) {
	if n < 0 {
		c.fail(name, errors.New("must not be negative"))
	}
}

// relay normalises a relay URL or "dev". A malformed URL must not stop commands
// that work offline, so that problem is deferred.
func (c checker) relay(name string, url *string) {
	if word := userinput.Word(*url); word == "" || word == "dev" {
		*url = word
		return
	}
	*url = userinput.Trim(*url)
	if _, err := wire.NormalizeRelayURL(*url); err != nil {
		c.report(c.key.Child(name), fmt.Errorf("must be dev or a URL such as https://relay.example, not %.80q", *url)).deferred = true
	}
}
