package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/signin"
)

// githubToken is assembled, so that no scanner finds a token in this file.
func githubToken() string { return "ghp_" + "aB3dE5gH7jK9mN1pQ2sT4vW6yZ8cF0iL3oR5" }

func TestDecideHeldMessages(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(holdAgents)
	agent, b := agentOf(t, alice), signedIn(t, alice, "")
	long := strings.Repeat("word ", 4000) + "end"
	write(t, agent, "bob", long)
	write(t, agent, "bob", "second")
	denied := write(t, agent, "bob", "third")

	first := b.open("/").expect(http.StatusOK, "3 to decide", "To bob", "your agent", "your policy asks")
	first.find("blockquote", long) // all of it is in view, and not only in the form that corrects it
	page := first.decide("Approve", "Approved.").lacks(long)
	first.press("Approve").expect(http.StatusConflict, "already decided", "was approved")
	page = page.follow("Correct").press("Approve with this text", "text", " ").expect(http.StatusUnprocessableEntity, "The text is empty")
	page = page.decide("Approve with this text", "Approved.", "text", "two\r\nlines")
	page.decide("Deny this message", "Denied.", "reason", "too early").expect(http.StatusOK, "Nothing waits")
	page.press("Approve").expect(http.StatusConflict, "you denied it")
	b.open(signin.HeldPath + "unknown").expect(http.StatusNotFound)

	b.settle()
	bob.ExpectInbox(long, "two\nlines")
	if review, err := send.New(alice.Session).Review(t.Context(), denied); err != nil || review.Note != "too early" {
		t.Errorf("the agent gets the reason %q: %v", review.Note, err)
	}
}

func TestHeldFileCanBeReadBeforeApproval(t *testing.T) {
	t.Parallel()
	alice, bob := contactsWithFiles(t)
	alice.Restart(`policy = { secrets = "ask" }`)
	agent, content := agentOf(t, alice), "token: "+githubToken()
	staged, err := files.Of(agent).Stage(t.Context(), "notes.txt", "the notes", strings.NewReader(content))
	apptest.Must(t, err)
	defer staged.Close()
	_, err = send.New(agent).Send(t.Context(), send.Request{To: bob.ACEID(), File: staged})
	apptest.Must(t, err)
	page := signedIn(t, alice, "").open("/").expect(http.StatusOK, "notes.txt", "the notes", "a GitHub token").lacks("Correct")
	if got := page.follow("Download").response.Body.String(); got != content {
		t.Errorf("the download is %q", got)
	}
}

func TestRoom(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "alice", "bob", "carol", "dave")
	alice, bob, carol, dave := team[0], team[1], team[2], team[3]
	alice.Restart(holdAgents)
	b, ctx := signedIn(t, alice, publicURL), t.Context()
	write(t, agentOf(t, alice), "team", "from the agent")
	page := b.open("/").expect(http.StatusOK, "1 to decide", "To the room team", "team/bob", "team/carol", "team/dave")

	in, err := rooms.Of(alice.Session).Find(ctx, "team")
	apptest.Must(t, err)
	_, err = rooms.Of(alice.Session).Remove(ctx, in, dave.ACEID())
	apptest.Must(t, err)
	page.press("Approve").expect(http.StatusConflict, "has changed") // it has other recipients now
	b.open("/").lacks("dave").press("Approve").expect(http.StatusOK, "Approved.")

	write(t, bob.Session, "team", "is it green?")
	alice.Receive()
	page = b.open("/conversations").expect(http.StatusOK, "1 new", "team/bob: is it green?").follow("team")
	page.expect(http.StatusOK, "New messages", "from the agent", "team/dave was removed.", "everyone in team")
	b.open("/conversations").lacks("1 new")
	page.follow("Answer").press("Send", "text", "it is").expect(http.StatusOK, "Answers team/bob: is it green?", "it is")
	b.settle()
	carol.ExpectInbox("from the agent", "is it green?", "it is")
	dave.Receive()
	signedIn(t, dave, "").open("/with/room/"+in.ID).expect(http.StatusOK, "no longer a member").lacks("from the agent")
}

