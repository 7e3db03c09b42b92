package filecmd_test

import (
	"archive/tar"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestSaveWritesThroughPipesDevicesAndLinks(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Must(alice("send", p.Bob, "--file", p.Write("note", "content"), "--jq", ".message_id")...)
	p.Must(bob("pull")...)
	open, err := os.Create(p.Path("open"))
	clitest.Must(t, err)
	defer open.Close()
	clitest.Must(t, syscall.Mkfifo(p.Path("pipe"), 0o600))
	piped := make(chan []byte)
	go func() {
		data, _ := os.ReadFile(p.Path("pipe"))
		piped <- data
	}()
	for i, target := range []string{"/dev/fd/1", os.DevNull, p.Path("pipe"), fmt.Sprint("/dev/fd/", open.Fd())} {
		link := p.Path(fmt.Sprint("link", i))
		clitest.Must(t, os.Symlink(target, link))
		out := p.Must(bob("file", "save", id, "-o", link, "--force")...)
		if now, _ := os.Readlink(link); now != target || i == 0 && out != "content" {
			t.Errorf("%s: the link leads to %q, and the output is %q", target, now, out)
		}
	}
	if got := string(<-piped); got != "content" || p.File("open") != "content" {
		t.Errorf("the pipe got %q, the open file %q", got, p.File("open"))
	}
}

func TestFolderReplyAndSaveAll(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	clitest.Must(t, os.MkdirAll(p.Path("photos/sub"), 0o700))
	clitest.MustWrite(t, p.Path("photos/sub/a"), "one")
	clitest.Must(t, os.Symlink("../secret", p.Path("photos/link")))
	clitest.Must(t, syscall.Mkfifo(p.Path("photos/pipe"), 0o600))
	question := p.Must(bob("send", p.Must("identity", "show", "alice", "--jq", ".ace_id"), "the photos?", "--jq", ".message_id")...)
	p.Must(alice("pull")...)
	for range 2 { // an unchanged folder gives the same message
		p.Says(apperr.ExitOK, "pipe is left out", alice("reply", question, "--file", p.Path("photos")+"/", "here", "--request-id", "r")...)
	}
	p.Must(alice("send", p.Bob, "--file", p.Write("other", "two"), "--name", "photos.tar")...)
	p.Says(apperr.ExitOK, "2 messages", bob("pull")...)

	clitest.Must(t, os.Mkdir(p.Path("saved"), 0o700))
	for range 2 { // the second run adds nothing
		p.Must(bob("file", "save", "--all", "-o", p.Path("saved"))...)
	}
	if saved, _ := filepath.Glob(p.Path("saved/*")); len(saved) != 2 {
		t.Fatalf("saved %v", saved)
	}
	var names []string
	for r := tar.NewReader(strings.NewReader(p.File("saved/photos.tar"))); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		clitest.Must(t, err)
		content, _ := io.ReadAll(r)
		names = append(names, h.Name+":"+h.Linkname+string(content))
	}
	if want := []string{"photos/:", "photos/link:../secret", "photos/sub/:", "photos/sub/a:one"}; !slices.Equal(names, want) {
		t.Errorf("the archive has %q, want %q", names, want)
	}
	p.Says(apperr.ExitUsage, "holds your keys", alice("send", p.Bob, "--file", p.Path(".local/share/ace"), "--no-attempt")...)
}

func TestEraseRemovesCopiesOfAKilledListener(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	left := p.Path(".local/share/ace/identities/bob/store.db-handling/1")
	clitest.Must(t, os.MkdirAll(left, 0o700))
	clitest.MustWrite(t, filepath.Join(left, "file.txt"), "plaintext")
	p.Must(bob("contact", "erase", p.Must("identity", "show", "alice", "--jq", ".ace_id"), "--yes")...)
	if _, err := os.Stat(left); err == nil {
		t.Error("the copy remains")
	}
}

func TestRestoreFreesTheQuota(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("config", "set", "files.max_total", "7")
	send := alice("send", p.Bob, "--file", p.Write("note", "content"))
	p.Must(send...)
	p.Must(bob("pull")...)
	passphrase := p.Write("passphrase", "a-long-backup-passphrase")
	p.Must(bob("identity", "backup", "create", "-o", p.Path("backup"), "--include", "store", "--backup-passphrase-file", passphrase)...)
	p.Must(send...) // to a prekey that bob loses
	clitest.Must(t, os.RemoveAll(p.Path(".local/share/ace/identities/bob")))
	p.Must("identity", "backup", "restore", p.Path("backup"), "--yes", "--backup-passphrase-file", passphrase)
	p.Must(bob("publish")...)
	said := ""
	for _, pull := range [][]string{bob("pull"), alice("pull"), bob("pull"), alice("pull"), bob("pull")} {
		said += p.Must(pull...) + "\n"
	}
	if strings.Contains(said, "not accepted") || !strings.Contains(said, "no action is needed") {
		t.Errorf("the pulls said:\n%s", said)
	}
	if got := p.Must(bob("file", "list", "--jq", `map("\(.state) \(.stored)") | join(", ")`)...); got != "received false, received true" {
		t.Errorf("bob has: %s", got)
	}
}
