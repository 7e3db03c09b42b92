package sysinfo

import "golang.org/x/sys/unix"

// ChangedAt returns when the file at path, or a symbolic link there, was last written or
// put in place, in Unix seconds. Unlike the modification time, an installer cannot set it.
func ChangedAt(path string) (int64, error) {
	var file, link unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return 0, err
	}
	err := unix.Lstat(path, &link)
	changed, _ := file.Ctim.Unix()
	linked, _ := link.Ctim.Unix()
	return max(changed, linked), err
}
