package clitest

import (
	"slices"
	"strconv"
	"testing"
)

// NewRoom is [NewPair] with a room "team" of alice, who owns it, bob, eve and more members.
// Nobody has a petname for anybody.
func NewRoom(t *testing.T, more ...string) *Pair {
	t.Helper()
	p := &Pair{Stage: NewStage(t)}
	p.Stage.Relay()
	members := append([]string{"bob", "eve"}, more...)
	everybody := append(slices.Clone(members), "alice")
	for _, name := range everybody {
		p.Must("init", "--yes", "--name", name, "--relay", "dev", "--handle", name)
	}
	p.Bob = p.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	link := p.Must("--as", "alice", "room", "create", "team", "--invite", strconv.Itoa(len(members)), "--no-wait", "--jq", ".link")
	for _, name := range members {
		p.Must("--as", name, "join", link, "--no-wait")
		p.Must("--as", "alice", "pull")
	}
	for range 3 {
		for _, name := range everybody {
			p.Must("--as", name, "pull")
		}
	}
	return p
}