func TestWithdrawnAndSharedPosts(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "bob", "carol")
	bob, carol, ctx := team[0], team[1], t.Context()
	write(t, carol.Session, "team", "<b>before alice</b>")
	bob.Receive()
	in, err := rooms.Of(bob.Session).Find(ctx, "team")
	apptest.Must(t, err)
	alice := apptest.NewUser(t, bob.Relay(), "alice")
	alice.JoinRoom(bob.RoomLink(in))
	apptest.Settle(bob, alice) // if carol heard of alice, she would send her a post of the same second
	in, err = rooms.Of(bob.Session).Find(ctx, "team")
	apptest.Must(t, err)
	_, err = rooms.Of(bob.Session).Share(ctx, in, alice.ACEID(), 10)
	apptest.Must(t, err)
	mistake := write(t, bob.Session, "team", "a mistake")
	apptest.Settle(bob, alice)
	b, path := signedIn(t, alice, ""), "/with/room/"+in.ID
	answer := b.open(path).expect(http.StatusOK, "a mistake", "Shared by team/bob, who says that team/carol wrote").follow("Answer")
	answer.find("blockquote", "<b>before alice</b>")

	_, err = rooms.Of(bob.Session).Withdraw(ctx, mistake.PostID)
	apptest.Must(t, err)
	alice.Receive()
	b.open(path).expect(http.StatusOK, "team/bob withdrew a post.").lacks("a mistake")
	answer.press("Send", "text", "too late").expect(http.StatusUnprocessableEntity, "withdrawn", "too late")
}

func TestWrite(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	b := signedIn(t, alice, "")
	page := b.open("/conversations").expect(http.StatusOK, "No conversations").follow("Rooms and contacts").follow("bob")
	for range 2 { // the second is a reload, or a second tap
		page.press("Send", "text", "hello").expect(http.StatusOK, "hello")
	}
	page.press("Send", "text", "from the same form").expect(http.StatusOK)
	page.press("Send", "text", "\r\n").expect(http.StatusUnprocessableEntity, "Write a text")

	secret := "ace_mcp_" + strings.Repeat("0f", 32)
	question := page.press("Send", "text", secret).expect(http.StatusConflict, "an API token")
	b.settle()
	bob.ExpectInbox("hello", "from the same form")
	question.press("Yes").expect(http.StatusOK)
	b.settle()
	bob.ExpectInbox("hello", "from the same form", secret)

	_, err := peers.Of(alice.Session).Block(t.Context(), bob.ACEID())
	apptest.Must(t, err)
	page.press("Send", "text", "too late").expect(http.StatusOK, "Queued: you have blocked", "unblock")
}

func TestAnswerToADeletedMessageKeepsItsText(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	write(t, bob.Session, alice.ACEID(), "question")
	alice.Receive()
	b := signedIn(t, alice, "")
	action, form := b.open("/with/"+bob.ACEID()).follow("Answer").form("Send", "text", "the form keeps this")
	form.Set("answers", suite.NewMessageID())
	b.get(action+"?answers="+form.Get("answers")).expect(http.StatusOK, "deleted or withdrawn")
	page := b.visit(http.MethodPost, action, form).expect(http.StatusUnprocessableEntity, "deleted or withdrawn", "the form keeps this")
	b.settle()
	bob.ExpectInbox()
	page.press("Send").expect(http.StatusOK)
	b.settle()
	bob.ExpectInbox("the form keeps this")
}

