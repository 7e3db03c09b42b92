package store

import (
	"errors"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func rename(name string) func(*Tx) error {
	return func(tx *Tx) error { return tx.SetName("ace:sha256:aaaa", name) }
}

func TestSequentialUseOpensOneConnection(t *testing.T) {
	t.Parallel()
	s := openNew(t)
	for range 3 {
		mustUpdate(t, s, rename("al"))
		if err := s.View(t.Context(), rename("ice")); !errors.Is(err, errReadOnly) {
			t.Errorf("a change in a read transaction: %v", err)
		}
	}
	if open := len(s.writer.idle) + len(s.reader.idle); open != 1 {
		t.Errorf("%d connections are open", open)
	}
}

// A write does not wait for a read that has borrowed its connection, and the read keeps
// its snapshot.
func TestWriteDuringBorrowedRead(t *testing.T) {
	t.Parallel()
	s := openNew(t)
	var before, after Version
	mustUpdate(t, s, func(tx *Tx) (err error) { before, err = tx.Version(); return err })
	err := s.View(t.Context(), func(tx *Tx) error {
		var first, second int
		_, err := tx.get("SELECT count(*) FROM petname", nil, &first)
		mustUpdate(t, s, func(tx *Tx) (err error) { after, err = tx.Version(); return err })
		mustUpdate(t, s, rename("al"))
		_, again := tx.get("SELECT count(*) FROM petname", nil, &second)
		if first != second {
			t.Errorf("the read saw %d names and then %d", first, second)
		}
		return errors.Join(err, again)
	})
	if err != nil {
		t.Fatal(err)
	}
	if before == after {
		t.Error("the versions of two connections are equal")
	}
	if len(s.writer.idle) != 1 || len(s.reader.idle) != 1 {
		t.Errorf("%d writers and %d readers are open", len(s.writer.idle), len(s.reader.idle))
	}
}

// Loans, pauses and concurrent transactions lose no connection, so Close returns.
func TestConcurrentLoans(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for range 10 {
		s := openNew(t)
		var all sync.WaitGroup
		for range 6 {
			all.Go(func() {
				read := s.View(t.Context(), func(tx *Tx) error { _, err := tx.UpkeepTimes(); return err })
				if err := errors.Join(read, s.UpdateUnsynced(t.Context(), rename("al"))); err != nil {
					t.Error(err)
				}
			})
		}
		all.Go(func() { s.Pause(t.Context())() })
		all.Wait()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOnlyUnsyncedUpdatesSkipTheSync(t *testing.T) {
	t.Parallel()
	s := openNew(t)
	level := func(into *int, result error) func(*Tx) error {
		return func(tx *Tx) error {
			_, err := tx.get("PRAGMA synchronous", nil, into)
			return errors.Join(err, result)
		}
	}
	const normal, full = 1, 2
	for _, result := range []error{nil, errors.New("refused")} {
		var during, after int
		if err := s.UpdateUnsynced(t.Context(), level(&during, result)); !errors.Is(err, result) {
			t.Fatalf("got %v, want %v", err, result)
		}
		mustUpdate(t, s, level(&after, nil))
		if during != normal || after != full {
			t.Errorf("synchronous is %d during the update and %d after it", during, after)
		}
	}
}
