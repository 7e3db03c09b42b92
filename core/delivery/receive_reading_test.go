package delivery_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// reading takes pages with one reading, and returns what it was told.
type reading struct {
	*delivery.Reading
	of *endpoint
}

func (e *endpoint) reading() reading { return reading{e.node.NewReading(), e} }

func (r reading) take(entries ...delivery.Entry) (page delivery.Page, told []delivery.Result) {
	r.of.t.Helper()
	page, err := r.Receive(r.of.t.Context(), entries, r.of.world.clock, func(r delivery.Result) { told = append(told, r) })
	if err != nil {
		r.of.t.Fatal(err)
	}
	return page, told
}

// cut is a network in which posts to some peers and lookups of them fail.
type cut struct {
	endpointNet
	off   map[string]bool
	posts []string
}

func (n *cut) Post(ctx context.Context, relay string, raw, permit []byte) error {
	p, err := packet.Decode(raw)
	if err != nil {
		return err
	}
	n.posts = append(n.posts, p.To)
	if n.off[p.To] {
		return fault.New(fault.RelayUnavailable, "cut")
	}
	return n.endpointNet.Post(ctx, relay, raw, permit)
}

func (n *cut) Lookup(ctx context.Context, relay, id string) (wire.Value, error) {
	if n.off[id] {
		return wire.Value{}, fault.New(fault.RelayUnavailable, "cut")
	}
	return n.endpointNet.Lookup(ctx, relay, id)
}

// failFirstReceipt makes a peer of alice unreachable. It sends her one message from that peer,
// between two messages from another peer.
func failFirstReceipt(t *testing.T, before func(w *world, bob *endpoint)) (alice, bob *endpoint, net *cut, entries []delivery.Entry) {
	w, alice, bob := friends(t)
	carol := w.newEndpoint(t, "", nil)
	befriend(carol, alice)
	net = &cut{endpointNet: endpointNet{w, alice.id.ACEID()}, off: map[string]bool{bob.id.ACEID(): true}}
	alice.replaceNet(net)
	carol.send(alice, "before")
	if before != nil {
		before(w, bob)
	}
	bob.send(alice, "unreceipted")
	carol.send(alice, "behind")
	return alice, bob, net, w.takeQueue(alice)
}

// delegated is a change that its peers have to look up.
func delegated(_ *world, bob *endpoint) {
	bob.delegate(bob.id.State())
	bob.open()
	bob.publish("open")
}

// A packet whose receipt or authentication waits for another peer's relay ends the
// prefix that may be acknowledged, but does not block later packets
// (06#receive-pipeline, Acknowledgement). Those are skipped on the refetch and
// acknowledged with it.
func TestPacketAwaitingRetryDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before func(*world, *endpoint)
		first  string
		second string
	}{
		"receipt": {nil, "retry message", "duplicate"},
		"pin":     {delegated, "retry", "delivered message"},
	} {
		t.Run(name, func(t *testing.T) {
			alice, bob, net, entries := failFirstReceipt(t, c.before)
			r := alice.reading()
			page, told := r.take(entries...)
			wantOutcomes(t, told, "delivered message", c.first, "delivered message")
			if page.Through != entries[0].StreamID || page.Ended || page.Last != delivery.Retry || page.Unreceipted != (name == "receipt") {
				t.Errorf("page %+v", page)
			}
			if r.At() != entries[2].StreamID {
				t.Errorf("goes on behind %s", r.At())
			}
			net.off, net.posts = nil, nil
			alice.world.now += wire.PinRefreshIntervalSeconds
			r.Restart()
			page, told = r.take(entries[1:]...)
			wantOutcomes(t, told, c.second)
			if r.At() != entries[2].StreamID || page.Through != entries[2].StreamID || !page.Last.Final() || !slices.Equal(net.posts, []string{bob.id.ACEID()}) {
				t.Errorf("page %+v, posts %q", page, net.posts)
			}
			if texts := alice.inbox(); len(texts) != 3 {
				t.Errorf("inbox %q", texts)
			}
			if _, told = r.take(entries[2]); len(told) != 1 {
				t.Error("what is acknowledged is still remembered")
			}
		})
	}
}

