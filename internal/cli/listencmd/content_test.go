package listencmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// --no-content keeps message text out of the journal.
func TestListenWithoutContent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, format := range []string{"--json", "--json=false"} {
		t.Run(format, func(t *testing.T) {
			p := clitest.NewPair(t)
			p.Must("init", "--yes", "--name", "carol", "--relay", "dev")
			p.Must("--as", "bob", "profile", "install", "commerce")
			p.Must("--as", "bob", "publish")
			p.Must("--as", "carol", "profile", "install", "commerce")
			p.Must("--as", "carol", "publish")
			p.Must("--as", "carol", "connect", p.Bob, "--profile", "commerce", "--note", "secret note")
			p.Must("--as", "alice", "send", p.Bob, "secret text", "--thread", "secret-thread")
			l := p.Launch(nil, append([]string{"ace", "--as", "bob", "listen", format, "--no-content", "--exec-json"}, p.Script("cat >input")...)...)
			l.Prints(`"event":"contact_request"|asks for contact`)
			l.Prints(`"event":"message"|(?s)left out.*left out`)
			l.Prints(`"event":"handled"|handled in`)
			if all := l.Out.String() + l.Log.String(); strings.Contains(all, "secret") {
				t.Errorf("printed: %s", all)
			}
			if got := p.File("input"); !strings.Contains(got, "secret text") || !strings.Contains(got, "secret-thread") {
				t.Errorf("the handler read %s", got)
			}
		})
	}
}
