package app

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core/ownerfile"
)

// HandlerFiles is appended to the store's path to name the folder of the decrypted copies
// that handlers read.
const HandlerFiles = "-handling"

// removeHandlerCopies deletes the decrypted copies that a killed listener has left. A
// running listener holds the lock and deletes its own.
func (s *Session) removeHandlerCopies() {
	dir := filepath.Dir(s.Identity().StorePath())
	entries, _ := os.ReadDir(dir) // the store reports an unreadable folder
	for _, entry := range entries {
		if prefix, ok := strings.CutSuffix(entry.Name(), HandlerFiles); ok { // each named agent has its own
			s.removeCopiesAt(filepath.Join(dir, prefix))
		}
	}
}

func (s *Session) removeCopiesAt(path string) {
	lock, err := ownerfile.Acquire(path+HandlersLock, s.app.Options.Command, s.Now())
	if err != nil {
		return
	}
	defer lock.Release()
	if err := os.RemoveAll(path + HandlerFiles); err != nil {
		s.app.Warn("decrypted copies of files remain: %v", err)
	}
}

// reconcileRestoredFiles frees the quota of the files whose content the backup lacks. A
// copy that the restored store does not know moves to the folder of the store that it has
// replaced, which has its key. Without such a folder, the copy is deleted.
func (s *Session) reconcileRestoredFiles(ctx context.Context) error {
	replaced, _ := filepath.Glob(filepath.Join(s.Identity().Store.Dir(), "old-store-*")) // sorted by date
	return s.Endpoint().Store().ReconcileFiles(ctx, func(path string) error {
		if len(replaced) == 0 {
			return os.Remove(path)
		}
		folder := filepath.Join(replaced[len(replaced)-1], filepath.Base(filepath.Dir(path)))
		if err := ownerfile.EnsureDir(folder); err != nil {
			return err
		}
		return os.Rename(path, filepath.Join(folder, filepath.Base(path)))
	})
}
