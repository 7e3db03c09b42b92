package identitycmd

import (
	"fmt"

	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// sentence writes a line of prose, wrapped on a terminal.
func sentence(p *view.Page, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if p.TTY {
		text = view.Hang("", text, p.Columns)
	}
	p.Line("%s", text)
}

// commandFor returns a command line for a hint that acts as the named identity.
func commandFor(a *command.Invocation, name, args string) string { return a.CommandLine(name, args) }
