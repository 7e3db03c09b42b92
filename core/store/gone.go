package store

import (
	"errors"
	"io/fs"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
)

// ErrGone is in the error of a commit to a store whose files are no longer those that
// were opened. The system would take the writes, and nobody ever read them: a message
// would have its receipt and be lost (06#receive-pipeline step 10).
var ErrGone = errors.New("it was removed or replaced while it was open")

// openedFiles are the database and its write-ahead log as they were opened, by path.
type openedFiles map[string]fs.FileInfo

func noteFiles(path string) (openedFiles, error) {
	files := openedFiles{}
	for _, name := range []string{path, path + "-wal"} {
		info, err := os.Stat(name)
		if err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
		files[name] = info
	}
	return files, nil
}

func (files openedFiles) check() error {
	for name := range files {
		if err := files.checkOne(name); err != nil {
			return fault.Wrapf(fault.StorageFailed, err, "%s", name)
		}
	}
	return nil
}

func (files openedFiles) checkOne(name string) error {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(info, files[name]) {
		return ErrGone
	}
	return err
}

// logLeftBehind reports whether the database has gone without its log. SQLite leaves
// that as it is then, and would play it into whatever database is there next.
func (s *Store) logLeftBehind() bool {
	return s.files != nil && errors.Is(s.files.checkOne(s.path), ErrGone) && s.files.checkOne(s.path+"-wal") == nil
}
