package calendar_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Messages that could share a request get a young prekey, as a single message does.
func TestMessageToSeveralPeersOpensForSixDays(t *testing.T) {
	testsize.Long(t)
	a, b := contacts(t)
	peers := []*person{b, a.add("cat", false), a.add("dan", false)}
	a.on(0, a)
	a.on(1, peers...) // supersedes the prekeys in the descriptors that ann has
	a.on(5, peers...)
	a.on(6)
	clitest.Must(t, a.db.Update(t.Context(), func(tx *store.Tx) error { return tx.SetUpkeepDone(a.IO("").Now()) })) // upkeep would look them up
	a.must("send", "--to", peers[0].id, "--to", peers[1].id, "--to", peers[2].id, "important")
	a.on(11, peers...)
	for _, p := range peers {
		p.has("important")
	}
}
