package ace_test

import (
	"bytes"
	"os"
	"testing"
)

// TestOnlyTestsCopyStores checks that the released program creates the tables of each store.
// TestLayers keeps it from importing the one caller.
func TestOnlyTestsCopyStores(t *testing.T) {
	for _, name := range productFiles(t) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("failpoint.CopyStores")) && name != "internal/testing/emptystore/emptystore.go" {
			t.Errorf("%s replaces the creation of stores", name)
		}
	}
}
