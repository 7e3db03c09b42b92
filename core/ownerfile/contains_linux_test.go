package ownerfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestContains(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("data/keys", 0o700), os.Mkdir("data2", 0o700), os.Symlink("data/keys", "link")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dir, path string
		want      bool
	}{
		{"data", "data", true}, {"data", "data/keys/new/file", true}, {"data", "link/file", true}, {"link", "data/keys", true},
		{"data", "data2", false}, {"data/keys", "data", false}, {"data", ".", false},
		{"new", "new/file", true}, {"new", "NEW/file", true}, {"new", "newer", false}, {"new", ".", false}, {".", "new", true},
	} {
		if got := Contains(c.dir, c.path); got != c.want {
			t.Errorf("Contains(%q, %q) = %t", c.dir, c.path, got)
		}
	}
}

// A bind mount gives a folder a second spelling, as a case-insensitive disk does.
func TestContainsAnotherSpelling(t *testing.T) {
	lower, upper := filepath.Join(t.TempDir(), "ace"), filepath.Join(t.TempDir(), "ACE")
	if err := errors.Join(os.MkdirAll(lower+"/keys", 0o700), os.Mkdir(upper, 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(lower, upper, "", syscall.MS_BIND, ""); err != nil {
		t.Skipf("cannot mount: %v", err)
	}
	defer syscall.Unmount(upper, syscall.MNT_DETACH)
	if !Contains(lower, upper+"/keys") || !Contains(upper, lower) {
		t.Error("the second spelling passes")
	}
}
