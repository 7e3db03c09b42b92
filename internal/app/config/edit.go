package config

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Set writes one key to the file at path and keeps all other text. It refuses an
// invalid value, but tolerates problems that the file already has at other keys.
func Set(path string, key tomlfile.Key, value any) (changed bool, err error) {
	return Update(path, func(old []byte) ([]byte, error) {
		data, err := tomlfile.Set(path, old, key, value)
		if err != nil {
			return nil, uneditable(err)
		}
		return data, checkEdit(key, Check(path, old), Check(path, data))
	})
}

// Unset removes a key or table under the rules of Set. An unknown key is an error
// only if the file does not have it.
func Unset(path string, key tomlfile.Key) (changed bool, err error) {
	return Update(path, func(old []byte) ([]byte, error) {
		data, err := tomlfile.Unset(path, old, key)
		if err != nil {
			return nil, uneditable(err)
		}
		if bytes.Equal(data, userinput.UTF8(old)) {
			_, err := TypeOf(key)
			return old, err
		}
		return data, checkEdit(key, Check(path, old), Check(path, data))
	})
}

func uneditable(err error) error {
	return apperr.SetHint(newProblem(err).usage(), "nothing was changed; correct the file with ace config edit")
}

// checkEdit returns the first problem that an edit of key is responsible for.
func checkEdit(key tomlfile.Key, before, after []*Problem) error {
	for _, p := range after {
		// A syntax error, which has no key, hides all other problems.
		existed := slices.ContainsFunc(before, func(old *Problem) bool { return old.Key == nil || old.Message == p.Message })
		if !existed || key.Contains(p.Key) {
			return p.refusal()
		}
	}
	return nil
}

// refusal returns the error for a value that was typed and is in no file.
func (p *Problem) refusal() error {
	return apperr.SetHint(apperr.Usagef("%s", p.Message), "%s", cmp.Or(p.Hint, "ace help config lists the keys and their values"))
}

// Content returns the bytes of a configuration file, or nil if it does not exist.
func Content(path string) ([]byte, error) { return SizeLimit(tomlfile.MaxBytes).Content(path) }

// SizeLimit reads and updates files of up to that many bytes, such as those of other programs.
type SizeLimit int

// Content is [Content] with this limit.
func (limit SizeLimit) Content(path string) ([]byte, error) {
	data, err := tomlfile.ReadUpTo(path, int(limit))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, newProblem(err).usage()
	}
	return data, nil
}

// Update atomically replaces the file at path with the result of edit, creating
// it if necessary. It follows a symbolic link and keeps the file's permissions.
// Concurrent updates take turns, so none is lost.
func Update(path string, edit func(old []byte) ([]byte, error)) (changed bool, err error) {
	return SizeLimit(tomlfile.MaxBytes).Update(path, edit)
}

// Update is [Update] with this limit.
func (limit SizeLimit) Update(path string, edit func(old []byte) ([]byte, error)) (changed bool, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	} else if target, err := os.Readlink(path); err == nil {
		return false, apperr.Usagef("%s is a link to %s, which does not exist", path, target)
	}
	unlock, err := lockDir(filepath.Dir(path))
	if err != nil {
		return false, err
	}
	defer unlock()
	old, err := limit.Content(path)
	if err != nil {
		return false, err
	}
	data, err := edit(old)
	if err != nil || bytes.Equal(data, old) {
		return false, err
	}
	return true, replaceFile(path, data)
}

// lockDir locks the folder because the file itself is replaced by a rename.
func lockDir(path string) (unlock func(), err error) {
	if err := ownerfile.MakeDir(path); err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	// Some network file systems cannot lock a folder. The write is still atomic.
	_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	return func() { dir.Close() }, nil
}

func replaceFile(path string, data []byte) error {
	old, statErr := os.Stat(path)
	if err := ownerfile.Write(path, data); err != nil || statErr != nil {
		return err
	}
	if owner, ok := old.Sys().(*syscall.Stat_t); ok {
		_ = os.Lchown(path, int(owner.Uid), int(owner.Gid)) // only root can keep another user as owner
	}
	return fault.Wrap(fault.StorageFailed, os.Chmod(path, old.Mode().Perm()))
}
