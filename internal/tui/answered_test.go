package tui

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

func TestQuestionsStayInTheConversation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.join("alice"), w.join("bob")
	d := w.openAlice()
	bob.ask(alice, "It is Bob")
	d.see("requests 1!").press("2").see("It is Bob").press("a").see("Accept this contact request?").press("y").see("No contact requests")
	bob.pull()
	thread := threadid.NewQuestion("")
	bob.say(alice, "", "hello")
	bob.say(alice, thread, "which port")
	d.press("1").see("hello", "which port").lacks("#ask").press("r8443", "ctrl+s").see("→ relayed", "hello", "re: which port")
	bob.pull()
	if got := must(bob.Endpoint().Inbox(w.ctx, core.InboxFilter{ThreadID: thread})); len(got) != 1 || got[0].InReplyTo == "" {
		t.Errorf("bob has %+v in the thread of his question", got)
	}
}

func TestDraftKeepsWhatItAnswers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "hello")
	d := w.openAlice().see("hello").press("enter")
	bob.say(alice, threadid.NewQuestion(""), "which port")
	d.see("│ which port").press("r", "8443").see("answers bob: which port", "draft saved").shutdown()

	bob.say(alice, threadid.NewQuestion(""), "which host")
	d = w.openAlice().see("│ which host").press("r").see("answers bob: which port")
	d.press("ctrl+r", "esc", "r").see("8443").lacks("answers bob")
}

func TestRawViewIsOfferedWhenCharactersAreHidden(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "rm build/*/tmp/*.o")
	d := w.openAlice().see("│ rm build/*/tmp/*.o").lacks("V raw")
	bob.say(alice, "", "it is **done**")
	d.see("│ it is done", "V raw").press("V").see("it is **done**").lacks("V raw")
}

func TestReplyAnswersWhatTheReaderShows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "hello")
	d := w.openAlice().see("hello")
	older := d.list.selected().(conversation)
	bob.say(alice, threadid.NewQuestion(""), "which port")
	d.see("2 new", "which port").settle() // the list can show the text before the reader does
	older.writeActions(d.model)[0].run()  // the list has not been reloaded yet
	if got := d.settle().composer.conversation.answers.Text(); got != "which port" {
		t.Errorf("the reply answers %q", got)
	}
}
