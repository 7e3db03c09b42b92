package cli

import (
	"os"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
)

const bobsStore = ".local/share/ace/identities/bob/store.db"

// loseStore removes files of bob's store, by their endings.
func (p *pair) loseStore(endings ...string) {
	for _, ending := range endings {
		must(p.t, os.RemoveAll(p.path(bobsStore+ending)))
	}
}

// A listener went on with the files that were removed under it, and receipted messages
// that nobody could ever read.
func TestStoreLostUnderAListener(t *testing.T) {
	for name, endings := range map[string][]string{"all": {"", "-wal", "-shm"}, "its log": {"-wal"}} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			l := p.listen(nil, "--no-maintain")
			p.loseStore(endings...)
			id := p.send("hello")
			l.ends(exitStorage)
			l.prints(store.ErrGone.Error())
			p.says(exitOK, "nothing new", "--as", "alice", "pull")

			// Whoever only pulls has a new prekey published too, and gets the retry.
			p.must("--as", "bob", "pull")
			p.must("--as", "alice", "outbox", "retry", id)
			p.must("--as", "bob", "pull")
			if got := p.unhandled(); got != "hello" {
				t.Errorf("the inbox has %q", got)
			}
		})
	}
}

// A pull that its own store stopped blamed somebody's relay, and ended well.
func TestPullWithADamagedPin(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	alice := p.must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.send("hello")
	p.inStore("bob", func(tx *store.Tx) error {
		return tx.SetPin(alice, store.Pin{KEL: []byte("[]"), FetchedAt: time.Now().Unix()})
	})
	p.says(exitStorage, "ace doctor", "--as", "bob", "pull")
}

// The log of a store that was replaced stayed beside the other one, and was played into
// it. It belongs to the file that was moved away.
func TestStoreReplacedUnderAListener(t *testing.T) {
	p := newPair(t)
	path := p.path(bobsStore)
	before := p.file(bobsStore)
	l := p.listen(nil, "--no-maintain")
	l.prints(p.send("one"))
	l.prints(p.send("two")) // no seed is deleted for it, so that it stays in the log
	must(t, os.Rename(path, path+".away"))
	must(t, os.WriteFile(path, []byte(before), 0o600))
	p.send("three")
	l.ends(exitStorage)
	if got := p.unhandled(); got != "" {
		t.Errorf("the older store has %q", got)
	}
	must(t, os.Rename(path+".away", path))
	if got := p.unhandled(); got != "one\ntwo" {
		t.Errorf("the one that was moved away has %q", got)
	}
}