func TestLongRoomsHavePages(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "alice", "bob")
	alice, bob := team[0], team[1]
	for i := range pageSize + 2 {
		write(t, bob.Session, "team", fmt.Sprintf("<%d>", i))
	}
	alice.Receive()
	b := signedIn(t, alice, "")
	list := b.open("/conversations").expect(http.StatusOK, "32 new")
	b.header.Set("Sec-Purpose", "prefetch")
	list.follow("team")
	b.header.Del("Sec-Purpose")
	b.open("/conversations").expect(http.StatusOK, "32 new")

	page := list.follow("team").expect(http.StatusOK, "<2>", "<31>", "Older messages 2 new").lacks("<1>", "Newer messages")
	b.open("/conversations").lacks(" new")
	page = page.follow("Older messages").expect(http.StatusOK, "team/bob has joined.", "<0>", "<1>").lacks("<2>", "Older messages")
	page.follow("Newer messages").expect(http.StatusOK, "<2>", "<31>").lacks("<1>", "Newer messages")
	b.get(strings.Replace(page.url, "before=", "before=x", 1)).expect(http.StatusNotFound)
	if unhandled, err := alice.Endpoint().Inbox(t.Context(), core.InboxFilter{Unhandled: true}); err != nil || len(unhandled) != pageSize+2 {
		t.Errorf("%d posts are left for the agents: %v", len(unhandled), err)
	}
}

func TestLongConversationsHavePages(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	apptest.Must(t, mailboxtest.Fill(t.Context(), alice.Endpoint().Store(), 2*pageSize, alice.Now()))
	apptest.Must(t, alice.Endpoint().Store().Update(t.Context(), func(tx *store.Tx) (err error) {
		for i := 0; err == nil && i < 2*pageSize+1; i++ {
			_, err = mailboxtest.Add(tx, mailboxtest.Text{Peer: bob.ACEID(), Text: fmt.Sprintf("<%d>", i), At: alice.Now()})
		}
		return err
	}))
	b := signedIn(t, alice, "")
	list := b.open("/conversations").expect(http.StatusOK, "61 new").lacks("Report 000001")
	list.follow("Older").expect(http.StatusOK, "Report 000001").lacks("Older", "<60>")

	b.header.Set("Sec-Fetch-Site", "cross-site")
	list.follow("bob")
	b.header.Del("Sec-Fetch-Site")
	b.open("/conversations").expect(http.StatusOK, "61 new") // another site cannot mark messages as seen

	page := list.follow("bob").expect(http.StatusOK, "<31>", "<60>").lacks("<30>", "Newer messages")
	b.open("/conversations").expect(http.StatusOK, "31 new")
	page = page.follow("Older messages").expect(http.StatusOK, "<1>", "<30>").lacks("<0>", "<31>")
	page = page.follow("Older messages").expect(http.StatusOK, "<0>").lacks("<1>", "Older messages")
	page.follow("Newer messages").expect(http.StatusOK, "<1>", "<30>", "Newer messages").lacks("<0>", "<31>")
}

func TestDecideRequestsInvitationsAndQuarantine(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(`policy = { rules = [{ direction = "in", type = "text", do = "deny" }] }`)
	b, ctx := signedIn(t, alice, ""), t.Context()
	for _, c := range []struct{ name, button, outcome string }{{"carol", "Accept", "Accepted."}, {"dave", "Reject", "Rejected"}} {
		u := apptest.NewUser(t, alice.Relay(), c.name)
		id, err := peers.Of(u.Session).Resolve(ctx, alice.Handle())
		apptest.Must(t, err)
		_, err = peers.Of(u.Session).Connect(ctx, peers.ConnectRequest{Peer: id, Note: "it is " + c.name})
		apptest.Must(t, err)
		alice.Receive()
		page := b.open("/").expect(http.StatusOK, "1 to decide", "it is "+c.name, u.ACEID())
		page.press(c.button, "shown", "other").expect(http.StatusConflict, "has changed")
		page.decide(c.button, c.outcome).expect(http.StatusOK, "Nothing waits")
		page.press(c.button).expect(http.StatusConflict, "no longer waits")
		if contact, _, _ := alice.Endpoint().Contact(ctx, u.ACEID()); (contact.State == "admitted") != (c.button == "Accept") {
			t.Errorf("%s is %q", c.name, contact.State)
		}
	}
	for _, c := range []struct{ room, button string }{{"joined", "Join"}, {"declined", "Decline"}} {
		_, err := rooms.Of(bob.Session).Invite(ctx, bob.CreateRoom(c.room), alice.ACEID())
		apptest.Must(t, err)
		alice.Receive()
		b.open("/").expect(http.StatusOK, "bob invites you", c.room).decide(c.button, "").expect(http.StatusOK, "Nothing waits")
		apptest.Settle(bob, alice)
	}
	b.open("/contacts").expect(http.StatusOK, "joined").lacks("declined")
	for _, button := range []string{"Release", "Delete"} {
		write(t, bob.Session, alice.ACEID(), "to "+button)
		alice.Receive()
		page := b.open("/").expect(http.StatusOK, "From bob", "to "+button)
		page.decide(button, button).expect(http.StatusOK, "Nothing waits")
		page.press(button).expect(http.StatusConflict, "no longer waits")
	}
	alice.ExpectInbox("to Release")
}

