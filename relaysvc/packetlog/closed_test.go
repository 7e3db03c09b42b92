package packetlog

import (
	"errors"
	"testing"
)

// TestReadOfAFileThatWasClosed covers a segment that another goroutine removes
// between a reader's lookup and its read.
func TestReadOfAFileThatWasClosed(t *testing.T) {
	t.Parallel()
	l, err := Open(t.TempDir(), ID{}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var b Batch
	l.Begin(&b)
	place := b.Add(nil, []byte("packet"))
	if err := l.Write(&b); err != nil {
		t.Fatal(err)
	}
	s := l.holding(place)
	if err := l.Remove(s.start); err != nil {
		t.Fatal(err)
	}
	if err := s.readAt(make([]byte, 6), place); !errors.Is(err, ErrMissing) {
		t.Errorf("got %v, want ErrMissing", err)
	}
}
