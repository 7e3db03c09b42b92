package ownerfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Contains reports whether path is dir or lies below it. It compares files, not text,
// so a symbolic link, a second mount or another spelling on a case-insensitive disk makes
// no difference. Neither path needs to exist.
func Contains(dir, path string) bool {
	dir, missing := existingPart(dir)
	path, rest := existingPart(path)
	target, err := os.Stat(dir)
	for err == nil {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, target) && startsWith(rest, missing) {
			return true
		}
		if path == filepath.Dir(path) {
			break
		}
		path, rest = filepath.Dir(path), append([]string{filepath.Base(path)}, rest...)
	}
	return false
}

// existingPart splits path into the longest start that exists, without symbolic links,
// and the names after it.
func existingPart(path string) (existing string, rest []string) {
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	for {
		if real, err := filepath.EvalSymlinks(path); err == nil {
			return real, rest
		}
		if path == filepath.Dir(path) {
			return path, rest
		}
		path, rest = filepath.Dir(path), append([]string{filepath.Base(path)}, rest...)
	}
}

// startsWith ignores case, because names that do not exist yet may become the same file.
func startsWith(names, prefix []string) bool {
	return len(names) >= len(prefix) && slices.EqualFunc(names[:len(prefix)], prefix, strings.EqualFold)
}
