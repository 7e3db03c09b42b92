package relaycmd

import "github.com/ace-toolkit/ace/internal/cli/command"

// AdminSocket returns the path of the admin socket that an ace relay command without flags
// would use. It returns "" if the relay's settings are invalid.
func AdminSocket(a *command.Invocation) string {
	var t adminTarget
	if t.complete(a) != nil {
		return ""
	}
	return t.socket
}
