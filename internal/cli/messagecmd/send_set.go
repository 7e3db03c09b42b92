package messagecmd

import (
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// memberBody returns the body that --set and --set-file describe, which has no
// member without them.
func memberBody(a *command.Invocation, o sendOptions) (wire.Value, error) {
	msg, ok := o.known.MessageType(o.messageType)
	if !ok {
		return wire.Value{}, apperr.Usagef("a message of type %s needs --body or --body-file", o.messageType)
	}
	return setBody(a, msg.Schema, o.set, o.setFiles)
}

// setBody makes a message body of --set NAME=VALUE and --set-file NAME=FILE. A
// value is read as the schema of its member says, and a dot in NAME leads into an
// object.
func setBody(a *command.Invocation, schema *profile.Schema, set, files []string) (wire.Value, error) {
	body := wire.NewObject()
	for _, assignment := range set {
		name, text, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, apperr.Usagef("--set is NAME=VALUE, not %q", assignment)
		}
		var err error
		if body, err = app.SetMember(body, schema, name, name, text); err != nil {
			return body, err
		}
	}
	for _, assignment := range files {
		name, file, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, apperr.Usagef("--set-file is NAME=FILE, not %q", assignment)
		}
		text, err := a.ReadArg(file, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return body, err
		}
		if body, err = app.SetMember(body, schema, name, name, string(text)); err != nil {
			return body, err
		}
	}
	return body, nil
}
