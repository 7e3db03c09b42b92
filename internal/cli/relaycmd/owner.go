package relaycmd

import (
	"errors"
	"os"
	"runtime"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
)

// otherOwner returns the user and group of path if root is running the command and
// path belongs to someone else, such as the service's user.
func otherOwner(path string) (uid, gid int, ok bool) {
	info, err := os.Stat(path)
	if err != nil || os.Geteuid() != 0 {
		return 0, 0, false
	}
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid), st.Uid != 0
}

// asOwnerOf calls do. If root is running the command, the whole process acts as the
// owner of path meanwhile. The files that do creates then belong to the service's
// user, and a link that this user has planted cannot make root overwrite a file.
func asOwnerOf(path string, do func() error) (err error) {
	uid, gid, ok := otherOwner(path)
	if !ok {
		return do()
	}
	runtime.LockOSThread() // for keepReadAccess
	defer runtime.UnlockOSThread()
	ownGID := os.Getegid()
	defer func() {
		err = errors.Join(err, fault.Wrap(fault.StorageFailed, errors.Join(syscall.Seteuid(0), syscall.Setegid(ownGID))))
	}()
	if err := errors.Join(syscall.Setegid(gid), syscall.Seteuid(uid)); err != nil {
		return fault.Wrapf(fault.StorageFailed, err, "cannot act as user %d, who owns %s", uid, path)
	}
	keepReadAccess()
	return do()
}