func TestActivity(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	b, ctx := signedIn(t, alice, ""), t.Context()
	write(t, alice.Session, "bob", "by the owner")
	out := write(t, agentOf(t, alice), "bob", "by a token")
	alice.AuditTokenCall(ctx, app.TokenCall{Token: "ci", Action: "send", Peer: bob.ACEID(), MessageID: out.MessageID})
	alice.AuditTokenCall(ctx, app.TokenCall{Token: "ci", Action: "invite", Refused: true})
	alice.App().Options.Agent = "builder"
	write(t, agentOf(t, alice), "bob", "by a name")
	alice.App().Options.Agent = ""
	alice.Restart(`policy = { rules = [{ peer = "nobody", do = "deny" }] }`)
	b.open("/activity").expect(http.StatusOK, "ci wrote to bob", "by a token", "ci was refused invite", "builder wrote to bob", "by a name").lacks("by the owner")

	status, err := alice.Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || len(status.Warnings) == 0 {
		t.Fatalf("the status has no warning: %v", err)
	}
	signedIn(t, alice, "").open("/activity").expect(http.StatusOK, status.Warnings[0][1:])
}

func TestLockedIdentity(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	alice := apptest.NewUser(t, relay, "alice")
	b := newBrowser(t, alice, "")
	b.server.Attach(alice.Session)()
	b.get("/").expect(http.StatusUnauthorized).lacks("locked")
	b.get(b.link(0)).press("Sign in").expect(http.StatusServiceUnavailable, "locked", "unlock")
	defer b.server.Attach(alice.Session)()
	b.open("/").expect(http.StatusOK, "Nothing waits")
}

func TestHeldMessageToOwnAgent(t *testing.T) {
	t.Parallel()
	alice, _ := apptest.Contacts(t)
	alice.Restart(holdAgents)
	apptest.Must(t, alice.Agents().Add(t.Context(), "backend"))
	write(t, agentOf(t, alice), "+backend", "the API has changed")
	b := signedIn(t, alice, "")
	page := b.open("/").expect(http.StatusOK, "To +backend").lacks("Thread")
	page.follow("Read the conversation").expect(http.StatusOK, "to +backend")
	page.press("Approve").expect(http.StatusOK, "Approved.")
	b.open("/conversations").follow("your agents").follow("Answer").press("Send", "text", "thanks").expect(http.StatusOK, "thanks")
}

func TestTheOwnerWritesToAnOwnAgent(t *testing.T) {
	t.Parallel()
	alice, _ := apptest.Contacts(t)
	for _, name := range []string{"backend", "docs"} {
		apptest.Must(t, alice.Agents().Add(t.Context(), name))
	}
	page := signedIn(t, alice, "").open("/contacts").follow("your agents").expect(http.StatusOK, "+backend", "+docs")
	for range 2 { // the second is a reload
		next := page.press("Send", "agent", "docs", "text", "update the guide").expect(http.StatusOK, "update the guide")
		if docs := next.find("option", "+docs"); len(docs.Attr) != 2 || docs.Attr[1].Key != "selected" {
			t.Errorf("the next message would go to another agent: %v", docs.Attr)
		}
	}
	page.press("Send", "text", "to nobody").expect(http.StatusUnprocessableEntity, "to nobody")
	known, err := alice.Agents().List(t.Context())
	apptest.Must(t, err)
	if len(known) != 2 || len(known[0].Unhandled) != 0 || len(known[1].Unhandled) != 1 {
		t.Errorf("the agents are %+v", known)
	}
}
