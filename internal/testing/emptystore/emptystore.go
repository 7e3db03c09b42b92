// Package emptystore saves tests the time of creating the tables of each endpoint store.
// The tests of core/store, and commands that run as a process, still create them.
package emptystore

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Use makes each new store of this process start as a copy of one empty store. Call it
// in TestMain.
func Use() {
	content, err := create()
	if err != nil {
		panic(err)
	}
	failpoint.CopyStores(func(path string) { place(path, content) })
}

func create() ([]byte, error) {
	dir, err := os.MkdirTemp("", "ace-empty-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "store.db")
	s, err := store.Open(context.Background(), path, suite.NewSeed())
	if err != nil {
		return nil, err
	}
	if err := s.Close(); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// place atomically creates the file at path. After a failure, the store creates the file
// itself or reports the cause.
func place(path string, content []byte) {
	for _, suffix := range []string{"", "-wal"} { // a log that was left behind belongs to another file
		if _, err := os.Lstat(path + suffix); !errors.Is(err, os.ErrNotExist) {
			return
		}
	}
	staged := path + "." + suite.NewMessageID()
	defer os.Remove(staged)
	if os.WriteFile(staged, content, 0o600) == nil {
		_ = os.Link(staged, path)
	}
}
