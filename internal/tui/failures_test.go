package tui

import (
	"testing"

	"github.com/ace-toolkit/ace/core/store"
)

func TestRejectionIsShown(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	d := w.openAlice()
	alice.update(func(tx *store.Tx) error {
		if err := tx.AddOutbox(store.OutboxEntry{MessageID: "1a2b3c4d", Peer: bob.ACEID(), State: store.Rejected, SettledAt: alice.Now()}); err != nil {
			return err
		}
		return tx.AddNews(store.News{Kind: store.NewsRejected, Peer: bob.ACEID(), MessageID: "1a2b3c4d", Code: "invalid_body"})
	})
	d.see("1a2b3c4d to bob was rejected")
}
