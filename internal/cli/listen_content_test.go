package cli

import (
	"strings"
	"testing"
)

// The unit wrote every message to the journal, in clear.
func TestListenWithoutContent(t *testing.T) {
	for _, format := range []string{"--json", "--json=false"} {
		t.Run(format, func(t *testing.T) {
			p := newPair(t)
			p.must("init", "--yes", "--name", "carol", "--relay", "dev")
			p.must("--as", "bob", "profile", "install", "commerce")
			p.must("--as", "bob", "publish")
			p.must("--as", "carol", "profile", "install", "commerce")
			p.must("--as", "carol", "publish")
			p.must("--as", "carol", "connect", p.bob, "--profile", "commerce", "--note", "secret note")
			p.must("--as", "alice", "send", p.bob, "secret text", "--thread", "secret-thread")
			l := p.launch(nil, append([]string{"ace", "--as", "bob", "listen", format, "--no-content", "--exec-json"}, p.script("cat >input")...)...)
			l.prints(`"event":"contact_request"|asks for contact`)
			l.prints(`"event":"message"|(?s)left out.*left out`)
			l.prints(`"event":"handled"|handled in`)
			if all := l.out.String() + l.log.String(); strings.Contains(all, "secret") {
				t.Errorf("printed: %s", all)
			}
			if got := p.file("input"); !strings.Contains(got, "secret text") || !strings.Contains(got, "secret-thread") {
				t.Errorf("the handler read %s", got)
			}
		})
	}
}
