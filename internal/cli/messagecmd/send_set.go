package messagecmd

import (
	"errors"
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
	if !ok || len(mismatch.Missing) == 0 || r.ExactBody {
		return err
	}
	var flags []string
	for _, name := range mismatch.Missing {
		flags = append(flags, "--set "+termtext.Line(strings.TrimPrefix(mismatch.Path+"."+name, "."))+"=VALUE")
	}
	return apperr.SetHint(err, "add %s", strings.Join(flags, " "))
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
		if body, err = send.SetMember(body, schema, userinput.Trim(name), userinput.Trim(name), o.text.Clean(text)); err != nil {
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
		if body, err = send.SetMember(body, schema, userinput.Trim(name), userinput.Trim(name), o.text.Clean(string(text))); err != nil {
			return body, err
		}
	}
	return body, nil
}
