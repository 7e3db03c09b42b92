package keystore

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

func FuzzDecodeExport(f *testing.F) {
	const now = 1_800_000_000
	k, err := generate(now, 3600, "")
	if err != nil {
		f.Fatal(err)
	}
	f.Add((&Export{Root: k.root, Signing: k.signing, NextRoot: k.next, Log: k.log}).Encode())
	f.Add([]byte(`{"kel":[],"rootSeed":1}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		e, err := DecodeExport(text, now)
		if err != nil {
			return
		}
		if again, err := DecodeExport(e.Encode(), now); err != nil || !bytes.Equal(again.Encode(), e.Encode()) {
			t.Errorf("an accepted export does not survive encoding: %v", err)
		}
	})
}

func TestNextRootOfTheOfficialCommandLine(t *testing.T) {
	const now = 1_800_000_000
	seed := suite.NewSeed()
	k, err := generate(now, 3600, commitment(seed))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "next")
	text := fmt.Sprintf("{\n  \"ace\": \"next-root\",\n  \"scheme\": \"ml-dsa-65\",\n  \"seed\": %q,\n  \"digest\": %q\n}\n", wire.EncodeBase64(seed.Expose()), commitment(seed))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := NextRoot(path, k.log, nil); err != nil || !got.Equal(seed) {
		t.Errorf("the file does not open: %v", err)
	}
}
