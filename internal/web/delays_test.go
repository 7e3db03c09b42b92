package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
)

func TestLatePostStaysUnreadUntilItIsShown(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "alice", "bob")
	alice, bob := team[0], team[1]
	bob.Restart(holdAgents)
	held := write(t, agentOf(t, bob), "team", "delayed")
	for range pageSize + 2 {
		write(t, bob.Session, "team", "backlog")
	}
	write(t, alice.Session, "team", "written before the backlog was fetched")
	held, err := send.New(bob.Session).Approve(t.Context(), held)
	apptest.Must(t, err)
	send.New(bob.Session).StartSending(t.Context(), held)
	alice.Receive()

	b := signedIn(t, alice, "")
	b.open("/conversations").expect(http.StatusOK, "33 new").follow("team").expect(http.StatusOK, "Older messages 3 new")
	page := b.open("/conversations").expect(http.StatusOK, " 1 new").follow("team").lacks("delayed")
	page.follow("Read 1 older post that arrived late").expect(http.StatusOK, "New messages", "delayed")
	b.open("/conversations").lacks(" new").follow("team").lacks("arrived late")
}

func TestRoomNamesTheDaysOfAnAbsence(t *testing.T) {
	t.Parallel()
	alice := apptest.Team(t, "alice", "bob")[0]
	now := alice.Now()
	alice.App().Options.Now = func() int64 { return now }
	alice.Restart("")
	in, err := rooms.Of(alice.Session).Find(t.Context(), "team")
	apptest.Must(t, err)
	apptest.Must(t, alice.Endpoint().Store().Update(t.Context(), func(tx *store.Tx) error {
		_, err := tx.SetOnline(now)
		return err
	}))
	now += 40 * 86400
	signedIn(t, alice, "").open("/with/room/"+in.ID).expect(http.StatusOK, "You were away.", "may still come")
}

func TestMenuWarnsWhileARelayIsUnreachable(t *testing.T) {
	t.Parallel()
	const warning = "New messages may be missing"
	alice, bob := apptest.Contacts(t)
	b := signedIn(t, alice, "")
	b.open("/").lacks(warning)
	role := receiver.NewRole(alice.Identity().StorePath(), "ace web", alice.Now)
	apptest.Must(t, role.Take(t.Context(), time.Minute))
	defer role.Release()
	role.Connecting(0, alice.Relay())
	b.open("/").lacks(warning)

	role.SetRelay(receiver.Relay{State: receiver.Reconnecting, Reason: "no answer"})
	for _, path := range []string{"/", "/conversations", "/contacts", "/with/" + bob.ACEID()} {
		b.open(path).expect(http.StatusOK, warning).follow("See why").expect(http.StatusOK, "no answer")
	}
	newBrowser(t, alice, "").get("/").lacks(warning)
	role.SetRelay(receiver.Relay{State: receiver.Connected})
	b.open("/").lacks(warning)
}

func TestTranscriptAgreesWithWaitingOnAnExpiredHold(t *testing.T) {
	t.Parallel()
	for name, to := range map[string]string{"post": "team", "message": "team/bob"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			alice := apptest.Team(t, "alice", "bob", "carol")[0]
			now := alice.Now()
			alice.App().Options.Now = func() int64 { return now }
			alice.Restart(holdAgents)
			write(t, agentOf(t, alice), to, "held")
			now += 9 * 86400
			page := signedIn(t, alice, "").open("/").expect(http.StatusOK, "you can still approve").follow("Read the conversation").lacks("Rejected")
			page.follow("Needs your approval").expect(http.StatusOK, "you can still approve").decide("Deny this message", "Denied.").expect(http.StatusOK, "Nothing waits")
			page.get(page.url).expect(http.StatusOK, "Rejected").lacks("Needs your approval")
		})
	}
}
