package command

import (
	"cmp"
	"os/exec"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Editor returns the user's editor, and whether the command may open it.
func (a *Invocation) Editor() (editor string, ok bool) {
	editor = cmp.Or(userinput.Trim(a.Options.Process.Env("VISUAL")), userinput.Trim(a.Options.Process.Env("EDITOR")))
	return cmp.Or(editor, "vi"), !a.Flags.NoInput && (editor != "" || a.Interactive())
}

// RunEditor runs the editor through the shell, as git does, because the variable
// may include arguments. It takes no context: Ctrl+C belongs to the editor, and
// killing it would lose unsaved text.
func (a *Invocation) RunEditor(editor, path string) error {
	cmd := exec.Command("sh", "-c", editor+` "$1"`, "sh", path)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = a.IO.In, a.IO.Err, a.IO.Err // standard output is for the result
	if err := cmd.Run(); err != nil {
		return apperr.SetHint(apperr.Usagef("the editor %q failed: %v", editor, err), "set VISUAL or EDITOR to another editor")
	}
	return nil
}
