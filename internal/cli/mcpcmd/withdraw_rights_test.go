package mcpcmd_test

import (
	"net/http"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestTokenWithoutAnAgentWithdrawsOnlyItsOwnPosts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newConversations(t)
	author, other := s.confinedTo(t, "team", "team"), s.confinedTo(t, "team", "team", "--scope", "send")
	withdraw := func(id string) object { return object{"action": "withdraw", "messageId": id} }
	own := author.call(http.StatusOK, "ace_send", textTo("team", "mistake")).at("postId")
	for _, id := range []string{own, s.sent["team"]} {
		other.call(http.StatusForbidden, "ace_outbox", withdraw(id), "error.message", "an agent can withdraw only the posts that it has written")
	}
	stdioAgent(s.Pair, "bob").refused("ace_outbox", withdraw(own), "not_permitted", "only the posts that it has written")
	author.call(http.StatusOK, "ace_outbox", withdraw(own), "state", "withdrawn")
}
