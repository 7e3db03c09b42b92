package mcpcmd_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestAgentIsWarnedOfRoundedInteger(t *testing.T) {
	t.Parallel()
	pair := clitest.NewPair(t)
	manifest := strings.Replace(pair.Must("profile", "new", "shop:order:1"), "false", "true", 1)
	pair.Must("--as", "alice", "profile", "install", pair.Write("open.json", manifest))
	alice := stdioAgent(pair, "alice")

	const order = `{"message":"tea","id":1234567890123456789}`
	for _, body := range []any{json.RawMessage(order), order} {
		result := alice.call("ace_send", object{"to": pair.Bob, "type": "shop:order:1", "body": body, "waitSeconds": 0})
		if warning := result.at("numberWarning"); !strings.Contains(warning, "1234567890123456800") {
			t.Errorf("a body of type %T gets the warning %q", body, warning)
		}
	}
	alice.call("ace_send", textTo(pair.Bob, order), "numberWarning", "<nil>")
}
