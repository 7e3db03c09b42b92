package relaysvc_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc"
)

// startTraced also returns a function that returns the events since its last call.
func startTraced(t *testing.T, limits relaysvc.Limits) (*relay, func() []relaysvc.Event) {
	events := make(chan relaysvc.Event, 1000)
	r := start(t, func(c *relaysvc.Config) {
		c.Limits = limits
		c.Trace = func(e relaysvc.Event) { events <- e }
	})
	return r, func() (all []relaysvc.Event) {
		for len(events) > 0 {
			all = append(all, <-events)
		}
		return all
	}
}

func TestTraceFollowsEachPacket(t *testing.T) {
	t.Parallel()
	r, take := startTraced(t, relaysvc.Limits{})
	a := r.published()
	if got := take(); len(got) != 1 || got[0].Kind != relaysvc.EventRegistered || got[0].From != a.aceID() {
		t.Fatalf("a registration: %+v", got)
	}

	from := strangerID()
	expect := func(kind string, entries ...relayapi.SendEntry) {
		t.Helper()
		got := take()
		if len(got) != len(entries) {
			t.Fatalf("got %d events, want %d of the kind %s", len(got), len(entries), kind)
		}
		for i, entry := range entries {
			p, err := packet.Decode(entry.Packet)
			must(t, err)
			want := relaysvc.Event{Kind: kind, From: from, To: a.aceID(), MessageID: p.MessageID, Size: len(entry.Packet)}
			if got[i] != want {
				t.Errorf("got %+v, want %+v", got[i], want)
			}
		}
	}

	// The second acknowledgement covers more than one page.
	permit := a.permit(from)
	var entries []relayapi.SendEntry
	for range 11 {
		var batch []relayapi.SendEntry
		for range 10 {
			batch = append(batch, relayapi.SendEntry{Packet: a.packet(from), Permit: permit})
		}
		r.batch(batch...)
		entries = append(entries, batch...)
	}
	expect(relaysvc.EventPacket, entries...)

	r.expect("ok", a.ack(a.messages()[1].StreamID))
	expect(relaysvc.EventAcknowledged, entries[:2]...)
	r.expect("ok", a.ack("99999999999-1"))
	expect(relaysvc.EventAcknowledged, entries[2:]...)
}

func TestTraceNamesTheFailedCheck(t *testing.T) {
	t.Parallel()
	r, take := startTraced(t, relaysvc.Limits{QueueEntries: 2, SenderEntries: 1})
	from, other, blocked := strangerID(), strangerID(), strangerID()
	refuses := func(to *agent, from string, permit []byte, check string) {
		t.Helper()
		entry := relayapi.SendEntry{Packet: to.packet(from), Permit: permit}
		take()
		answer := r.send(entry.Packet, entry.Permit)
		if strings.Contains(string(answer.body), check) {
			t.Errorf("the answer reveals the check: %s", answer.body)
		}

		code := r.batch(entry)
		got := take()
		if len(got) != 2 || got[0] != got[1] {
			t.Fatalf("a send and a batch: %+v", got)
		}
		e := got[0]
		describesPacket := e.From == from && e.To == to.aceID() && e.MessageID != ""
		if e.Kind != relaysvc.EventRefused || string(e.Code) != code || !describesPacket || !strings.Contains(e.Detail, check) {
			t.Errorf("want %q: %+v", check, e)
		}
	}

	refuses(r.newAgent(), from, nil, "not registered")
	closed := r.registered()
	refuses(closed, from, nil, "no valid descriptor")
	r.expect("ok", closed.post("/v1/descriptor", closed.descriptor(-1).Raw()))
	refuses(closed, from, nil, "open to strangers")

	a := r.published()
	refuses(a, from, a.permit(other), "the permit is invalid")
	r.expect("ok", a.block(blocked, true, 1))
	refuses(a, blocked, a.permit(blocked), "has blocked")

	r.batch(a.entry(from))
	refuses(a, from, a.permit(from), "limits.sender_entries")
	r.batch(a.entry(other))
	refuses(a, other, a.permit(other), "limits.queue_entries")

	for range wire.StrangerNetworkAllowance {
		r.expect("ok", r.send(a.packet(strangerID()), nil))
	}
	refuses(a, from, nil, "STRANGER_NETWORK_ALLOWANCE")
}

func (r *relay) claimNumberedHandle(n int) answer {
	a := r.registered()
	return a.post("/v1/card", a.card(descriptor.CardRecord{Handle: fmt.Sprint("agent", n)}, -1).Raw())
}

func TestClientAndTraceNameTheLimit(t *testing.T) {
	t.Parallel()
	r, take := startTraced(t, relaysvc.Limits{})
	names := func(got answer, toClient, inTrace string) {
		t.Helper()
		if err := relayclient.ResponseError(got.status, got.body, ""); !strings.Contains(err.Error(), toClient) {
			t.Errorf("want %q: %v", toClient, err)
		}
		events := take()
		if last := events[len(events)-1]; !strings.Contains(last.Detail, inTrace) {
			t.Errorf("want %q: %+v", inTrace, last)
		}
	}

	for n := range wire.HandleClaimsPerNetworkPerDay {
		r.expect("ok", r.claimNumberedHandle(n))
	}
	names(r.claimNumberedHandle(99), "8 new handles", "HANDLE_CLAIMS")

	must(t, r.server.Reload(relaysvc.Limits{NetworkStored: 1}))
	names(r.newAgent().register(epoch), "byte budget", "limits.network_stored")

	must(t, r.server.Reload(relaysvc.Limits{Publications: 2}))
	names(r.newAgent().register(epoch), "2 requests per minute", "limits.publications")
}

func TestNoNetworkLimits(t *testing.T) {
	t.Parallel()
	r := start(t, func(c *relaysvc.Config) {
		c.NoNetworkLimits = true
		c.Limits = relaysvc.Limits{NetworkStored: 1, NetworkQueued: 1, Publications: 1, StrangersFrom: 1}
	})
	for n := range wire.HandleClaimsPerNetworkPerDay + 1 {
		r.expect("ok", r.claimNumberedHandle(n))
	}

	a := r.published()
	for range wire.StrangerAllowance {
		r.expect("ok", r.send(a.packet(strangerID()), nil))
	}
	r.expect("recipient_inbox_full", r.send(a.packet(strangerID()), nil))
}

func TestProductionRelayHasLimitsAndNoTrace(t *testing.T) {
	for _, c := range []relaysvc.Config{{NoNetworkLimits: true}, {Trace: func(relaysvc.Event) {}}} {
		c.PublicURL = "https://relay.example"
		c.DBPath = "relay.db"
		if err := c.Check(); !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("got %v", err)
		}
	}
}
