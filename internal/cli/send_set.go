package cli

import (
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
)

// memberBody returns the body that --set and --set-file describe, which has no
// member without them.
func (a *app) memberBody(o sendOptions) (wire.Value, error) {
	msg, ok := o.known.messageType(o.messageType)
	if !ok {
		return wire.Value{}, usagef("a message of type %s needs --body or --body-file", o.messageType)
	}
	return a.setBody(msg.Schema, o.set, o.setFiles)
}

// setBody makes a message body of --set NAME=VALUE and --set-file NAME=FILE. A
// value is read as the schema of its member says, and a dot in NAME leads into an
// object.
func (a *app) setBody(schema *profile.Schema, set, files []string) (wire.Value, error) {
	body := wire.NewObject()
	for _, assignment := range set {
		name, text, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, usagef("--set is NAME=VALUE, not %q", assignment)
		}
		var err error
		if body, err = setMember(body, schema, name, name, text); err != nil {
			return body, err
		}
	}
	for _, assignment := range files {
		name, file, ok := strings.Cut(assignment, "=")
		if !ok {
			return body, usagef("--set-file is NAME=FILE, not %q", assignment)
		}
		text, err := a.readArg(file, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return body, err
		}
		if body, err = setMember(body, schema, name, name, string(text)); err != nil {
			return body, err
		}
	}
	return body, nil
}
