package messagecmd

import (
	"fmt"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// Each of several commands drew a thread of its own for the same rfq, and all but one
// were told that it says something else (agentlink: idempotency key).
func TestRequestIDOfAnRFQAtOnce(t *testing.T) {
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	for _, name := range []string{"alice", "bob"} {
		p.Must("--as", name, "profile", "install", "commerce")
	}
	for key := range 10 {
		var all sync.WaitGroup
		var got [3]clitest.Result
		for i := range got {
			all.Go(func() {
				got[i] = p.Try("--as", "alice", "send", p.Bob, "--type", "rfq", "--set", "need=x", "--request-id", fmt.Sprint(key), "--jq", ".message_id")
			})
		}
		all.Wait()
		for _, r := range got {
			if r.Status != apperr.ExitOK || r.Out != got[0].Out {
				t.Fatalf("%+v", got)
			}
		}
	}
}
