package doctorcmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestClockThatWasAheadIsOnlyANotice(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.InStore("bob", func(tx *store.Tx) error {
		return tx.AddMessage(store.Message{MessageID: "1", Peer: "p", Body: []byte("{}"), ReceivedAt: p.IO("").Now() + 20*86400})
	})
	const severity = `.. | objects | select(.code == "clock_set_back") | .severity + ": " + .advice`
	if r := p.Try("--as", "bob", "doctor", "--jq", severity); !strings.HasPrefix(r.Out, "notice: nothing; this notice ends by itself at ") {
		t.Errorf("with the relay's confirmation: %+v", r)
	}
}
