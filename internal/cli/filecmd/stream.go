package filecmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/term"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxLinks is the longest chain of symbolic links that Linux follows.
const maxLinks = 40

// descriptorOf returns the number of the open file descriptor that a path leads to, as
// /dev/stdout does, or "".
func descriptorOf(path string) string {
	own, err := filepath.EvalSymlinks("/dev/fd")
	for i := 0; err == nil && i < maxLinks; i++ {
		var folder, target string
		if folder, err = filepath.EvalSymlinks(filepath.Dir(path)); err == nil && folder == own {
			return filepath.Base(path)
		}
		if target, err = os.Readlink(path); !filepath.IsAbs(target) {
			target = filepath.Join(folder, target)
		}
		path = target
	}
	return ""
}

// isStream reports whether a path leads to a device, a pipe or an open file descriptor.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir() && (!info.Mode().IsRegular() || descriptorOf(path) != "")
}

func errTerminal() error {
	return apperr.SetHint(apperr.Usagef("a file from a peer could control your terminal"), "pipe it into a program such as less, or save it without -o")
}

func copyToOutput(ctx context.Context, a *command.Invocation, s *app.Session, f core.File) error {
	switch {
	case a.IO.OutTTY:
		return errTerminal()
	case a.Flags.JSON:
		return apperr.Usagef("-o - writes the file itself, so it cannot be combined with JSON output")
	}
	return files.Of(s).Copy(ctx, f, a.IO.Out)
}

// copyToStream writes a file through a path for which [isStream] holds.
func copyToStream(ctx context.Context, s *app.Session, f core.File, path string) error {
	out, err := userinput.Interruptible(ctx, func() (*os.File, error) { return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|syscall.O_NOCTTY, 0) })
	if err == nil {
		if term.IsTerminal(int(out.Fd())) {
			return errors.Join(errTerminal(), out.Close())
		}
		_, err = userinput.Interruptible(ctx, func() (struct{}, error) { return struct{}{}, errors.Join(files.Of(s).Copy(ctx, f, out), out.Close()) })
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Path == path {
		return apperr.Usagef("cannot write to %s: %v", path, failed.Err)
	}
	return err
}
