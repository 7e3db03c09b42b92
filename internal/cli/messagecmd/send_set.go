package messagecmd

import (
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// memberBody returns the body that --set and --set-file describe. Without those
// flags it is an empty object.
func memberBody(a *command.Invocation, o sendOptions) (wire.Value, error) {
	msg, ok := o.known.MessageType(o.messageType)
	if !ok {
		return wire.Value{}, apperr.Usagef("a message of type %s needs --body or --body-file", o.messageType)
	}
	body, err := setBody(a, msg.Schema, o)
	return body, command.WithEncodingHint(err)
}

// explainMissingFields adds a hint with the --set flags that a body lacks.
func explainMissingFields(err error, r send.Request) error {
	mismatch, ok := errors.AsType[*profile.MatchError](err)
	if !ok || r.ExactBody {
		return err
	}

	var paths []string
	for _, each := range append([]*profile.MatchError{mismatch}, mismatch.More...) {
		if strings.Contains(each.Path, "[") { // --set cannot address an element of an array
			continue
		}
		// Setting the members of a missing object creates it.
		paths = slices.DeleteFunc(paths, func(path string) bool { return path == each.Path })
		for _, name := range each.Missing {
			paths = append(paths, strings.TrimPrefix(each.Path+"."+name, "."))
		}
	}
	if len(paths) == 0 {
		return err
	}
	return apperr.SetHint(err, "add --set %s=VALUE", termtext.Line(strings.Join(paths, "=VALUE --set ")))
}

// setMember is [send.SetMember] with a warning if text is JSON with an integer that is rounded.
func setMember(a *command.Invocation, body wire.Value, schema *profile.Schema, path, text string) (wire.Value, error) {
	body, err := send.SetMember(body, schema, path, path, text)
	if err != nil {
		return body, err
	}

	member := body
	for name := range strings.SplitSeq(path, ".") {
		member, _ = member.Get(name)
	}
	if member.Kind() != wire.String {
		warnOfRounding(a, path, []byte(text))
	}
	return body, nil
}

// setBody builds a body from --set NAME=VALUE and --set-file NAME=FILE. The schema
// gives the type of each value, and a dot in NAME selects a nested member.
func setBody(a *command.Invocation, schema *profile.Schema, o sendOptions) (wire.Value, error) {
	body := wire.NewObject()
	for _, assignment := range o.set {
		name, text, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, apperr.Usagef("--set must be NAME=VALUE, not %q", assignment)
		}
		var err error
		if body, err = setMember(a, body, schema, userinput.Trim(name), o.text.Clean(text)); err != nil {
			return body, err
		}
	}
	for _, assignment := range o.setFiles {
		name, file, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, apperr.Usagef("--set-file must be NAME=FILE, not %q", assignment)
		}
		text, err := a.ReadArg(file, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return body, err
		}
		if body, err = setMember(a, body, schema, userinput.Trim(name), o.text.Clean(string(text))); err != nil {
			return body, err
		}
	}
	return body, nil
}
