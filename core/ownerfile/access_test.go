package ownerfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestContainerMounts checks the rules for a user other than root. It needs root to
// create files with other owners.
func TestContainerMounts(t *testing.T) {
	if os.Geteuid() != rootUID {
		t.Skip("only root can change owners")
	}
	const me, group, other = 54321, 54322, 54323
	const dir, volume = fs.ModeDir, fs.ModeDir | fs.ModeSetgid
	top := t.TempDir()
	for _, c := range []struct {
		path     string
		uid, gid int
		mode     fs.FileMode
		check    rule
		want     string // part of the error; "" for none
	}{
		{"volume", 0, group, volume | 0o775, user.checkPrivate, ""},
		{"volume/remounted", me, group, volume | 0o770, user.checkPrivate, ""},
		{"volume/remounted/key", me, group, 0o660, user.checkFile, ""},
		{"volume/public", me, group, 0o664, user.checkFile, "chmod 0600"},
		{"volume/other-group", me, other, 0o660, user.checkFile, "chmod 0600"},
		{"volume/planted", other, group, 0o660, user.checkFile, "run ace as that user"},
		{"image-folder", 0, group, dir | 0o775, user.checkPrivate, ""},
		{"image-folder/key", me, group, 0o660, user.checkFile, "chmod 0600"},
		{"empty-dir", 0, group, volume | 0o777, user.checkPrivate, "use a new folder inside it"},
		{"empty-dir/ace", me, group, volume | 0o770, user.checkPrivate, ""},
		{"foreign-volume", 0, other, volume | 0o775, user.checkPrivate, "use a folder of your own"},
		{"shared", me, group, volume | 0o770, user.checkPrivate, "chmod 0700"},
		{"secret", 0, group, 0o440, user.checkSecret, ""},
		{"secret-as-store", 0, group, 0o660, user.checkFile, "belongs to user 0"},
		{"public-secret", 0, group, 0o644, user.checkSecret, "install -m 0600"},
		{"own-secret", me, group, 0o640, user.checkSecret, "chmod 0600"},
		{"foreign-secret", other, group, 0o440, user.checkSecret, "belongs to user"},
	} {
		path := filepath.Join(top, c.path)
		create := func() error { return os.WriteFile(path, nil, 0o600) }
		if c.mode.IsDir() {
			create = func() error { return os.Mkdir(path, 0o700) }
		}
		for _, err := range []error{create(), os.Chown(path, c.uid, c.gid), os.Chmod(path, c.mode)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		err = c.check(user{me, group}, info, path)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.path, err, c.want)
		}
	}
}

func TestRootIsNotAdvisedToCloseAVolume(t *testing.T) {
	if os.Geteuid() != rootUID {
		t.Skip("only root can change owners")
	}
	dir := t.TempDir()
	for _, c := range []struct {
		mode fs.FileMode
		want string
	}{{fs.ModeSetgid | 0o775, "is a volume of group 54322"}, {0o755, "chmod 0700"}} {
		for _, err := range []error{os.Chown(dir, rootUID, 54322), os.Chmod(dir, c.mode)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := CheckDir(dir); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("mode %v: got %v, want %q", c.mode, err, c.want)
		}
	}
}
