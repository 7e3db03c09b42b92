package identitycmd_test

import (
	"context"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// typing runs a command at a terminal, and returns its status and what it said.
func typing(s *clitest.Stage, lines, passphrase string, args ...string) (int, string) {
	o, said := s.IO(lines), &clitest.LockedBuffer{}
	o.InTTY, o.ErrTTY, o.Err = true, true, said
	o.Password = func(context.Context) ([]byte, error) { return []byte(passphrase), nil }
	return clitest.Run(context.Background(), args, o), strings.Join(strings.Fields(said.String()), " ")
}

func TestDestroyNamesRoomsAndOffersToLeave(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Says(apperr.ExitDeclined, "room transfer team MEMBER", "identity", "destroy", "alice")
	p.Says(apperr.ExitNotAllowed, "nothing was destroyed", "identity", "destroy", "alice", "--leave-rooms", "--yes", "--confirm", "alice")
	p.Says(apperr.ExitOK, "room transfer team MEMBER", "identity", "destroy", "alice", "--dry-run")
	p.Must("identity", "destroy", "eve", "--dry-run", "--leave-rooms")
	p.Says(apperr.ExitDeclined, "member of the room team", "identity", "destroy", "eve")
	p.Must("identity", "destroy", "eve", "--leave-rooms", "--unregister", "--yes", "--confirm", "eve")
	p.Must("--as", "bob", "pull")
	if status, said := typing(p.Stage, "bob\n\n", "", "identity", "destroy", "bob"); status != 0 || !strings.Contains(said, "Leave the room team first") {
		t.Errorf("status %d: %s", status, said)
	}
	p.Must("--as", "alice", "pull")
	p.Must("--as", "alice", "room", "leave", "team", "--yes") // only the last member may
}

func TestForgottenPassphraseHasAWayBackIntoARoom(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	link := p.Must("--as", "alice", "room", "create", "team", "--invite", "2", "--no-wait", "--jq", ".link")
	_, said := typing(p.Stage, "y\nn\nn\n", "soon forgotten", "--as", "cat", "join", link, "--no-wait", "--display-name", "cat")
	if !strings.Contains(said, "Passphrase for the identity cat and its recovery key") {
		t.Fatal(said)
	}
	guess := p.Write("guess", "something else")
	p.Says(apperr.ExitNoIdentity, "--passphrase-lost", "--as", "cat", "--passphrase-file", guess, "inbox")
	p.Says(apperr.ExitNoIdentity, "ace --as NEW_NAME join LINK", "--as", "cat", "--passphrase-file", guess, "--width", "900",
		"identity", "recover", "--next-root", p.Path(".config/ace-recovery/cat.next-root"), "--passphrase-lost", "--yes")
	p.Must("--as", "again", "join", link, "--no-wait", "--yes")
	p.Must("identity", "use", "again")
	p.Must("--as", "alice", "pull")
	p.Must("pull")
	p.Must("send", "team", "I am back")
}

func TestBackupNamesTheCommandThatSavesFiles(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Says(apperr.ExitOK, "ace --as bob file save --all", "identity", "backup", "create", "bob", "-o", p.Path("backup"), "--backup-passphrase-file", p.Write("pass", "for the backup"))
}
