package mcpcmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestDiscoverAndLookupFitTheirSize(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const cards, maxBytes = 3, 2048
	p := clitest.NewPair(t)
	var id string
	for i := range cards {
		name := fmt.Sprint("shop", i)
		p.Must("init", "--yes", "--name", name, "--relay", "dev", "--listed")
		p.Must("--as", name, "card", "set", "--description", strings.Repeat("𝔸", 250))
		p.Must("--as", name, "publish")
		id = p.Must("--as", name, "identity", "show", "--jq", ".ace_id")
	}
	alice := stdioAgent(p, "alice")

	found, args := map[string]bool{}, object{"action": "discover", "maxBytes": maxBytes}
	for range cards {
		if size := alice.size("ace_network", args); size > maxBytes {
			t.Errorf("a page has %d bytes", size)
		}
		page := alice.call("ace_network", args, "cards.#", "1")
		found[page.at("cards.0.aceId")], args["cursor"] = true, page.at("cursor")
	}
	if len(found) != cards {
		t.Errorf("the pages have %d different cards, want %d", len(found), cards)
	}

	lookup := object{"action": "lookup", "peer": id}
	alice.call("ace_network", lookup, "card.aceId", id, "needsMoreBytes", "<nil>")
	alice.call("ace_network", with(lookup, "maxBytes", maxBytes), "card", "<nil>", "needsMoreBytes", "[card]")
	if size := alice.size("ace_network", lookup); size > maxBytes {
		t.Errorf("the lookup has %d bytes", size)
	}
}

func TestIdentityWarnsOfKeyExpiry(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice := stdioAgent(p, "alice")
	alice.call("ace_identity", nil, "warning", "<nil>")
	p.Must("--as", "alice", "identity", "delegate", "--yes", "--not-after", "10d")
	p.Eventually("the running server warns", func() bool {
		return strings.Contains(alice.call("ace_identity", nil).at("warning"), "ace identity delegate")
	})
}
