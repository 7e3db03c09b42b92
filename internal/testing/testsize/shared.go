package testsize

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// SharedFile returns a function that gives a test its own copy of a file that is slow to
// make, and returns the copy's path. create runs once. Each copy is at the relative path
// name in a new temporary folder, and only its owner can access it.
func SharedFile(name string, create func(path string) error) func(testing.TB) string {
	original := sync.OnceValues(func() ([]byte, error) {
		dir, err := os.MkdirTemp("", "ace-shared-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		if err := create(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
		return os.ReadFile(filepath.Join(dir, name))
	})
	return func(t testing.TB) string {
		t.Helper()
		path := filepath.Join(t.TempDir(), name)
		data, err := original()
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
		return path
	}
}
