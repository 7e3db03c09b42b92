package store

import (
	"os"
	"strings"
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

func TestClosingAStagedCopyRemovesItUnlessItIsQueued(t *testing.T) {
	t.Parallel()
	s := openNew(t)
	unused, err := s.Stage(t.Context(), strings.NewReader("a"), 1)
	mustSucceed(t, err)
	queued, err := s.Stage(t.Context(), strings.NewReader("b"), 1)
	mustSucceed(t, err)
	s.must(t, func(tx *Tx) error { return tx.SaveFile(queued.File) })
	mustSucceed(t, unused.Close(), queued.Close())
	if left, err := os.ReadDir(s.blobDir()); err != nil || len(left) != 1 || left[0].Name() != queued.File.Blob {
		t.Errorf("the copies are %v: %v", left, err)
	}
}
