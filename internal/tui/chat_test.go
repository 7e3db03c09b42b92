package tui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

func TestCompleteANameAndSendWithEnter(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, cat := w.join("alice"), w.join("bob"), w.join("cat")
	bob.post(alice.team(bob, cat), "hello")
	d := w.open(Options{Identity: "alice", EnterSends: true}).see("1 new").press("r").see("enter send")
	d.press("@").see("tab @bob @cat @all").press("C").see("tab @cat").lacks("@all").press("tab").lacks("tab @")
	d.press("ask x@b").lacks("tab @").press("ctrl+j").paste("one\ntwo").press("enter").see("The post mentions @cat.", "→ relayed")
	if got, want := profile.TextOf(cat.last().Body), "@cat ask x@b\none\ntwo"; got != want {
		t.Errorf("cat has %q, want %q", got, want)
	}
}

func TestDismissTheRecoveryReminder(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.join("alice")
	dir := must(w.newApp(app.UI{})).IdentityDir("alice")
	settings := must(config.ReadSettings(dir))
	settings.Dev, settings.NextRoot = false, filepath.Join(dir, "kel.json") // any file that exists
	check(settings.Write(dir))
	const reminder = "recovery key is still on this machine"
	w.openAlice().see(reminder, ":dismiss").press(":dismiss", "enter").see("stays hidden").lacks(reminder)
	if got := string(must(os.ReadFile(filepath.Join(w.dir, "config.toml")))); !strings.Contains(got, "hide_recovery_reminder = true") {
		t.Errorf("the configuration is %q", got)
	}
}

func TestRoomShowsWhoJoinsAndLeaves(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, cat := w.join("alice"), w.join("bob"), w.join("cat")
	in := alice.team(bob, cat)
	bob.post(in, "hello")
	d := w.openAlice().resize(100, 30).see("1 new").press("enter").see("team/bob has joined.", "team/cat has joined.", "hello")
	must(rooms.Of(cat.Session).Leave(w.ctx, cat.room(in)))
	d.see("team/cat has left.").press("G").settle().lacks("r reply")
	d.press("d").see("does not apply here") // an event is no message, and it does not stand for the room
	d.press("K").see("r reply")
}

func TestWithdrawAPost(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	in := alice.team(bob)
	alice.post(in, "the password is swordfish")
	bob.pull()
	d := w.openAlice().resize(100, 30).see("swordfish").press("enter").see("Z withdraw").press("Z").see("Withdraw this post?")
	d.press("y").see("Withdrew post", "You withdrew a post.").lacks("swordfish")
	d.until("bob has lost the post", func() bool {
		bob.pull()
		return len(must(bob.Endpoint().Inbox(w.ctx, core.InboxFilter{}))) == 0
	})
}

func TestShareEarlierPosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	in := alice.team(bob)
	alice.post(in, "we ship on Friday")
	d := w.openAlice().resize(100, 30).see("Friday").press("H").see("Share earlier posts with").press("enter").see("All members see")
	d.press("0", "ctrl+s").see("Enter a number").press("backspace", "ctrl+s").see("1 post")
}

func TestReadMoreSharedPostsThanAPageHolds(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	in := must(rooms.Of(bob.Session).Create(w.ctx, "team", "bob"))
	cat := w.join("cat")
	bob.admit(in, cat)
	for i := range pageSize + 5 {
		bob.post(in, fmt.Sprintf("note %d.", i))
	}
	bob.admit(in, alice)
	must(rooms.Of(bob.Session).Share(w.ctx, bob.room(in), alice.ACEID(), room.MaxShare))
	d := w.openAlice().resize(100, 30).see("team/bob shared 65 earlier posts").press("enter").see("Shared by team/bob").settle()
	for range pageSize {
		d.press("ctrl+u").settle()
	}
	d.see("note 0.")
	d.press("esc", "/", "note 33", "enter").see("note 33.").press("enter").see("note 34.")
}

func TestMuteARoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	in := alice.team(bob)
	bob.post(in, "hello")
	d := w.openAlice().see("1 new").press(":mute", "enter").see("Muted team")
	if !rooms.Of(alice.Session).Summarize(w.ctx, in).Muted {
		t.Error("the room is not muted")
	}
	d.press(":mute", "enter").see("notifies you again")
}

func TestTabCyclesThroughNames(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, mary, maryJane := w.join("alice"), w.join("mary"), w.join("mary-jane")
	mary.post(alice.team(mary, maryJane), "hello")
	d := w.openAlice().see("1 new").press("r").see("To everyone").press("@m", "tab").see("tab @mary-jane @mary")
	d.press("tab", "hi", "ctrl+s").see("The post mentions @mary-jane.")
}

func TestComposeToAMemberInAnOpenRoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	bob.post(alice.team(bob), "hello")
	w.openAlice().see("1 new").press("enter").see("r reply").press(":", "compose team/bob", "enter").see("To team/bob").lacks("everyone")
}

func TestReplyAnswersThePostThatHasJustArrived(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob, cat := w.join("alice"), w.join("bob"), w.join("cat")
	in := alice.team(bob, cat)
	bob.post(in, "hello")
	d := w.openAlice().resize(100, 30).see("1 new").press("enter").see("r reply").settle()
	cat.post(in, "is it green?")
	d.see("is it green?").press("r").see("answers team/cat").press("esc").see("r reply").press("K").settle()
	cat.post(in, "anybody?")
	d.see("anybody?").press("r").see("answers team/bob") // the user has selected that post
}

func TestLinearAnswerAndWithdraw(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	bob.post(alice.team(bob), "is it green?")
	alice.pull()
	d := w.openLinear(t, "alice").hear("1. team").enter("1").hear("> is it green?")
	d.enter("reply").hear("answers team/bob").enter("it is red", ":send").hear("relayed")
	d.enter("withdraw").hear("Withdraw this post?", "it is red").enter("yes").hear("Withdrew post")
}
