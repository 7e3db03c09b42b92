package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAgentsPairWithALink(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev")
	carol := stdioAgent(p, "carol")
	if r, failed := carol.try("ace_network", object{"action": "pair"}); !failed || !strings.Contains(r.at("error"), "admission") {
		t.Errorf("without the admission scope: %v", r.value)
	}
	link := stdioAgent(p, "alice", "--allow-admission").call("ace_network", object{"action": "pair"}).at("link")
	carol.refused("ace_network", object{"action": "join", "link": link[:len(link)-3]}, "invalid_argument", "cut off")
	joined := carol.call("ace_network", object{"action": "join", "link": "use " + link, "waitSeconds": 55}, "state", "admitted", "statedName", "alice")
	carol.call("ace_send", with(textTo(joined.at("aceId"), "hello"), "waitSeconds", 55), "state", "delivered")
	p.Must("--as", "carol", "contact", "revoke", joined.at("aceId"), "--yes")
	carol.refused("ace_network", object{"action": "join", "link": link}, "not_permitted", "the owner has ended")
}
