package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Each send needs the whole budget for its work, and no receipt arrives.
func TestWaitingCallsDoNotDelayOthers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := startChannel(clitest.NewPair(t), "alice", "--channel")
	for id, wait := range []int{55, 55, 0} {
		c.write(object{"id": 10 + id, "method": "tools/call", "params": object{"name": "ace_send", "arguments": object{
			"to": "bob", "type": "text", "body": object{"message": "hello"}, "waitSeconds": wait, "wait_for_previous": strings.Repeat(",", 400_000),
		}}})
	}
	c.next("id", "12")
	for _, id := range []struct {
		number int
		text   string
	}{{10, "10"}, {11, "11"}} {
		c.write(object{"method": "notifications/cancelled", "params": object{"requestId": id.number}})
		c.next("id", id.text)
	}
}
