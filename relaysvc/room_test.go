package relaysvc_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestSendReportsRoom(t *testing.T) {
	t.Parallel()
	checkRoom(t, start(t, smallQueue))
}

func TestPostgresSendReportsRoom(t *testing.T) {
	t.Parallel()
	checkRoom(t, startInstances(t, 1, pgtest.Start(t).Schema(t), smallQueue)[0])
}

func smallQueue(c *relaysvc.Config) {
	c.Limits.QueueEntries, c.Limits.SenderEntries, c.Limits.SenderBytes = 4, 3, 1<<20
}

func checkRoom(t *testing.T, r *relay) {
	a, from := r.published(), strangerID()
	first, second := a.entry(from), a.entry(from)
	size := int64(len(first.Packet))
	if got := relayapi.ParseRoom(r.send(first.Packet, first.Permit).body); got == nil || *got != (relayapi.Room{Entries: 2, Bytes: 1<<20 - size}) {
		t.Errorf("after one packet of %d bytes: %+v", size, got)
	}
	other := a.entry(strangerID())
	body := r.do(call{method: "POST", path: relayapi.BatchPath, body: relayapi.BatchBody([]relayapi.SendEntry{second, other})}).body
	results, err := relayapi.ParseBatchResponse(body, 2)
	must(t, err)
	// The other sender has most of its share left, but the queue has room for one entry.
	if results[0].Room == nil || results[0].Room.Entries != 1 || results[1].Room == nil || *results[1].Room != (relayapi.Room{Entries: 1, Bytes: 1<<20 - size}) {
		t.Errorf("after a batch: %s", body)
	}
	if got := r.send(a.packet(strangerID()), nil); got.status != 200 || relayapi.ParseRoom(got.body) != nil {
		t.Errorf("a stranger gets %d %s", got.status, got.body)
	}
}
