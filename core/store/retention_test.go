package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// received is a message of a peer that came at the given time.
func received(peer, id string, at int64, handled bool) store.Message {
	return store.Message{MessageID: id, Peer: peer, Type: "t", Body: []byte("{}"), SentAt: at, ReceivedAt: at, Handled: handled}
}

// left returns the IDs of the messages that are there, in their order.
func left(t *testing.T, tx *store.Tx) (ids []string) {
	t.Helper()
	all, err := tx.Messages(store.MessageFilter{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		ids = append(ids, m.MessageID)
	}
	return ids
}

// TestDeleteHandled: what is handled and came at the given time or before goes. In
// the history of a thread it stays, but for the ID that its other party has chosen;
// what else was said on the thread goes.
func TestDeleteHandled(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	said := received(alice, "old", 9, true)
	said.ThreadID = "x"
	update(t, s, func(tx *store.Tx) error {
		for _, m := range []store.Message{
			said, received(alice, "last", 10, true), received(alice, "young", 11, true),
			received(alice, "waits", 1, false), received(alice, "m1", 2, true), received(bob, "m1", 3, true), received(alice, "mine", 4, true),
		} {
			if err := tx.AddMessage(m); err != nil {
				return err
			}
		}
		mine := store.ThreadEntry{Type: "t", MessageID: "mine", Sender: "ace:sha256:local"}
		return errors.Join(tx.SaveThread(thread(alice, "x", 5, true, true), entry(1)), tx.SaveThread(thread(alice, "y", 5, false, true), mine))
	})
	update(t, s, func(tx *store.Tx) error {
		n, err := tx.CountHandled(10)
		check(t, err, n == 4, "%d would go", n)
		var at store.HandledPlace
		n, more, err := tx.DeleteHandled(10, &at)
		check(t, err, n == 4 && !more, "%d went, more: %v", n, more)
		ids := left(t, tx)
		check(t, nil, slices.Equal(ids, []string{"young", "waits", "m1"}), "left %q", ids)
		has, err := tx.HasMessage(alice, "m1")
		check(t, err, has, "a message of a thread went")
		n, err = tx.CountUnhandled()
		check(t, err, n == 1, "%d wait", n)
		n, err = tx.CountHandled(10)
		check(t, err, n == 0, "%d more would go", n)

		_, err = tx.DeleteThreads("p", 6) // the final one
		check(t, err, true, "")
		n, _, err = tx.DeleteHandled(10, &store.HandledPlace{})
		check(t, err, n == 1, "%d went with the thread", n)
		return nil
	})
}

// TestMessageNumbersAreGivenOnce: who has seen all messages finds the next one also
// after the last ones were removed, and those that wait are counted rightly.
func TestMessageNumbersAreGivenOnce(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	for round := range int64(3) {
		var seen int64
		update(t, s, func(tx *store.Tx) error {
			for i := range 3 {
				if err := tx.AddMessage(received(alice, fmt.Sprint(round, i), round, false)); err != nil {
					return err
				}
			}
			list, err := tx.Unhandled(0, 9)
			check(t, err, len(list) == 3, "round %d: %+v wait", round, list)
			seen = list[2].Seq
			n, err := tx.CountUnhandled()
			check(t, err, n == 3, "round %d: %d wait", round, n)
			_, err = tx.SetAllHandled("", 1)
			check(t, err, true, "")
			n, _, err = tx.DeleteHandled(round, &store.HandledPlace{})
			check(t, err, n == 3, "round %d: %d went", round, n)
			n, err = tx.CountUnhandled()
			check(t, err, n == 0, "round %d: %d wait of none", round, n)
			history, err := tx.HasHistory()
			check(t, err, history, "nothing was ever taken in")
			return nil
		})
		update(t, s, func(tx *store.Tx) error {
			if err := tx.AddMessage(received(alice, fmt.Sprint("next", round), round, false)); err != nil {
				return err
			}
			list, err := tx.Unhandled(seen, 9)
			check(t, err, len(list) == 1, "round %d: %+v behind number %d", round, list, seen)
			_, err = tx.SetAllHandled("", 1)
			check(t, err, true, "")
			_, _, err = tx.DeleteHandled(round, &store.HandledPlace{})
			return err
		})
	}
}

// TestDeleteHandledInPortions: a call removes a bounded number of messages and of
// bytes, and looks at what it has left once.
func TestDeleteHandledInPortions(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name   string
		many   int
		bytes  int
		thread int     // which of them is in one
		want   []int64 // removed by each call
	}{
		{"many", 1200, 2, 0, []int64{499, 500, 200}},
		{"large", 5, 2 << 20, 4, []int64{2, 2, 0}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStore(t)
			update(t, s, func(tx *store.Tx) error {
				for i := range c.many {
					m := received(alice, fmt.Sprint("m", i), 1, true)
					m.Body = make([]byte, c.bytes)
					if err := tx.AddMessage(m); err != nil {
						return err
					}
				}
				return tx.SaveThread(thread(alice, "x", 1, false, true), entry(c.thread))
			})
			var at store.HandledPlace
			for i, want := range c.want {
				update(t, s, func(tx *store.Tx) error {
					n, more, err := tx.DeleteHandled(1, &at)
					check(t, err, n == want && more == (i < len(c.want)-1), "call %d: %d went, more: %v", i, n, more)
					return nil
				})
			}
			update(t, s, func(tx *store.Tx) error {
				ids := left(t, tx)
				check(t, nil, len(ids) == 1, "%d are left", len(ids))
				return nil
			})
		})
	}
}

// TestDeletedMessageLeavesTheFiles: of a message that was removed no file has what
// was written, neither at its start nor in the pages behind it.
func TestDeletedMessageLeavesTheFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "ace")
	path := filepath.Join(dir, "store.db")
	s := open(t, path, suite.NewSeed())
	m := received(alice, "m", 1, true)
	m.Body = bytes.Repeat([]byte("body"), 5000)
	update(t, s, func(tx *store.Tx) error { return tx.AddMessage(m) })
	sealed := sealedMessage(t, path)
	parts := map[string][]byte{"start": sealed, "middle": sealed[len(sealed)/2:], "end": sealed[len(sealed)-40:]}
	for name, b := range parts {
		if !inFiles(t, dir, b) {
			t.Fatalf("its %s is in no file: the test does not look", name)
		}
	}
	update(t, s, func(tx *store.Tx) error {
		n, _, err := tx.DeleteHandled(1, &store.HandledPlace{})
		check(t, err, n == 1, "%d went", n)
		return nil
	})
	if err := s.Scrub(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, b := range parts {
		if inFiles(t, dir, b) {
			t.Errorf("its %s is still in a file", name)
		}
	}
}

// TestSchema3CanPrune: what an older program has written can be removed, and is
// counted as before.
func TestSchema3CanPrune(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s, _ := openSchema3(t)
	update(t, s, func(tx *store.Tx) error {
		n, _, err := tx.DeleteHandled(5000, &store.HandledPlace{})
		check(t, err, n > 0, "%d went", n)
		check(t, nil, len(left(t, tx)) == int(180-n), "%d of 180 are left and %d went", len(left(t, tx)), n)
		n, err = tx.CountUnhandled()
		check(t, err, n == 139, "%d wait", n)
		return nil
	})
}

// TestUnhandledCountSurvivesDeletions: the count stays right when another
// program removes an unhandled message.
func TestUnhandledCountSurvivesDeletions(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "ace", "store.db")
	s := open(t, path, suite.NewSeed())
	update(t, s, func(tx *store.Tx) error {
		return errors.Join(tx.AddMessage(received(alice, "a", 1, false)), tx.AddMessage(received(alice, "b", 2, true)), tx.AddMessage(received(alice, "c", 3, false)))
	})
	for _, c := range []struct {
		id   string
		want int64
	}{{"c", 1}, {"b", 1}, {"a", 0}} {
		execute(t, path, "DELETE FROM message WHERE message_id = '"+c.id+"'")
		update(t, s, func(tx *store.Tx) error {
			n, err := tx.CountUnhandled()
			check(t, err, n == c.want, "without %s %d wait, want %d", c.id, n, c.want)
			return nil
		})
	}
}
