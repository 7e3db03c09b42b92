package tui

import (
	"testing"

	"github.com/ace-toolkit/ace/core/profile/task"
)

func TestTask(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.configure(`policy.rules = [{ type = "task.accept", do = "ask" }]`)
	alice, bob := w.pair()
	d := w.openAlice().press("7", "T", "ctrl+s").see("Title is required").press("Review", "tab", "tab", "By Monday", "enter").see("awaiting receipt")
	wantReceived(t, bob, "By Monday")
	id := must(bob.Endpoint().Threads(w.ctx, ""))[0].ThreadID
	d.see("their turn", "proposal 1")
	bob.deliver(alice, id, task.Proposal, `{"version":2,"terms":"By Tuesday"}`)
	d.see("your turn").press("m", "accept", "enter").see("Accept the proposal")

	// A proposal that arrives while the form is open is not accepted.
	bob.deliver(alice, id, task.Proposal, `{"version":3,"terms":"By Friday"}`)
	d.press("enter").see("✗").press("esc")
	wantReceived(t, bob)

	d.see("proposal 3").press("m", "accept", "enter", "enter").see("needs approval")
	d.press("3").see("in answer to", "By Friday").press("a", "y")
	wantReceived(t, bob, `"version":3`)
	d.press("5").see("accepted").press("m", "confirm", "enter", "Done", "enter")
	wantReceived(t, bob, "Done")
	d.see("confirmed", "closed")
}

func TestEscapeAsksBeforeDiscardingAForm(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.pair()
	d := w.openAlice().press("7", "T").see("Title").press("esc").lacks("Title")
	d.press("T", "Rev", "esc").see("again to discard").press("iew").see("Review").lacks("again to discard")
	d.press("esc").see("Review").press("esc").lacks("Review")
}
