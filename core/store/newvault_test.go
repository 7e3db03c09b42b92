package store

import (
	"regexp"
	"slices"
	"testing"
)

func TestLeaveVaultCoversEverySealedTable(t *testing.T) {
	schema, _ := sources.ReadFile("schema.sql")
	tables := regexp.MustCompile(`CREATE TABLE (\w+) \([^;]*\n  sealed +BLOB`).FindAllSubmatch(schema, -1)
	if len(tables) == 0 {
		t.Fatal("no sealed table found")
	}
	for _, table := range tables {
		if name := string(table[1]); !slices.Contains(vaultTables[:], name) {
			t.Errorf("vaultTables lacks %s", name)
		}
	}
}
