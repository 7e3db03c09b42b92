package identitycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// The help of flags that several commands have.
const (
	contactUsage = "`MODE` for contact requests from strangers: open or closed"
	handleUsage  = "claim the permanent handle `NAME` at the relay"
	acceptUsage  = "automatically accept contact requests for `PROFILE`"
)

// localName trims the name of a local identity. A blank name stays invalid, so that it
// does not select the default identity.
func localName(typed string) string { return cmp.Or(userinput.Trim(typed), typed) }

func parseContact(typed string) (string, error) {
	mode, err := userinput.Enum("--contact", typed, descriptor.ContactOpen, descriptor.ContactClosed)
	return mode, app.AsUsage(err)
}

// parseHandle normalises --handle, which is "" if it was not given.
func parseHandle(typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	handle, err := userinput.Handle("--handle", typed)
	return handle, app.AsUsage(err)
}

// askPath prompts for a path and expands "~" in the answer.
func askPath(ctx context.Context, a *command.Invocation, question, byDefault string) (string, error) {
	typed, err := a.Ask(ctx, question, byDefault)
	if err != nil {
		return "", err
	}
	return a.Path(typed)
}

// recoveryKeyPurpose precedes each question for the file of a new next root.
const recoveryKeyPurpose = `The recovery key gets your identity back if this machine is lost or its keys are
stolen. You do not need it for daily use, so keep it elsewhere, such as on a USB
stick. Press Enter to save it here for now.`

// warnIfExposed warns of a recovery key or backup whose owner or mode the keystore would refuse.
func warnIfExposed(a *command.Invocation, what, path string) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || ownerfile.CheckRead(path) == nil {
		return
	}
	a.Warn("other users of this machine may be able to read the %s %s (mode %04o); "+
		"if it is on a USB stick, unplug that afterwards, and otherwise make it your own file with mode 0600", what, path, info.Mode().Perm())
}

// nextRootFile validates the path for a new next root; "" selects byDefault. It records
// the default path in s, and clears the record for a path that the user chose.
func nextRootFile(a *command.Invocation, flag, path, byDefault string, s *config.Settings) (string, error) {
	const what = "recovery key"
	if path != "" && path != byDefault {
		s.NextRoot = ""
		return newFileOutsideData(a, flag, what, path)
	}
	if err := checkCreatable(filepath.Dir(byDefault)); err != nil {
		return "", apperr.SetHint(fault.Wrapf(fault.StorageFailed, err, "the %s cannot be saved in its default place", what),
			"choose a file outside the ace data folder with %s FILE", flag)
	}
	s.NextRoot = byDefault
	return byDefault, checkOutsideData(a, flag, what, filepath.Dir(byDefault))
}

// checkCreatable fails if the user cannot write to dir or, if that does not exist,
// create it.
func checkCreatable(dir string) error {
	const writeAndSearch = 0o3 // W_OK | X_OK
	err := syscall.Access(dir, writeAndSearch)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return checkCreatable(parent)
	}
	if err != nil {
		return fmt.Errorf("cannot write to %s: %w", dir, err)
	}
	return nil
}

// newFileOutsideData validates the path of a file to create outside the data folder,
// and makes it absolute.
func newFileOutsideData(a *command.Invocation, flag, what, path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	folder, err := filepath.EvalSymlinks(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return "", apperr.Usagef("%s: the folder %s does not exist", flag, filepath.Dir(path))
	}
	if err != nil {
		return "", apperr.Usagef("%s: %v", flag, err)
	}
	if _, err := os.Lstat(path); err == nil {
		return "", apperr.Usagef("%s: %s already exists; choose a new file for the %s", flag, path, what)
	}
	return path, checkOutsideData(a, flag, what, folder)
}

// checkOutsideData refuses a folder inside the data folder. A next root or a backup
// there would be lost or stolen together with the keys (01#rotation-and-recovery).
func checkOutsideData(a *command.Invocation, flag, what, folder string) error {
	data, err := filepath.Abs(a.DataDir())
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if ownerfile.Contains(data, folder) {
		return apperr.Usagef("%s: the %s must be saved outside the ace data folder %s", flag, what, data)
	}
	return nil
}
