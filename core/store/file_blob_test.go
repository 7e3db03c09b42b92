package store

import (
	"syscall"
	"testing"
)

func TestDiskWithoutSizesHasRoom(t *testing.T) {
	t.Parallel()
	if !hasRoom(&syscall.Statfs_t{Bsize: 4096}, 6) {
		t.Error("a file system that reports no sizes counts as full")
	}
	if hasRoom(&syscall.Statfs_t{Bsize: 4096, Blocks: 1 << 20}, 6) {
		t.Error("a full disk has room")
	}
}
