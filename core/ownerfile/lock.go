package ownerfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

// Lock is an exclusive file lock. The operating system releases it if the
// process exits or is killed.
type Lock struct {
	f *os.File
}

// Acquire locks the file at path, creating it if necessary. It records the
// process ID, command and now (Unix seconds) in the file. It never waits: if the
// lock is held, it fails with lock_busy and names the holder. It refuses a file
// that other users can open, because they could hold the lock.
func Acquire(path, command string, now int64) (*Lock, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := checkOpen(f, user.checkFile); err != nil {
		f.Close()
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		defer f.Close()
		return nil, busy(f)
	}
	if err == nil {
		err = writeHolder(f, fault.Holder{PID: os.Getpid(), Command: command, Since: now})
	}
	if err != nil {
		f.Close()
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return &Lock{f: f}, nil
}

func writeHolder(f *os.File, h fault.Holder) error {
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = f.WriteAt(append(data, '\n'), 0)
	return err
}

func busy(f *os.File) error {
	e := fault.New(fault.LockBusy, "another process holds %s", f.Name())
	var h fault.Holder
	data, err := io.ReadAll(io.LimitReader(f, 4096))
	if err != nil || json.Unmarshal(data, &h) != nil {
		return e // the holder has not written its name yet
	}
	e.Holder = &h
	e.Msg += fmt.Sprintf(": pid %d (%q) since %s", h.PID, h.Command, time.Unix(h.Since, 0).UTC().Format(time.RFC3339))
	return e
}

// Release releases the lock. It keeps the file, because deleting it would let
// two processes lock different files with the same name.
func (l *Lock) Release() error {
	// Clear the record so that it is not mistaken for the next holder's.
	err := l.f.Truncate(0)
	return fault.Wrap(fault.StorageFailed, errors.Join(err, unlock(l.f), l.f.Close()))
}

// unlock releases the lock on f. Closing f is not enough: a forked child shares
// the lock until it calls exec.
func unlock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }
