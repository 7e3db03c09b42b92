package store

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestCompactReturnsSpace(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, setup := range map[string]string{"new": "", "earlier release": "PRAGMA auto_vacuum = NONE; VACUUM"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			path := filepath.Join(t.TempDir(), "ace", "store.db")
			s, err := Open(t.Context(), path, suite.NewSeed())
			must(err)
			defer s.Close()
			wantMode := func() {
				t.Helper()
				var mode int
				must(s.Update(t.Context(), func(tx *Tx) error { _, err := tx.get("PRAGMA auto_vacuum", nil, &mode); return err }))
				if mode != 2 {
					t.Errorf("auto_vacuum is %d", mode)
				}
			}
			wantMode()
			c, err := s.writer.take(t.Context())
			must(err)
			err = c.Script(setup)
			s.writer.give(c)
			must(err)
			must(s.Update(t.Context(), func(tx *Tx) error {
				for i := range 50 { // more than one batch of pages
					must(tx.AddMessage(Message{MessageID: strconv.Itoa(i), Peer: "p", Body: make([]byte, 200<<10)}))
				}
				return nil
			}))
			must(s.Update(t.Context(), func(tx *Tx) error { return tx.run("DELETE FROM message WHERE seq < 50") }))
			must(s.Compact(t.Context()))
			for _, suffix := range []string{"", "-wal"} {
				if info, err := os.Stat(path + suffix); err != nil || info.Size() > 2<<20 { // the empty tables take almost 1 MiB
					t.Errorf("store%s has %d bytes: %v", suffix, info.Size(), err)
				}
			}
			wantMode()
			must(s.View(t.Context(), func(tx *Tx) error {
				left, err := tx.Messages(MessageFilter{})
				if len(left) != 1 || len(left[0].Body) != 200<<10 {
					t.Errorf("%d messages are left", len(left))
				}
				return err
			}))
		})
	}
}

func TestStoredPetnamesAreNormalised(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), "", suite.NewSeed())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.Update(t.Context(), func(tx *Tx) error {
		if err := tx.run("INSERT INTO petname VALUES (?, 'a'), (?, 'b'), (?, 'c')", "zoe\u0308", "ren\u00e9", "rene\u0301"); err != nil {
			return err
		}
		if err := rewrites["migrations/15_history.sql"](tx); err != nil {
			return err
		}
		for name, want := range map[string]string{"zo\u00eb": "a", "zoe\u0308": "a", "ren\u00e9": "b", "rene\u0301": "c"} {
			if got, err := tx.PeerNamed(name); got != want {
				t.Errorf("%+q names %q, want %q: %v", name, got, want, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
