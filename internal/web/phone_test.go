package web

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// textarea returns the text in the page's only editor.
func (p *shown) textarea() string {
	p.t.Helper()
	return textOf(p.find("textarea", ""))
}

func TestOneTapDecidesOneMessage(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(holdAgents)
	agent, b := agentOf(t, alice), signedIn(t, alice, "")
	write(t, agent, "bob", "first")
	write(t, agent, "bob", "We accept 9000 EUR.")
	waiting := b.open("/")
	if len(elements(waiting.root, "textarea")) > 0 {
		t.Error("a button of one card could discard the correction in another")
	}
	done := waiting.press("Approve").expect(http.StatusOK, "Approved.")
	if n := len(elements(done.root, "form", "button")); n > 0 {
		t.Errorf("the page after a decision has %d forms and buttons", n)
	}
	editor := done.follow("Back to Waiting").follow("Correct")
	for _, form := range elements(editor.root, "form") {
		if strings.HasSuffix(attribute(form, "action"), "/approve") {
			t.Error("the open editor has a button that approves the old text")
		}
	}
	editor.press("Approve", "shown", "other", "text", "900").expect(http.StatusConflict, "has changed").
		press("Approve").expect(http.StatusOK, "Approved.")
	if got := editor.press("Approve", "text", "90").expect(http.StatusConflict, "already decided").textarea(); got != "90" {
		t.Errorf("the refusal has the text %q", got)
	}
	b.settle()
	bob.ExpectInbox("first", "900")
}

func TestCorrectionChangesOnlyWhatWasChanged(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(holdAgents)
	agent, b := agentOf(t, alice), signedIn(t, alice, "")
	var want []string
	for _, text := range []string{
		"\ntpyo שלום\u200f (v2) co\u00adoperate \u202e&amp; \\u200f\r\n\x1b\x00\rend\n",
		"tpyo" + strings.Repeat("語", maxTextLength-4),
	} {
		page := b.open(signin.HeldPath + write(t, agent, "bob", text).MessageID)
		typed := strings.ReplaceAll(strings.Replace(page.textarea(), "tpyo", "typo", 1), "\n", "\r\n")
		page.press("Approve with this text", "text", typed).expect(http.StatusOK, "Approved.")
		want = append(want, strings.Replace(text, "tpyo", "typo", 1))
		b.settle()
	}
	bob.ExpectInbox(want...)
}

func TestApprovedPostReachesOnlyTheShownMembers(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "bob", "alice")
	bob, alice, ctx := team[0], team[1], t.Context()
	alice.Restart(holdAgents)
	in, err := rooms.Of(bob.Session).Find(ctx, "team")
	apptest.Must(t, err)
	carol := apptest.NewUser(t, bob.Relay(), "carol")
	carol.JoinRoom(bob.RoomLink(in))
	apptest.Settle(bob, carol) // alice has not heard of carol
	_, err = send.New(agentOf(t, alice)).Send(ctx, send.Request{To: room.Address(in.ID), Body: profile.TextBody("for bob"), QueueOnly: true})
	apptest.Must(t, err)
	b := signedIn(t, alice, "")
	b.open("/").expect(http.StatusOK, "bob").lacks("carol").decide("Approve", "Approved.")
	b.settle()
	apptest.Settle(alice, bob, carol)
	write(t, alice.Session, "team", "for all")
	apptest.Settle(alice, bob, carol)
	bob.ExpectInbox("for bob", "for all")
	carol.ExpectInbox("for all")
}

