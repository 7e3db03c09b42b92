package store_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
)

func TestErasePeerDeletesItsDeclineReason(t *testing.T) {
	t.Parallel()
	update(t, newStore(t), func(tx *store.Tx) error {
		err := errors.Join(tx.SetDeclineReason(alice, "not now"), tx.SetDeclineReason(bob, "never"), tx.ErasePeer(bob, 1))
		for peer, want := range map[string]string{alice: "not now", bob: ""} {
			got, failed := tx.DeclineReason(peer)
			check(t, failed, got == want, "the reason of %s is %q, want %q", peer, got, want)
		}
		return err
	})
}
