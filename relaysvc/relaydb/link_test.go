package relaydb

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestLinkNewWithoutHardLinks(t *testing.T) {
	t.Parallel()
	for _, errno := range []syscall.Errno{syscall.EPERM, syscall.ENOTSUP, syscall.ENOSYS} {
		unsupported := func(string, string) error { return errno }
		dir := t.TempDir()
		from, to := filepath.Join(dir, "partial"), filepath.Join(dir, "backup")
		for _, c := range []struct {
			content string
			want    error
		}{{"first", nil}, {"second", fs.ErrExist}} {
			if err := os.WriteFile(from, []byte(c.content), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := linkNew(unsupported, from, to); !errors.Is(err, c.want) {
				t.Errorf("%v, %s file: got %v, want %v", errno, c.content, err, c.want)
			}
			if got, err := os.ReadFile(to); string(got) != "first" {
				t.Errorf("%v: the file holds %q: %v", errno, got, err)
			}
		}
	}
}
