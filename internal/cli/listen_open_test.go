package cli

import (
	"testing"
)

// --timeout began only when the source of the passphrase had given one.
func TestListenTimeoutWithoutAPassphrase(t *testing.T) {
	p := &pair{stage: newStage(t)}
	p.must("init", "--yes", "--no-publish", "--relay", "https://relay.example", "--passphrase-file", p.write("pass", "tuba yacht\n"))
	l := p.launch(nil, "ace", "listen", "--json", "--forever", "--timeout", "50ms", "--passphrase-command", "false")
	l.ends(exitDeadline)
	l.prints(`"event":"error".*passphrase`)
}
