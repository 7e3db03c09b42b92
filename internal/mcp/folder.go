package mcp

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// folder is the only place where an agent can read and write files. [os.Root] keeps
// symbolic links from leading out of it.
type folder struct{ *os.Root }

// openFolder opens the owner's folder. Each call opens it again, because the owner may
// have replaced it.
func (c *call) openFolder() (folder, error) {
	root, err := os.OpenRoot(c.options.Files)
	if err != nil {
		return folder{}, apperr.SetHint(fault.Wrap(fault.StorageFailed, err), "ask the owner to restore the folder for files")
	}
	return folder{root}, nil
}

// local converts an agent's path to one within the folder. Hidden names are refused,
// because they hold secrets and settings, as .env and .git do.
func (f folder) local(typed string) (string, error) {
	path := filepath.Clean(typed)
	if relative, err := filepath.Rel(f.Name(), path); filepath.IsAbs(path) && err == nil {
		path = relative
	}
	if !filepath.IsLocal(path) || path != "." && strings.Contains("/"+path, "/.") {
		return "", apperr.SetHint(fault.New(fault.NotPermitted, "%.200q is hidden or outside the folder for files", typed),
			"use a path inside %s without names that start with a dot", f.Name())
	}
	return path, nil
}

// pathError describes a failure to use a path.
func (f folder) pathError(path string, err error) error {
	if errors.Is(err, fs.ErrExist) {
		return badArgument("give another path; files are never replaced", "%.200q already exists", path)
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return apperr.SetHint(fault.Wrap(fault.StorageFailed, err), "ask the owner to free disk space")
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && fault.CodeOf(err) == "" {
		return badArgument("paths are relative to "+f.Name()+" and must stay inside it", "cannot use %.200q: %v", path, failed.Err)
	}
	return err
}

// openRegular opens a file to send.
func (f folder) openRegular(path string) (*os.File, error) {
	opened, err := f.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would block
	if err != nil {
		return nil, f.pathError(path, err)
	}
	if info, err := opened.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > file.MaxSize {
		opened.Close()
		return nil, badArgument("send one file at a time", "%.200q is not a regular file of at most %d GiB", path, file.MaxSize>>30)
	}
	return opened, nil
}

// create writes a new file, which appears only when fill has succeeded. The folder's
// group can read it if it can read the folder, so that an agent under another account can.
func (f folder) create(path string, fill func(io.Writer) error) error {
	if _, err := f.Lstat(path); err == nil {
		return fs.ErrExist
	}
	parent, err := f.Stat(filepath.Dir(path))
	if err != nil {
		return err
	}
	temporary := filepath.Join(filepath.Dir(path), ".ace-"+suite.NewMessageID())
	out, err := f.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600|parent.Mode()&0o040)
	if err != nil {
		return err
	}
	defer f.Remove(temporary)
	defer out.Close() // after a failure
	if err := fill(out); err != nil {
		return err
	}
	if err := out.Sync(); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	if err := f.Link(temporary, path); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	// Without hard links, an empty file reserves the name for the rename.
	reserved, err := f.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(reserved.Close(), f.Rename(temporary, path))
}
