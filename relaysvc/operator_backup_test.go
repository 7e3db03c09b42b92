package relaysvc

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestSnapshotNeedsAFolderWithRoom(t *testing.T) {
	t.Parallel()
	spare := t.TempDir()
	// No folder keeps this floor, which must not prevent a backup.
	if dir, err := scratchDir(1, 1<<60, filepath.Join(spare, "missing"), "", spare); err != nil || filepath.Dir(dir) != spare {
		t.Errorf("got %q: %v", dir, err)
	}
	if _, err := scratchDir(1<<60, 0, spare); err == nil || !strings.Contains(err.Error(), "stop the relay") {
		t.Errorf("without room: %v", err)
	}
}
