package messagecmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// editHeld opens the text of a held message in the user's editor, and returns what was
// saved. The editor needs a plaintext file, which goes to memory if the system has a
// runtime folder.
func editHeld(ctx context.Context, a *command.Invocation, s *app.Session, id string) (string, error) {
	editor, ok := a.Editor()
	if !ok {
		return "", apperr.SetHint(apperr.Usagef("cannot open an editor without interactive input"), "give the new text with --text")
	}
	out, err := send.New(s).Outgoing(ctx, id)
	if err == nil {
		err = send.CheckEditable(out)
	}
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(cmp.Or(a.IO.Env("XDG_RUNTIME_DIR"), a.IO.Env("TMPDIR")), "ace-edit-")
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	defer os.RemoveAll(dir)
	before, _ := send.HeldText(out.Type, out.Body)
	path := filepath.Join(dir, "message.txt")
	if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	if err := a.RunEditor(editor, path); err != nil {
		return "", err
	}
	data, err := a.ReadArg(path, wire.MaxPlaintextBytes, fault.InvalidArgument)
	switch after := userinput.Text(data); {
	case err != nil:
		return "", app.AsUsage(err)
	case strings.TrimSpace(after) == "":
		return "", apperr.SetHint(apperr.Usagef("the text is empty, so the message still waits"), "to drop it: ace outbox deny %s", out.MessageID)
	case after == userinput.Text([]byte(before)): // an editor may only have added a final newline
		return before, nil
	default:
		return after, nil
	}
}
