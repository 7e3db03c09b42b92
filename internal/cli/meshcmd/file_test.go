package meshcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFileOverALink(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	alice, bob := newMeshDevice(t), newMeshDevice(t, "--contact", "open", "--accept", "text")
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)
	content := strings.Repeat("0123456789", 1<<20) // more than one window
	id := alice.Must("send", bob.id, "--connect", "--file", alice.Write("digits", content), "--wait", "--jq", ".message_id")
	if got := bob.Must("file", "save", id, "-o", "-"); got != content {
		t.Errorf("bob saved %d bytes, want the %d that were sent", len(got), len(content))
	}
}
