package identitycmd_test

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// withBackup returns a stage with the files "key" and "backup". They and the identity have the
// passphrase "right", which is in the file pass.
func withBackup(t *testing.T) (s *clitest.Stage, pass string) {
	s = clitest.NewStage(t)
	s.Relay()
	pass = s.Write("pass", "right")
	s.Must("init", "--yes", "--relay", "dev", "--passphrase-file", pass, "--next-root-out", s.Dir+"/key")
	s.Must("identity", "backup", "create", "-o", s.Dir+"/backup", "--passphrase-file", pass, "--backup-passphrase-file", pass)
	return s, pass
}

func TestMistypedPassphraseIsAskedAgain(t *testing.T) {
	t.Parallel()
	s, _ := withBackup(t)

	for _, c := range []struct {
		line, typed string
		status      int
	}{
		{"contact list", "wrong,wrong,right", apperr.ExitOK},
		{"contact list", "wrong,wrong,wrong", apperr.ExitNoIdentity},
		{"contact list", "wrong,", apperr.ExitNoIdentity},
		{"identity backup verify DIR/backup", "wrong,right", apperr.ExitOK},
		{"--home DIR/other identity backup restore DIR/backup", "wrong,right", apperr.ExitOK},
		{"identity recover --rehearse --next-root DIR/key", "wrong,right", apperr.ExitOK},
		{"identity passphrase", "wrong,right,new,nwe,new,new", apperr.ExitOK},
		{"contact list", "new", apperr.ExitOK},
	} {
		typed := strings.Split(c.typed, ",")
		said := &clitest.LockedBuffer{}
		o := s.IO("")
		o.InTTY, o.ErrTTY, o.Err = true, true, said
		o.Password = func(context.Context) ([]byte, error) {
			if len(typed) == 0 {
				return nil, io.EOF
			}
			next := typed[0]
			typed = typed[1:]
			return []byte(next), nil
		}

		status := clitest.Run(t.Context(), strings.Fields(strings.ReplaceAll(c.line, "DIR", s.Dir)), o)
		if status != c.status || len(typed) > 0 {
			t.Errorf("%+v: status %d, unused answers %q: %s", c, status, typed, said)
		}
	}
}

func TestStalePassphraseFileIsNamed(t *testing.T) {
	t.Parallel()
	s, pass := withBackup(t)
	s.Must("config", "set", "passphrase.file", pass)

	s.Says(apperr.ExitOK, "passphrase.file names "+pass, "identity", "passphrase", "--new-passphrase-file", s.Write("new", "new"))
	s.Says(apperr.ExitNoIdentity, pass+", which the setting passphrase.file names", "pull")

	s.Env["ACE_PASSPHRASE"] = "wrong"
	s.Says(apperr.ExitNoIdentity, "came from ACE_PASSPHRASE;", "pull")
}

func TestFilesOnAStickAreReadWithAWarning(t *testing.T) {
	t.Parallel()
	s, pass := withBackup(t)
	s.Env["ACE_PASSPHRASE_FILE"] = pass
	for _, name := range []string{"/key", "/backup"} {
		clitest.Must(t, os.Chmod(s.Dir+name, 0o755)) // the mode of every file on FAT
	}

	s.Says(apperr.ExitOK, "able to read the backup", "--home", s.Dir+"/other", "identity", "backup", "restore", s.Dir+"/backup", "--backup-passphrase-file", pass)
	s.Says(apperr.ExitOK, "able to read the recovery key", "identity", "rotate", "--yes", "--next-root", s.Dir+"/key")
}

func TestVerifyWarnsOfABackupThatRestoreRefuses(t *testing.T) {
	t.Parallel()
	s, pass := withBackup(t)
	verify := []string{"identity", "backup", "verify", s.Dir + "/backup", "--backup-passphrase-file", pass}
	if r := s.Try(verify...); r.Status != apperr.ExitOK || r.Err != "" {
		t.Errorf("a current backup gives %+v", r)
	}

	s.Must("identity", "delegate", "--yes", "--passphrase-file", pass)
	s.Says(apperr.ExitOK, "a restore on another machine is refused", verify...)
	if r := s.Try("--home", s.Dir+"/other", "identity", "backup", "restore", s.Dir+"/backup", "--backup-passphrase-file", pass); !strings.Contains(r.Err, "kel_conflict") {
		t.Errorf("the restore gives %+v", r)
	}
}
