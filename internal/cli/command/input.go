package command

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/span"
)

// ReadArg reads the file an argument names, or standard input for "-". Text of
// more than limit bytes cannot be the object that is wanted and fails with the
// code of a malformed one.
func (a *Invocation) ReadArg(name string, limit int64, malformed fault.Code) ([]byte, error) {
	in := a.IO.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, apperr.Usagef("%v", err)
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, limit+1))
	if errors.Is(err, syscall.EISDIR) {
		return nil, apperr.Usagef("%s is a folder", name)
	}
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if int64(len(text)) > limit {
		return nil, fault.New(malformed, "%s is larger than %d bytes", name, limit)
	}
	return text, nil
}

// Scratch makes a folder for the time of a command, where nobody else looks. One
// command at a time has it, so that what a kill left of another, messages in
// clear among it, is removed and not taken for work under way.
func (a *Invocation) Scratch() (dir string, remove func(), err error) {
	if err := ownerfile.MakeDir(a.DataDir()); err != nil {
		return "", nil, err
	}
	lock, err := ownerfile.Acquire(filepath.Join(a.DataDir(), ".scratch.lock"), a.Options.Command, a.Now())
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(a.DataDir(), ".scratch")
	err = os.RemoveAll(dir)
	if err == nil {
		err = os.Mkdir(dir, 0o700)
	}
	if err != nil {
		return "", nil, errors.Join(fault.Wrap(fault.StorageFailed, err), lock.Release())
	}
	return dir, func() {
		os.RemoveAll(dir)
		lock.Release()
	}, nil
}

// ParseSince reads a time, or how long ago it was.
func ParseSince(text string, now int64) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if d, err := span.Parse(text); err == nil && d >= 0 {
		return now - int64(d/time.Second), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, apperr.Usagef("--since is a duration like 2h or 7d, or an RFC 3339 time, not %q", text)
	}
	return t.Unix(), nil
}

// ReadLog reads and verifies a key event log: a file of its own, or the kel
// member of a document.
func (a *Invocation) ReadLog(file string) (*kel.State, error) {
	text, err := a.ReadArg(file, wire.MaxPublishedAgentBytes, fault.InvalidKEL)
	if err != nil {
		return nil, err
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidKEL, err)
	}
	if log, ok := v.Get("kel"); ok {
		v = log
	}
	return kel.Verify(v, a.Now())
}
