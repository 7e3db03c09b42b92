package store

import (
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
)

// A full fetch table drops its oldest rows and keeps the first retry time of the rest.
func TestFetchTableIsBounded(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), t.TempDir()+"/ace/store.db", suite.NewSeed())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.Update(t.Context(), func(tx *Tx) error {
		const fill = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO fetch SELECT i || '-0', 1, i FROM n`
		if err := tx.run(fill, maxFetches); err != nil {
			return err
		}
		for _, id := range []string{"0-1", "19000-0"} {
			if _, err := tx.AddRetry(id, 30_000); err != nil {
				return err
			}
		}
		if since, err := tx.FirstRetry("19000-0", 30_001); err != nil || since != 19_000 {
			t.Errorf("first retry at %d: %v", since, err)
		}
		counts, err := tx.Retries()
		if len(counts) > maxFetches || counts["1-0"] != 0 || counts["0-1"] != 1 || counts["19000-0"] != 2 {
			t.Errorf("%d rows; counts: oldest %d, new %d, repeated %d", len(counts), counts["1-0"], counts["0-1"], counts["19000-0"])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
