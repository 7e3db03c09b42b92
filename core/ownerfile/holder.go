package ownerfile

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
)

// Held reports whether the lock at path is held, and by which process. The file
// need not exist. A holder with held false is a process that exited without
// releasing the lock, which is free. A nil holder with held true has not
// finished recording its details.
//
// Code: storage_failed.
func Held(path string) (holder *fault.Holder, held bool, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fault.Wrap(fault.StorageFailed, err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 4096))
	if err != nil {
		return nil, false, fault.Wrap(fault.StorageFailed, err)
	}
	if len(data) == 0 {
		return nil, false, nil // released; probing the lock could make an Acquire fail
	}
	var h fault.Holder
	if json.Unmarshal(data, &h) == nil {
		holder = &h
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return holder, true, nil
	}
	if err == nil {
		err = unlock(f)
	}
	return holder, false, fault.Wrap(fault.StorageFailed, err)
}
