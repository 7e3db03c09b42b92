package store

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
)

func openForFeatures(t *testing.T) *Store {
	t.Helper()
	s, err := Open(t.Context(), "", suite.NewSeed())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// featurePackages returns the folders of the packages that run SQL through internal/feature.
func featurePackages(t *testing.T) []string {
	t.Helper()
	dirs := []string{"../../internal/feature"}
	err := filepath.WalkDir("../../internal", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile(name)
		if dir := filepath.Dir(name); bytes.Contains(text, []byte("*feature.Tx")) && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return dirs
}

func TestNoStatementOfAFeatureReadsAWholeTable(t *testing.T) {
	t.Parallel()
	s, checked := openForFeatures(t), 0
	for _, dir := range featurePackages(t) {
		for function, statements := range statementsOf(t, dir, nil) {
			for _, sql := range statements {
				checked++
				plan := planOf(t, s, sql)
				if scans, may := slices.ContainsFunc(plan, scansWhatGrows), strings.Contains(sql, "/* scans: "); scans != may {
					t.Errorf("%s, %s: reads a whole table: %t, says so: %t\n\t%s\n\t%q", dir, function, scans, may, sql, plan)
				}
			}
		}
	}
	if checked == 0 {
		t.Fatal("no statement found")
	}
}

func TestVaultTablesIncludeThoseOfFeatures(t *testing.T) {
	t.Parallel()
	err := openForFeatures(t).Update(t.Context(), func(tx *Tx) error {
		if err := tx.script("CREATE TABLE diary (sealed BLOB)"); err != nil {
			return err
		}
		tables, err := tx.vaultTables()
		for _, want := range []string{"message", "withheld", "outbox", "request", "draft", "file", "pairing", "prekey", "thread", "diary"} {
			if !slices.Contains(tables, want) {
				t.Errorf("%q lacks %s", tables, want)
			}
		}
		if slices.Contains(tables, "contact") {
			t.Error("contacts need no vault key")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
