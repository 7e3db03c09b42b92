package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
)

func TestLateMessageIsFirstOnTheNewestPage(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	now := alice.Now()
	apptest.Must(t, alice.Endpoint().Store().Update(t.Context(), func(tx *store.Tx) error {
		for i := range pageSize {
			if _, err := mailboxtest.Add(tx, mailboxtest.Text{Peer: bob.ACEID(), Text: fmt.Sprintf("note-%02d", i), At: now}); err != nil {
				return err
			}
		}
		_, err := mailboxtest.Add(tx, mailboxtest.Text{Peer: bob.ACEID(), Text: "overtaken", At: now, WrittenAt: now - 86400, ValidUntil: now - 600})
		return err
	}))

	b := signedIn(t, alice, "")
	b.open("/conversations").expect(http.StatusOK, "(expired)")
	page := b.open("/with/"+bob.ACEID()).expect(http.StatusOK, "Expired: it was valid until")
	if !strings.Contains(textOf(page.find("article", "")), "overtaken") {
		t.Error("the late message is not the first")
	}
	page.follow("Older messages").expect(http.StatusOK, "note-00").lacks("note-01", "overtaken")
}
