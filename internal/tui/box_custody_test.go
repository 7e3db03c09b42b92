package tui

import (
	"os"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestCustodyMailboxListsAndErases(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	carol := w.join("carol")
	clitest.Deposit(t, alice.Session, bob.Session, carol.ACEID())
	record := clitest.Deposit(t, alice.Session, carol.Session, bob.ACEID())
	w.configure("[custody]\nenabled = true\n")

	d := w.openAlice()
	d.until("the mailbox is added", func() bool { return len(d.boxes) > len(allBoxes()) })
	d.press("[").see("2 packets", "0 neighbours") // the TUI runs the node
	d.press("G").see("for bob", record)
	d.press("k", "x").see("Erase every packet from bob?").press("y").see("Erased.", "for bob")
	d.press("g").see("1 packet,").press("x").paste("erase").press("enter").see("0 packets")
	if _, err := os.Stat(alice.Identity().Mesh().CustodyPath()); !os.IsNotExist(err) {
		t.Fatalf("the store was not removed: %v", err)
	}
}
