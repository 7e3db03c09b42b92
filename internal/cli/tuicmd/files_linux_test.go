package tuicmd

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const ctrlO = "\x0f"

func TestAttachAndSaveAFile(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	content := strings.Repeat("\x00\xff\x1b.", 1<<18)
	source, existing := s.Write("my report.bin", content), s.Write("copy.bin", "old")
	wantSaved := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(existing); err != nil || string(got) != want {
			t.Fatalf("the file has %d bytes, want %d: %v", len(got), len(want), err)
		}
	}
	bob := startInPTY(t, environment(s.Dir), "ace", "--as", "bob", "tui").see("hello").press("r").see("ctrl+o attach")
	bob.press("the figures" + ctrlO).see("Attach a file").press("\x1b[200~'" + source + "' \x1b[201~\r").see("Attached: my report.bin (1 MiB)")
	bob.press(ctrlS).see("↑ 1 file 0%", "0% of 1 MiB")

	alice := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "tui").see("[file] my report.bin", "│ the figures")
	bob.see("✓ delivered").press(ctrlC).exits()
	alice.press("W").see("Save the file").press(ctrlU + "~/copy.bin\r").see("Replace the existing file?")
	wantSaved("old")
	alice.confirm("✓ Saved").press(ctrlC).exits()
	wantSaved(content)
}
