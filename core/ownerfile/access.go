package ownerfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
)

// ModeError is the cause of a refusal that the user can correct with chmod.
type ModeError struct {
	Path string

	mode, private fs.FileMode
}

// Error names the path, its mode and the correction.
func (e *ModeError) Error() string {
	return fmt.Sprintf("%s is open to other users (mode %04o): run chmod %04o %q", e.Path, e.mode, e.private, e.Path)
}

// CheckDir fails if other users can access dir or another user owns it, unless it
// is a mounted volume. The error includes a remedy that the user can apply.
func CheckDir(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if !info.IsDir() {
		return fault.New(fault.StorageFailed, "%s is not a folder", dir)
	}
	return currentUser().checkPrivate(info, dir)
}

// CheckFile refuses a file that others can read or that another user owns. A
// file that does not exist passes.
func CheckFile(path string) error { return checkPath(path, user.checkFile) }

// CheckRead reports why [Read] would refuse a file, without opening it. A file
// that does not exist passes.
func CheckRead(path string) error { return checkPath(path, user.checkSecret) }

// rule decides whether a user may rely on a file.
type rule func(u user, info fs.FileInfo, path string) error

func checkPath(path string, check rule) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return check(currentUser(), info, path)
}

// checkOpen checks an open file, which cannot be swapped between check and use.
func checkOpen(f *os.File, check rule) error {
	info, err := f.Stat()
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return check(currentUser(), info, f.Name())
}

// user is the effective user and primary group of a process.
type user struct{ uid, gid int }

const rootUID = 0

func currentUser() user { return user{os.Geteuid(), os.Getegid()} }

func (u user) inGroup(gid int) bool {
	if gid == u.gid {
		return true
	}
	groups, _ := os.Getgroups() // on failure, only the primary group counts
	return slices.Contains(groups, gid)
}

func owner(info fs.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

// checkKind accepts files and pipes, which shells use to pass secrets.
func (user) checkKind(info fs.FileInfo, path string) error {
	switch {
	case info.IsDir():
		return fault.New(fault.StorageFailed, "%s is a folder, not a file", path)
	case info.Mode()&fs.ModeDevice != 0:
		return fault.New(fault.StorageFailed, "%s is a device, not a file", path)
	}
	return nil
}

func (u user) checkFile(info fs.FileInfo, path string) error {
	if err := u.checkKind(info, path); err != nil {
		return err
	}
	return u.checkPrivate(info, path)
}

// checkSecret is checkFile for a file that is only read, and so may be a mounted
// secret.
func (u user) checkSecret(info fs.FileInfo, path string) error {
	err := u.checkFile(info, path)
	if err == nil || !info.Mode().IsRegular() {
		return err
	}
	uid, _ := owner(info)
	switch perm := info.Mode().Perm(); {
	case onReadOnlyMount(path):
		// Neither owner nor mode identifies a mounted secret: Kubernetes defaults to
		// 0644, and Docker Compose keeps the owner and mode of the host's file.
		return nil
	case uid != rootUID || u.uid == rootUID:
		return err
	case perm&0o007 != 0:
		return fault.New(fault.StorageFailed, "%s is open to all users (mode %04o): mount it read-only, or use a private copy: install -m 0600 %q COPY", path, perm, path)
	}
	return nil
}

func (u user) checkPrivate(info fs.FileInfo, path string) error {
	uid, gid := owner(info)
	perm, private := info.Mode().Perm(), fs.FileMode(0o600)
	if info.IsDir() {
		private = 0o700
	}
	switch {
	case uid == u.uid && perm&0o077 == 0:
		return nil
	case u.isVolume(info) && perm&0o002 == 0:
		return nil
	case uid == u.uid && perm&0o007 == 0 && u.insideVolume(path, gid):
		return nil
	case u.uid == rootUID && (user{u.uid, gid}).isVolume(info) && !u.inGroup(gid):
		// A chmod would lock out the service that the volume is mounted for.
		return fault.New(fault.StorageFailed, "%s is a volume of group %d: run ace as the user that it is mounted for", path, gid)
	case uid == u.uid:
		return fault.Wrap(fault.StorageFailed, &ModeError{Path: path, mode: perm, private: private})
	case uid == rootUID && info.IsDir() && perm&0o002 != 0:
		return fault.New(fault.StorageFailed, "all users can write to %s (mode %04o): use a new folder inside it, such as %s", path, perm, filepath.Join(path, "ace"))
	case uid == rootUID && info.IsDir():
		return fault.New(fault.StorageFailed, "%s belongs to user 0 and you cannot write to it: use a folder of your own, or a volume that your group can write to", path)
	}
	return fault.New(fault.StorageFailed, "%s belongs to user %d, not to you: run ace as that user", path, uid)
}

// isVolume reports whether root has provided a folder for one of the user's groups.
// For root itself that needs the setgid bit, to tell it from its own folder with a
// wrong mode.
func (u user) isVolume(info fs.FileInfo) bool {
	uid, gid := owner(info)
	return info.IsDir() && uid == rootUID && info.Mode().Perm()&0o070 == 0o070 && u.inGroup(gid) &&
		(u.uid != rootUID || info.Mode()&fs.ModeSetgid != 0)
}

// insideVolume reports whether path is below a setgid volume of the group gid.
// Kubernetes gives the fsGroup access to all files of such a volume when it mounts it.
func (u user) insideVolume(path string, gid int) bool {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	for err == nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		var info fs.FileInfo
		if info, err = os.Stat(path); err != nil {
			break
		}
		if _, group := owner(info); group == gid && info.Mode()&fs.ModeSetgid != 0 && u.isVolume(info) {
			return true
		}
	}
	return false
}

func onReadOnlyMount(path string) bool {
	const readOnly = 1 // ST_RDONLY on Linux, MNT_RDONLY on macOS
	var st syscall.Statfs_t
	return syscall.Statfs(path, &st) == nil && st.Flags&readOnly != 0
}
