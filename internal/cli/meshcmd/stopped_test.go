package meshcmd_test

import "testing"

func TestSendQueuesWhileTheOnlyNodeIsStopped(t *testing.T) {
	t.Parallel()
	alice, bob := newMeshDevice(t), newMeshDevice(t, "--contact", "open", "--accept", "text")
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)
	alice.Must("connect", bob.id, "--wait")
	alice.node.stop()
	if state := alice.Must("send", bob.id, "for later", "--jq", ".state"); state != "queued" {
		t.Fatalf("the message is %s", state)
	}
	alice.serve(bob.address)
	alice.until("outbox list", `all(.state == "delivered")`)
}