func TestApplyCorrection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ held, typed, want string }{
		"changed line":  {"a\r\na\nc", "b\na\nc", "b\r\na\nc"},
		"deleted line":  {"a\r\nb\nc\rd", "a\nc\nd", "a\r\nc\rd"},
		"inserted line": {"a\r\nb\r\nc\nd", "a\nx\nb\nc\nd", "a\r\nx\r\nb\r\nc\nd"},
		"appended line": {"a\r\nb", "a\nb\nc", "a\r\nb\r\nc"},
		"NUL":           {"a\x00b", "A\ufffdb\nc", "A\x00b\nc"},
		"NUL and FFFD":  {"\x00\n\ufffd!", "\ufffd\n\ufffd?", "\x00\n\ufffd?"},
	} {
		if got := applyCorrection(c.held, c.typed); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func FuzzUnchangedCorrection(f *testing.F) {
	f.Add("a\r\n\r\r\n\x00\n\ufffd\n")
	asTyped := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\x00", "\ufffd")
	f.Fuzz(func(t *testing.T, held string) {
		if got := applyCorrection(held, asTyped.Replace(held)); got != held {
			t.Errorf("%q became %q", held, got)
		}
	})
}

func TestTextSurvivesARefusal(t *testing.T) {
	t.Parallel()
	const text = "\nmy answer\u200f <b>"
	alice, bob := apptest.Contacts(t)
	alice.Restart(holdAgents)
	held := write(t, agentOf(t, alice), "bob", "held")
	for _, c := range []struct{ public, path, button string }{
		{"", "/with/" + bob.ACEID(), "Send"}, {publicURL, signin.HeldPath + held.MessageID, "Approve with this text"},
	} {
		b := signedIn(t, alice, c.public)
		page := b.open(c.path)
		_, err := alice.Identity().SignIns().RevokeAll(alice.Now())
		apptest.Must(t, err)
		page = page.press(c.button, "text", text).expect(http.StatusUnauthorized).
			press("Sign in", "link", "mistyped").expect(http.StatusForbidden).
			press("Sign in", "link", b.link(0)).expect(http.StatusOK)
		if page.find("button", c.button); page.textarea() != text {
			t.Errorf("after the sign-in, %s has the text %q", c.path, page.textarea())
		}
		secret := text + " ace_mcp_" + strings.Repeat("0f", 32)
		if c.button == "Send" && page.press("Send", "text", secret).expect(http.StatusConflict).press("No").textarea() != secret {
			t.Error("No has changed or discarded the text")
		}
		b.settle()
	}
	bob.ExpectInbox()
}

func TestSignInHasNoDeadEnd(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	alice := apptest.NewUser(t, relay, "alice")
	b := newBrowser(t, alice, publicURL)
	link := b.link(0)
	page, other := b.get(link), b.get(link)
	for range 2 { // a double tap discards the first response
		b.cookie = nil
		page.press("Sign in").expect(http.StatusOK, "Nothing waits")
	}
	if sessions, err := alice.Identity().SignIns().Sessions(alice.Now()); err != nil || len(sessions) != 1 {
		t.Errorf("there are %d sessions: %v", len(sessions), err)
	}
	b.get(link).expect(http.StatusOK, "Nothing waits")

	b.cookie = nil
	other.press("Sign in").expect(http.StatusForbidden, "paste the new link")
	link = b.link(0)
	b.get("/with/"+alice.ACEID()).expect(http.StatusUnauthorized).
		press("Sign in", "link", "Look: <"+link[:40]+"\r\n"+link[40:]+">.").expect(http.StatusOK, "your agents")
	for _, next := range []string{"//other.example/", "/sign-out", "/with/../sign-out", "%"} {
		b.cookie = nil
		b.get("/").press("Sign in", "link", b.link(0), "next", next, "text", "typed").expect(http.StatusOK, "Nothing waits")
	}
}

func TestChangesAreAwaited(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	b := signedIn(t, alice, "")
	changes := func() string {
		return attribute(elements(b.open("/with/"+bob.ACEID()).root, "body")[0], "data-changes")
	}
	before := changes()
	if again := changes(); again != before {
		t.Errorf("loading a page counts as a change, so an open page would never be idle: %s, %s", before, again)
	}
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if w := b.send(http.MethodGet, before, nil); w.Code != http.StatusNoContent {
			t.Errorf("the status is %d", w.Code)
		}
	})
	write(t, bob.Session, alice.ACEID(), "news")
	alice.Receive()
	waiting.Wait()
	if changes() == before {
		t.Error("the revision has not changed")
	}
}

func TestReadable(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"שלום\u200f (v2)\n\u200f12:00\n":          "",
		"اتصل \u202a+49 30\u202c \u2068Ann\u2069": "",
		"co\u00adoperate":                         "",
		"a \u00ad b":                              `a \xad b`,
		"pay\u200f 1 2":                           `pay\u200f 1 2`,
		"שלום\npay \u2067100\u2069":               "שלום\npay " + `\u2067100\u2069`,
		"שלום \u202e009":                          `שלום \u202e009`,
		"ש\u200f\u200e\u200f\u200e.":              "ש\u200f\u200e" + `\u200f\u200e.`,
	} {
		if got := readable(text); got != want && (want != "" || got != text) {
			t.Errorf("%+q is shown as %+q", text, got)
		}
	}
}

func TestConversationCanBeRead(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "alice", "bob")
	alice, bob, long := team[0], team[1], strings.Repeat("line\n", 100)+"end"
	write(t, bob.Session, "team", long)
	alice.Receive()
	alice.App().Options.Agent = "builder"
	write(t, agentOf(t, alice), "team", "it builds")
	alice.App().Options.Agent = ""
	page := signedIn(t, alice, "").open("/conversations").expect(http.StatusOK, "builder: it builds").follow("team")
	page.expect(http.StatusOK, "builder").lacks("You ")
	if start, whole := textOf(page.find("blockquote", "line")), textOf(page.find("details", "Whole text")); len(start) > 60 || !strings.HasSuffix(whole, long) {
		t.Errorf("the post is folded into %q and %q", start, whole)
	}
}

