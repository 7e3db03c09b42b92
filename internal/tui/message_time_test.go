package tui

import (
	"strings"
	"testing"
)

func TestLateMessageOpensBeforeItsCorrection(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice := w.join("alice")
	texts := notes(0, 102, "long")
	for i := range texts {
		texts[i].At = alice.Now() - 3600
	}
	alice.add(texts[:80]...)
	d := w.openAlice().see("80 new").press("M").see("Marked 80 messages")

	for i := range texts {
		texts[i].At = alice.Now()
	}
	texts[101].WrittenAt = alice.Now() - 1800
	texts[101].ValidUntil = alice.Now() - 60
	alice.add(texts[80:]...)
	screen := d.see("22 new").press("enter").see("┃ note-101", "Expired", "note-080").screen()
	if strings.Index(screen, "┃ note-101") > strings.Index(screen, "note-080") {
		t.Errorf("the late message follows a later one:\n%s", screen)
	}

	for alice.unread() > 0 {
		before := d.screen()
		if d.press("ctrl+d").screen() == before {
			t.Fatalf("paging stops with %d unread:\n%s", alice.unread(), before)
		}
	}
}
