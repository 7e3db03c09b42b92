package tuicmd

import (
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFailuresStayUntilOpenedAndExpiredMessageIsRetried(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Must("--as", "alice", "contact", "name", s.Bob, "bob")
	id := s.Must("--as", "alice", "send", s.Bob, "important", "--expire", "1s", "--no-attempt", "--jq", ".message_id")
	s.Eventually("the expiry", func() bool { return s.Must("--as", "alice", "outbox", "show", id, "--jq", ".state") == "expired" })
	s.Must("--as", "alice", "maintain")
	s.InStore("alice", func(tx *store.Tx) error {
		if err := tx.AddNews(store.News{Kind: store.NewsRejected, Peer: s.Bob, MessageID: "1a2b3c4d", Code: "invalid_body"}); err != nil {
			return err
		}
		return tx.MarkLapsed(s.Bob, 1, 2)
	})
	p := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "tui").see("[S 2 more] Message " + id[:8] + " to bob expired")
	p.press("4").see("y retry").press("y").see("Retried").resize(100, 30).see("[S 2 more]") // keys do not remove it
	p.press("S").see(id[:8]+" to bob expired", "A message to bob was rejected", "contact with bob has lapsed").press(ctrlC).exits()
	if got := s.Must("--as", "bob", "wait", "message", "--jq", ".untrusted.body.message"); got != "important" {
		t.Errorf("bob received %q", got)
	}
}
