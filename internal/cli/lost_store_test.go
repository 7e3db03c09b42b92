package cli

import (
	"os"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
)

// loseStore removes files of bob's store, by their endings.
func (p *pair) loseStore(endings ...string) {
	for _, ending := range endings {
		must(p.t, os.RemoveAll(p.path(".local/share/ace/identities/bob/store.db"+ending)))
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
