package store

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
)

// A statement journal holds old pages, which must not reach the temporary folder.
func TestStatementJournalsStayInMemory(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), filepath.Join(t.TempDir(), "data", "store.db"), suite.NewSeed())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const memory = 2
	var mode int
	err = s.Update(t.Context(), func(tx *Tx) error {
		_, err := tx.get("PRAGMA temp_store", nil, &mode)
		return err
	})
	if err != nil || mode != memory {
		t.Errorf("temp_store is %d, %v; want %d", mode, err, memory)
	}
}
