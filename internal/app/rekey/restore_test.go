package rekey_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRestoreReplacesAStoreOnlyIfLostOrAsked(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	relay, _ := startRelay(t)
	m, _ := newMachine(t, relay)
	full, keysOnly := m.backup(true), m.backup(false)
	must(t, m.renew(online))
	renewed := m.log()
	replace := rekey.RestoreOptions{ReplaceStore: true}

	for name, c := range map[string]struct {
		backup  []byte
		options rekey.RestoreOptions
	}{
		"over an intact store": {full, rekey.RestoreOptions{}},
		"without a store":      {keysOnly, replace},
		"as a second copy":     {full, rekey.RestoreOptions{Name: "copy", ReplaceStore: true}},
	} {
		if _, err := restore(t, m.app, c.backup, c.options); apperr.ExitOf(err) != apperr.ExitUsage {
			t.Errorf("a restore %s: %v, want a usage error", name, err)
		}
	}

	release, err := m.app.LockListeners(m.id)
	must(t, err)
	if _, err := restore(t, m.app, full, replace); !errors.Is(err, fault.LockBusy) {
		t.Errorf("a restore while a listener runs: %v, want lock_busy", err)
	}
	must(t, release())

	r, err := restore(t, m.app, full, replace)
	must(t, err)
	if _, err := os.Stat(filepath.Join(r.OldStore, app.StoreFile)); err != nil {
		t.Errorf("the replaced store was not kept: %v", err)
	}

	for name, lose := range map[string]func(path string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"damaged": func(path string) error { return os.WriteFile(path, bytes.Repeat([]byte("x"), 8192), 0o600) },
	} {
		must(t, lose(m.id.StorePath()))
		if _, err := restore(t, m.app, full, rekey.RestoreOptions{}); err != nil {
			t.Fatalf("a restore over a store that is %s: %v", name, err)
		}
	}
	if m.log().LastHash() != renewed.LastHash() {
		t.Error("restoring the store brought back the backup's older keys")
	}
}

func TestRestoreRefusesOutdatedKeys(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	relay, _ := startRelay(t)
	m, _ := newMachine(t, relay)
	backup := m.backup(false)
	must(t, m.renew(online))
	a := newApp(t)
	if _, err := restore(t, a, backup, rekey.RestoreOptions{}); !errors.Is(err, fault.KELConflict) {
		t.Errorf("restoring keys that were replaced: %v, want kel_conflict", err)
	}
	if names, err := a.Identities(); err != nil || len(names) > 0 {
		t.Errorf("the refused restore left the identities %q, %v", names, err)
	}
}