// Pages after a packet that awaits a retry are not acknowledged before it. A refetched
// entry is skipped only if it is the same packet.
func TestPagesAfterAPacketAwaitingRetry(t *testing.T) {
	t.Parallel()
	alice, bob, net, entries := failFirstReceipt(t, nil)
	r := alice.reading()
	r.take(entries[:2]...)
	page, told := r.take(entries[2])
	wantOutcomes(t, told, "delivered message")
	if page.Through != "" || page.Last != delivery.Retry || page.Ended || !page.Unreceipted {
		t.Errorf("page %+v", page)
	}
	net.off = nil
	bob.send(alice, "another")
	other := alice.world.takeQueue(alice)[0]
	other.StreamID = entries[2].StreamID
	r.Restart()
	page, told = r.take(entries[1], other)
	wantOutcomes(t, told, "duplicate", "delivered message")
	if page.Through != other.StreamID {
		t.Errorf("page %+v", page)
	}
}

// No receipt is tried for a peer that could not be reached until the inbox is read
// from its start.
func TestUnreachedPeerIsTriedOncePerReading(t *testing.T) {
	t.Parallel()
	alice, bob, net, entries := failFirstReceipt(t, nil)
	r := alice.reading()
	r.take(entries...)
	bob.send(alice, "one more")
	entries = append(entries, alice.world.takeQueue(alice)...)
	net.posts = nil
	_, told := r.take(entries[3])
	wantOutcomes(t, told, "retry message")
	if len(net.posts) != 0 {
		t.Errorf("posts %q", net.posts)
	}
	r.Restart()
	_, told = r.take(entries[1:]...)
	wantOutcomes(t, told, "retry", "retry")
	if len(net.posts) != 1 {
		t.Errorf("posts %q", net.posts)
	}
}

// When two packets await a retry, each ends the prefix, and both are refetched as soon
// as either is due. The reading forgets the acknowledged entries between them and those
// that the relay no longer has.
func TestTwoPacketsAwaitingRetry(t *testing.T) {
	t.Parallel()
	alice, bob, net, entries := failFirstReceipt(t, nil)
	dave := alice.world.newEndpoint(t, "", nil)
	befriend(dave, alice)
	delegated(nil, dave)
	dave.send(alice, "unreceipted too")
	entries = append(entries[1:], alice.world.takeQueue(alice)...)
	net.off[dave.id.ACEID()] = true
	r := alice.reading()
	page, told := r.take(entries...)
	wantOutcomes(t, told, "retry message", "delivered message", "retry")
	if page.Unreceipted || page.Code == "" || page.Through != "" {
		t.Errorf("page %+v", page)
	}
	delete(net.off, bob.id.ACEID())
	r.Restart()
	page, told = r.take(entries...)
	wantOutcomes(t, told, "duplicate", "retry")
	if page.Through != entries[1].StreamID || page.Unreceipted {
		t.Errorf("page %+v", page)
	}
	if _, told = r.take(entries[1]); len(told) != 1 {
		t.Error("what is acknowledged is still remembered")
	}
	r.Restart()
	bob.send(alice, "on the first page")
	r.take(alice.world.takeQueue(alice)...)
	if _, told = r.take(entries[1]); len(told) != 0 {
		t.Error("what comes on a later page is forgotten")
	}
	net.off[bob.id.ACEID()] = true
	bob.send(alice, "unreceipted again")
	r.take(append(alice.world.takeQueue(alice), entries[1])...)
	delete(net.off, bob.id.ACEID())
	r.Restart()
	bob.send(alice, "the rest is lost")
	if _, err := alice.node.Pull(t.Context(), delivery.Pulling{Reading: r.Reading, Clock: alice.world.clock, On: func(delivery.Result) {}}); err != nil {
		t.Fatal(err)
	}
	if _, told = r.take(entries[1]); len(told) != 1 {
		t.Error("what the relay has no more is still remembered")
	}
}

// The window is bounded. Entries beyond the limit wait until the packet that awaits a
// retry is finished.
func TestReadingIsBounded(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	alice, _, net, entries := failFirstReceipt(t, nil)
	r := alice.reading()
	r.take(entries[1])
	most := delivery.TestOnlyMaxAhead
	var page delivery.Page
	told, n := 0, 0
	for !page.Ended && n < most+1000 {
		var rubbish []delivery.Entry
		for range wire.MaxInboxPage {
			n++
			rubbish = append(rubbish, delivery.Entry{StreamID: fmt.Sprint("99-", n), Packet: wire.NewObject()})
		}
		var results []delivery.Result
		page, results = r.take(rubbish...)
		told += len(results)
	}
	if told != most || page.Last != delivery.Retry || page.Through != "" {
		t.Errorf("%d taken, page %+v", told, page)
	}
	net.off = nil
	r.Restart()
	if page, _ = r.take(entries[1]); page.Through != entries[1].StreamID || page.Ended {
		t.Errorf("page %+v", page)
	}
}
