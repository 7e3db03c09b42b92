package cli

import (
	"os"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const bobsStore = ".local/share/ace/identities/bob/store.db"

// loseStore removes files of bob's store, by their endings.
func loseStore(p *clitest.Pair, endings ...string) {
	for _, ending := range endings {
		clitest.Must(p.T, os.RemoveAll(p.Path(bobsStore+ending)))
	}
}

// A listener went on with the files that were removed under it, and receipted messages
// that nobody could ever read.
func TestStoreLostUnderAListener(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, endings := range map[string][]string{"all": {"", "-wal", "-shm"}, "its log": {"-wal"}} {
		t.Run(name, func(t *testing.T) {
			p := clitest.NewPair(t)
			l := p.Listen(nil, "--no-maintain")
			loseStore(p, endings...)
			id := p.Send("hello")
			l.Ends(apperr.ExitStorage)
			l.Prints(store.ErrGone.Error())
			p.Says(apperr.ExitOK, "nothing new", "--as", "alice", "pull")

			// Whoever only pulls has a new prekey published too, and gets the retry.
			p.Must("--as", "bob", "pull")
			p.Must("--as", "alice", "outbox", "retry", id)
			p.Must("--as", "bob", "pull")
			if got := p.Unhandled(); got != "hello" {
				t.Errorf("the inbox has %q", got)
			}
		})
	}
}

// A pull that fails on its own store reports that, not a failure of a peer's relay.
func TestPullWithADamagedPin(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Send("hello")
	p.InStore("bob", func(tx *store.Tx) error {
		return tx.SetPin(alice, store.Pin{KEL: []byte("[]"), FetchedAt: time.Now().Unix()})
	})
	p.Says(apperr.ExitStorage, "ace doctor", "--as", "bob", "pull")
}

// The log of a store that was replaced stayed beside the other one, and was played into
// it. It belongs to the file that was moved away.
func TestStoreReplacedUnderAListener(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	path := p.Path(bobsStore)
	before := p.File(bobsStore)
	l := p.Listen(nil, "--no-maintain")
	l.Prints(p.Send("one"))
	l.Prints(p.Send("two")) // no seed is deleted for it, so that it stays in the log
	clitest.Must(t, os.Rename(path, path+".away"))
	clitest.Must(t, os.WriteFile(path, []byte(before), 0o600))
	p.Send("three")
	l.Ends(apperr.ExitStorage)
	if got := p.Unhandled(); got != "" {
		t.Errorf("the older store has %q", got)
	}
	clitest.Must(t, os.Rename(path+".away", path))
	if got := p.Unhandled(); got != "one\ntwo" {
		t.Errorf("the one that was moved away has %q", got)
	}
}
