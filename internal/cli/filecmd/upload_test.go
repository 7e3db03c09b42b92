package filecmd_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// uploaded is large enough to travel as an upload.
var uploaded = strings.Repeat("0123456789", 10_000)

// storedContent returns the files with content at the relay and in the stores.
func storedContent(p *clitest.Pair) (paths []string) {
	clitest.Must(p.T, filepath.WalkDir(p.Dir, func(path string, _ fs.DirEntry, _ error) error { // files may vanish meanwhile
		if folder := filepath.Base(filepath.Dir(path)); folder == "relay.db-uploads" || folder == "store.db-files" {
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

func TestCancelSaysWhetherTheRecipientCanGetTheFile(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	send := func(content string, flags ...string) string {
		return p.Must(append(alice("send", p.Bob, "--file", p.Write("source", content), "--jq", ".message_id"), flags...)...)
	}
	cancel := func(id string) string { return p.Must(alice("file", "cancel", id, "--jq", ".recipient_can_get")...) }
	for _, c := range []struct {
		name, content string
		flags         []string
		want, arrives string
	}{
		{"unsent parts", "x", []string{"--no-attempt"}, "no", "0"},
		{"unsent upload", uploaded, []string{"--no-attempt"}, "no", "0"},
		{"offered upload", uploaded, nil, "if_downloaded", "0"},
		{"relayed parts", "x", nil, "yes", "1"},
	} {
		got := cancel(send(c.content, c.flags...))
		p.Must(bob("pull")...)
		if arrived := p.Must(bob("inbox", "list", "--jq", "length")...); got != c.want || arrived != c.arrives {
			t.Errorf("%s: the answer is %s, and %s files have arrived", c.name, got, arrived)
		}
	}
	p.Says(apperr.ExitOK, "unless it has already downloaded it", alice("file", "cancel", send(uploaded))...)

	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open", "--accept", "text")
	carol := p.Must("identity", "show", "carol", "--jq", ".ace_id")
	p.Must(alice("connect", carol)...)
	p.Must("--as", "carol", "pull")
	p.Must(alice("pull")...)
	ids := strings.Fields(p.Must(alice("send", "--to", p.Bob, "--to", carol, "--file", p.Path("source"), "--jq", ".message_id")...))
	if first, last := cancel(ids[0]), cancel(ids[1]); first != "yes" || last != "if_downloaded" {
		t.Errorf("the answers for a shared upload are %s and %s", first, last)
	}
}

func TestEndOfAFileLeavesNoContent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, command := range []string{"file cancel ID", "outbox abandon ID --yes", "trash delete ID --yes", "contact erase PEER --yes"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			p := clitest.NewPair(t)
			id := p.Must(alice("send", p.Bob, "--file", p.Write("source", uploaded), "--jq", ".message_id")...)
			if before := storedContent(p); len(before) < 2 {
				t.Fatalf("the store and the relay have only %v", before)
			}
			p.Must(alice(strings.Fields(strings.NewReplacer("ID", id, "PEER", p.Bob).Replace(command))...)...)
			if left := storedContent(p); len(left) > 0 {
				t.Errorf("content is left: %v", left)
			}
		})
	}
}

func TestForgettingAContactLeavesOnlyTheUpload(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Must(alice("send", p.Bob, "--file", p.Write("source", uploaded), "--jq", ".message_id")...)
	p.Must(alice("contact", "forget", p.Bob, "--yes")...)
	if left := storedContent(p); strings.Contains(strings.Join(left, " "), "store.db-files") {
		t.Errorf("the sender's copy is left: %v", left)
	}
	if p.Must(bob("pull")...); p.Must(bob("file", "save", id, "-o", "-")...) != uploaded {
		t.Error("the content differs")
	}
}

func TestRoomIsNotDeletedBeforeARelayedFileHasArrived(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Must("--as", "bob", "send", "team", "--file", p.Write("source", uploaded))
	p.Must("--as", "bob", "room", "leave", "team", "--yes")
	p.Says(apperr.ExitNotAllowed, "no receipt yet", "--as", "bob", "room", "delete", "team", "--yes")
	p.Must("--as", "eve", "pull")
	if state := p.Must("--as", "eve", "file", "list", "--jq", ".[].state"); state != "received" {
		t.Errorf("the file is %q", state)
	}
}

func TestFolderAboveTheLimitIsNotCopied(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	clitest.Must(t, os.Mkdir(p.Path("folder"), 0o700))
	for _, name := range []string{"folder/a", "folder/b"} {
		clitest.Must(t, os.Truncate(p.Write(name, ""), 2<<30))
	}
	p.Says(apperr.ExitUsage, "the folder "+p.Path("folder")+" is larger than 4 GiB", alice("send", p.Bob, "--file", p.Path("folder"))...)
	if left := storedContent(p); len(left) > 0 {
		t.Errorf("content is left: %v", left)
	}
}
