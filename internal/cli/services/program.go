package services

import (
	"os"
	"os/exec"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
)

// Program returns the absolute path by which another program can start ace, also after
// an upgrade. Package managers link a stable path to a folder per version, and
// [os.Executable] resolves that link. Program therefore prefers the ace on PATH, and
// then the path by which this process was started, if they are the running file.
func Program() (string, error) {
	running, err := os.Executable()
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}

	self, _ := os.Stat(running) // nil matches no file
	for _, name := range []string{"ace", os.Args[0]} {
		path, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, self) {
			return filepath.Abs(path)
		}
	}
	return running, nil
}
