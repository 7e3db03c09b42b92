package cli

import (
	"os"
	"strings"
	"testing"
)

// An invitation that could not be written once lifted a block without a word.
func TestInvitationThatCannotBeWritten(t *testing.T) {
	oneThing(t)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	must(t, err)
	defer full.Close()
	reader, closed, err := os.Pipe()
	must(t, err)
	defer closed.Close()
	must(t, reader.Close())

	for _, c := range []struct {
		name, before, file string
		out                *os.File
		state, says        string
	}{
		{"full device", "block", "-", full, stateBlocked, "nothing was changed"},
		{"folder that takes no file", "block", "/proc/invitation", full, stateBlocked, "nothing was changed"},
		{"closed pipe, blocked", "block", "-", closed, stateAdmitted, "ace contact block ace:"},
		{"closed pipe, stranger", "forget", "-", closed, stateAdmitted, "ace contact forget ace:"},
		{"closed pipe, admitted", "show", "-", closed, stateAdmitted, "stays admitted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := besideRelay(t)
			bob := s.befriend()
			s.must("contact", c.before, "--yes", bob)
			var said strings.Builder
			o := s.io("")
			o.Out, o.Err = c.out, &said
			if status := Run(t.Context(), []string{"contact", "invite", bob, "-o", c.file}, o); status == exitOK || !strings.Contains(said.String(), c.says) {
				t.Errorf("status %d: %s", status, &said)
			}
			s.says(exitOK, c.state, "contact", "list", "--jq", ".[0].state")
		})
	}
}
