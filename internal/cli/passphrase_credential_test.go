package cli

import (
	"os"
	"path/filepath"
	"testing"
)

// A node of the machine never started: systemd 254 hands credentials over with mode 0440.
func TestPassphraseAsACredential(t *testing.T) {
	s := newStage(t)
	pass := s.write("passphrase", "tuba yacht\n")
	s.must("init", "--yes", "--no-publish", "--passphrase-file", pass)
	must(t, os.Chmod(pass, 0o440))
	for dir, want := range map[string]int{"": exitNoIdentity, filepath.Dir(s.dir): exitNoIdentity, s.dir: exitOK} {
		s.env["CREDENTIALS_DIRECTORY"] = dir
		if r := s.try("inbox", "list", "--passphrase-file", pass); r.status != want {
			t.Errorf("credentials in %q: status %d: %s", dir, r.status, r.err)
		}
		if opens := s.examine("--passphrase-file", pass).has("keys", severityOK) != nil; opens != (want == exitOK) {
			t.Errorf("credentials in %q: doctor opens the keys: %t", dir, opens)
		}
	}
}
