package store_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
)

func newsOf(t *testing.T, tx *store.Tx, f store.NewsFilter) (list []string) {
	t.Helper()
	news, err := tx.News(f)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range news {
		list = append(list, fmt.Sprintf("%d %s %s %s", n.At, n.Kind, n.MessageID, n.Code))
	}
	return list
}

func TestEachChangeIsNews(t *testing.T) {
	t.Parallel()
	update(t, newStore(t), func(tx *store.Tx) error {
		change := func(id, from string, to store.OutboxEntry) error {
			to.MessageID = id
			return errors.Join(tx.AddOutbox(store.OutboxEntry{MessageID: id, Peer: bob, State: from, CreatedAt: 2}), tx.SaveOutbox(to), tx.SaveOutbox(to))
		}
		received := store.Message{MessageID: "in", Peer: bob, ReceivedAt: 1}
		err := errors.Join(
			tx.AddMessage(received), tx.AddMessage(received),
			change("a", store.PendingApproval, store.OutboxEntry{State: store.Pending}),
			change("b", store.PendingApproval, store.OutboxEntry{State: store.Rejected, SettledAt: 3, Reason: "denied_by_owner"}),
			change("c", store.Pending, store.OutboxEntry{State: store.Rejected, SettledAt: 4, RemoteCode: "denied_by_owner"}),
			change("d", store.Pending, store.OutboxEntry{State: store.Expired, SettledAt: 5}),
			change("e", store.Pending, store.OutboxEntry{State: store.Expired, SettledAt: 6, Abandoned: true}),
			change("f", store.Pending, store.OutboxEntry{State: store.Delivered, SettledAt: 7}),
			change("g", store.Pending, store.OutboxEntry{State: store.Pending, Attempts: 1}),
			tx.SetContact(store.Contact{Peer: bob, State: "pending", ExpiresAt: 99}),
			tx.SetContact(store.Contact{Peer: bob, State: "admitted", Since: 8}),
			tx.SetContact(store.Contact{Peer: bob, State: "admitted", Since: 8}),
			tx.AddAudit(store.Audit{At: 9, Event: audit.ContactRequestHeld, Peer: alice}),
			tx.AddAudit(store.Audit{At: 9, Event: audit.PinAdopted, Peer: alice}),
			tx.SetContact(store.Contact{Peer: alice, State: "pending", ExpiresAt: 10}),
		)
		_, expired := tx.DeleteExpiredContacts(11)
		want := []string{"1 message.received in ", "2 message.approved a ", "3 message.denied b denied_by_owner", "4 message.rejected c denied_by_owner",
			"5 message.expired d ", "6 message.abandoned e ", "7 message.delivered f ", "8 contact.accepted  ", "9 contact.requested  ", "10 contact.unanswered  "}
		got := newsOf(t, tx, store.NewsFilter{})
		check(t, errors.Join(err, expired), slices.Equal(got, want), "news %q", got)

		open := store.NewsFilter{Kinds: []store.NewsKind{store.NewsReceived, store.NewsRequested}, Open: true}
		check(t, nil, slices.Equal(newsOf(t, tx, open), want[:1]), "a decided request is open")
		_, err = tx.SetHandled(bob, "in", 12)
		check(t, err, newsOf(t, tx, open) == nil, "a handled message is open")
		return nil
	})
}

func TestPruneNewsKeepsTheNewestRows(t *testing.T) {
	t.Parallel()
	update(t, newStore(t), func(tx *store.Tx) error {
		for i := range 1010 {
			if err := tx.AddNews(store.News{At: int64(i), Kind: store.NewsEnded, Peer: bob}); err != nil {
				return err
			}
		}
		for _, c := range []struct{ now, left int64 }{{2000, 1010}, {90*86400 + 4, 1005}, {400 * 86400, 1000}} {
			err := tx.PruneNews(c.now)
			left := len(newsOf(t, tx, store.NewsFilter{}))
			check(t, err, int64(left) == c.left, "%d rows at %d, want %d", left, c.now, c.left)
		}
		err := errors.Join(tx.ErasePeer(bob, 1), tx.AddNews(store.News{Kind: store.NewsEnded, Peer: alice}))
		end, failed := tx.NewsEnd()
		check(t, errors.Join(err, failed), end == 1011 && len(newsOf(t, tx, store.NewsFilter{})) == 1, "after erasing, the end is %d", end)
		return nil
	})
}
