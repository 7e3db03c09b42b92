package cli

import (
	"fmt"
	"sync"
	"testing"
)

// Each of several commands drew a thread of its own for the same rfq, and all but one
// were told that it says something else (agentlink: idempotency key).
func TestRequestIDOfAnRFQAtOnce(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	for _, name := range []string{"alice", "bob"} {
		p.must("--as", name, "profile", "install", "commerce")
	}
	for key := range 10 {
		var all sync.WaitGroup
		var got [3]ran
		for i := range got {
			all.Go(func() {
				got[i] = p.try("--as", "alice", "send", p.bob, "--type", "rfq", "--set", "need=x", "--request-id", fmt.Sprint(key), "--jq", ".message_id")
			})
		}
		all.Wait()
		for _, r := range got {
			if r.status != exitOK || r.out != got[0].out {
				t.Fatalf("%+v", got)
			}
		}
	}
}
