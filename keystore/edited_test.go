package keystore_test

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/keystore"
)

func withBOM(s string) string  { return "\ufeff" + s }
func withCRLF(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }

// withAllEdits also breaks and indents lines, as a JSON formatter does.
func withAllEdits(s string) string {
	return withBOM(withCRLF("\n" + strings.ReplaceAll(s, ",", ",\n  ") + "\n\n"))
}

func TestEditedKeyFilesOpen(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit       func(string) string
		passphrase []byte
	}{
		"BOM":            {edit: withBOM},
		"CRLF":           {edit: withCRLF},
		"blank lines":    {edit: func(s string) string { return s + "\n \t\n" }},
		"no newline":     {edit: strings.TrimSpace},
		"all, encrypted": {withAllEdits, []byte("secret")},
	} {
		t.Run(name, func(t *testing.T) {
			o := options(t)
			o.NextPassphrase = c.passphrase
			s := create(t, o)
			for _, path := range []string{o.NextRootPath, filepath.Join(o.Dir, "root.key"), filepath.Join(o.Dir, "agent.key")} {
				write(t, path, []byte(c.edit(string(read(t, path)))))
			}
			seed, err := keystore.NextRoot(o.NextRootPath, logOf(t, s), c.passphrase)
			if err != nil {
				t.Fatal(err)
			}
			seed.Destroy()
			if root, agent := opens(t, s, nil); !root || !agent {
				t.Errorf("root.key opens: %v, agent.key opens: %v", root, agent)
			}
		})
	}
}

func TestRecoveryKeyErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "next-root")
	for text, want := range map[string]string{
		"":                   "is empty",
		"\ufeff\r\n":         "is empty",
		"\xff\xfe{\x00":      "save it as UTF-8",
		"\xfe\xff\x00{":      "save it as UTF-8",
		`{"ace_key":"next`:   "is damaged or is not a recovery key file",
		`{"ace_key":"root"}`: "is not a valid recovery key file",
	} {
		write(t, path, []byte(text))
		_, _, err := keystore.NextRootInfo(path)
		if !errors.Is(err, fault.StorageFailed) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: got %v, want the path and %q", text, err, want)
		}
	}
}

func TestBackupSavedAsTextNamesTheCause(t *testing.T) {
	t.Parallel()
	_, _, path := backedUp(t, "")
	backup := string(read(t, path))
	for text, converted := range map[string]bool{withBOM(backup): true, withCRLF(backup): true, "\ufeffnotes\r\n": false} {
		_, err := keystore.ReadBackup(strings.NewReader(text), []byte("unused"), io.Discard, now)
		if !errors.Is(err, keystore.ErrNoBackup) || strings.Contains(err.Error(), "converted to text") != converted {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}
