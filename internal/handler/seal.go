package handler

import (
	"os"
	"strconv"
	"syscall"
)

// sealFiles keeps handlers from inheriting the descriptors that this process
// inherited. Go already opens its own files with close-on-exec.
func sealFiles() {
	entries, _ := os.ReadDir("/dev/fd")
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}
