package tui

import "testing"

func TestComposeToAnAgent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	check(alice.Agents().Add(w.ctx, "front"))
	check(bob.Agents().Add(w.ctx, "back"))
	d := w.openAlice().press(":", "compose "+bob.ACEID()+"+back", "enter").see("+back").press("first", "ctrl+s").see("→ relayed")
	wantReceived(t, bob, "first")
	if list := must(bob.Agents().List(w.ctx)); len(list[0].Unhandled) != 1 {
		t.Errorf("bob's agents: %+v", list)
	}
	d.press(":", "compose +front", "enter", "second", "ctrl+s").see("waits for +front")
}