func TestHeldImage(t *testing.T) {
	t.Parallel()
	alice, bob := contactsWithFiles(t)
	alice.Restart(holdAgents)
	agent, b := agentOf(t, alice), signedIn(t, alice, "")
	hold := func(name, content string) (string, *shown) {
		staged, err := files.Of(agent).Stage(t.Context(), name, "the caption", strings.NewReader(content))
		apptest.Must(t, err)
		defer staged.Close()
		out, err := send.New(agent).Send(t.Context(), send.Request{To: bob.ACEID(), File: staged})
		apptest.Must(t, err)
		return out.MessageID, b.open(signin.HeldPath+out.MessageID).expect(http.StatusOK, name, "the caption")
	}
	var picture bytes.Buffer
	apptest.Must(t, png.Encode(&picture, image.NewGray(image.Rect(0, 0, 2, 2))))
	_, page := hold("chart.txt", picture.String())
	w := b.send(http.MethodGet, attribute(page.lacks("The whole message").find("img", ""), "src"), nil)
	if w.Header().Get("Content-Type") != "image/png" || w.Body.String() != picture.String() {
		t.Errorf("the image is %v %q", w.Header(), w.Body)
	}
	id, page := hold("chart.png", `<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>`)
	if len(elements(page.root, "img", "svg")) > 0 {
		t.Error("the page shows an SVG")
	}
	page.find("blockquote", "<svg xmlns")
	b.open("/images/" + id).expect(http.StatusNotFound)
}

func TestWritingAnswersAQuestion(t *testing.T) {
	t.Parallel()
	team := apptest.Team(t, "alice", "bob")
	alice, bob, ctx := team[0], team[1], t.Context()
	b := signedIn(t, alice, "")
	const offer = "Send as the answer"
	for _, to := range []string{"team/alice", "team"} {
		for _, optOut := range []bool{false, true} {
			id, err := peers.Of(bob.Session).ResolveRecipient(ctx, to)
			apptest.Must(t, err)
			question := fmt.Sprintf("%s? %t", to, optOut)
			_, err = send.New(bob.Session).Send(ctx, send.Request{To: id, Body: profile.TextBody(question), Question: true})
			apptest.Must(t, err)
			alice.Receive()
			page := b.open("/conversations").follow("team").expect(http.StatusOK, offer+" to team/bob: "+question)
			action, form := page.form("Send", "text", "yes")
			if optOut {
				form.Del("answers")
			}
			page = b.visit(http.MethodPost, action, form).expect(http.StatusOK)
			b.settle()
			bob.Receive()
			got, err := bob.Mailbox().Messages(ctx, mailbox.Query{Limit: 1})
			apptest.Must(t, err)
			if m := got.Messages[0]; m.Text() != "yes" || (m.InReplyTo == "") != optOut {
				t.Errorf("%s gets %q in reply to %q", question, m.Text(), m.InReplyTo)
			}

			if optOut { // the question is still open
				page = page.expect(http.StatusOK, offer).press("Send", "text", "no")
			}
			page.lacks(offer)
		}
	}
	write(t, bob.Session, "team", "no question: example.com/?a")
	alice.Receive()
	b.open("/conversations").follow("team").expect(http.StatusOK, "no question").lacks(offer)
}

func TestDirectMessageOfAnAgentWithoutANameIsNotTheOwners(t *testing.T) {
	t.Parallel()
	alice, _ := apptest.Contacts(t)
	b := signedIn(t, alice, "")
	const author = "Your agent or handler"
	write(t, alice.Session, "bob", "my words")
	b.open("/conversations").follow("bob").expect(http.StatusOK, "my words").lacks(author)
	write(t, agentOf(t, alice), "bob", "its words")
	b.open("/conversations").follow("bob").expect(http.StatusOK, "its words", author)
}

func TestAcceptingNamesTheContact(t *testing.T) {
	t.Parallel()
	alice, _ := apptest.Contacts(t)
	carol, ctx := apptest.NewUser(t, alice.Relay(), "carol"), t.Context()
	id, err := peers.Of(carol.Session).Resolve(ctx, alice.Handle())
	apptest.Must(t, err)
	_, err = peers.Of(carol.Session).Connect(ctx, peers.ConnectRequest{Peer: id})
	apptest.Must(t, err)
	alice.Receive()
	b := signedIn(t, alice, "")
	b.open("/").press("Accept", "name", "bob").expect(http.StatusUnprocessableEntity, "bob")
	b.open("/").press("Accept", "name", " caro ").expect(http.StatusOK, "Accepted.")
	if c, _, err := alice.Endpoint().Contact(ctx, carol.ACEID()); err != nil || c.State != "admitted" {
		t.Errorf("carol is %q: %v", c.State, err)
	}
	b.open("/contacts").follow("caro")
}
