package ownerfile_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core/ownerfile"
)

// Kubernetes and Docker mount secrets read-only, by default readable by all users of
// the container, and Kubernetes behind symbolic links.
func TestSecretOnAReadOnlyMount(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("no file system can be mounted: %v", err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	file, link := filepath.Join(dir, "..data"), filepath.Join(dir, "secret")
	for _, err := range []error{os.WriteFile(file, []byte("x"), 0o600), os.Chmod(file, 0o644), os.Symlink("..data", link)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ownerfile.Read(link, 1); err == nil {
		t.Error("a public file on a writable mount was read")
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	if text, err := ownerfile.Read(link, 1); err != nil || string(text) != "x" {
		t.Errorf("got %q, %v", text, err)
	}
}
