package cli

import "testing"

// Two messages cross, and the retry of one comes when the thread is free again: it is
// rejected first and then taken in (08#sender-state-and-busy-threads). Its sender keeps
// the first outcome, and can see that there was a second.
func TestRetryOfACrossingMessage(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	alice := p.must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	each := func(args []string, names ...string) {
		for _, name := range names {
			p.must(append([]string{"--as", name}, args...)...)
		}
	}
	pull := []string{"pull"}
	offer := []string{"send", alice, "--type", "offer", "--thread", "t", "--set", "price=1", "--set", "currency=X"}
	each([]string{"profile", "install", "commerce"}, "alice", "bob")
	each([]string{"publish"}, "alice", "bob")
	p.must("--as", "alice", "send", p.bob, "--type", "rfq", "--thread", "t", "--set", "need=x")
	each(pull, "bob", "alice")
	each(offer, "bob")
	each(pull, "alice", "bob")

	accept := p.must("--as", "alice", "send", p.bob, "--type", "accept", "--thread", "t", "--jq", ".message_id")
	each(offer, "bob")
	each(pull, "alice")
	p.must("--as", "alice", "outbox", "retry", accept)
	each(pull, "bob", "alice")
	p.says(exitOK, "rejected", "--as", "alice", "outbox", "show", accept, "--jq", ".state")
	p.says(exitOK, "the two ends of its thread differ", "--as", "alice", "trace", accept)
}
