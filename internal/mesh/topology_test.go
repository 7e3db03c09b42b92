package mesh

import (
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/testing/faultdisk"
)

func (w *world) five() (a, b, c, d, e *device) {
	return w.start(), w.start(), w.start(), w.start(), w.start()
}

func TestLineDeliversWithoutCustody(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		w.line(a, b, c, d, e)
		m := a.send(e)
		pass(abandonTime)
		want(t, "arrivals", m.arrivals(), 1)
		want(t, "pending", m.pending(), false)
		last := w.copies(m, d, e)[0].frame
		want(t, "ttl and hops", [2]int64{last.ttl, last.hops}, [2]int64{5, 3})
		for _, device := range w.devices {
			want(t, "accepted", device.counters().Accepted, 0)
			want(t, "files", len(device.files()), 0)
		}
	})
}

func TestCustodianDeliversWhileDepositorIsOff(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		w.line(a, b)
		w.line(c, d, e)
		m := a.send(e)
		pass(abandonTime)
		want(t, "custody receipts", a.node.Status().Own.ReceiptsReceived, 1)
		a.stop()
		b.restart()
		want(t, "restored", b.node.Restored(), custody.Restored{Kept: 1})
		w.connect(b, c)
		pass(abandonTime)
		want(t, "arrivals", m.arrivals(), 1)
		want(t, "still stored", b.stored(), 1)
		want(t, "pending", m.pending(), true)

		b.restart()
		w.connect(b, c)
		pass(2 * sweepInterval)
		want(t, "copies from the custodian", len(w.copies(m, b, c)), 1)

		w.connect(a.start(), b)
		m.attempt()
		pass(time.Second)
		want(t, "pending after the next attempt", m.pending(), false)
	})
}

func TestHoldEndsWhileCustodianIsOff(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		b.configure(func(c *custody.Config) { c.HoldMS = 3000 })
		w.line(a, b)
		w.line(c, d, e)
		m := a.send(e)
		pass(abandonTime)
		want(t, "stored", b.stored(), 1)
		b.stop()
		pass(4 * time.Second)
		want(t, "restored", b.start().node.Restored(), custody.Restored{Expired: 1})
		want(t, "rows", must(custody.Measure(b.options.Custody.Path)).Entries, 0)
		w.connect(b, c)
		pass(2 * sweepInterval)
		want(t, "arrivals", m.arrivals(), 0)
		w.connect(a, b) // the hold has ended, so the sender offers the message again
		pass(time.Second)
		want(t, "pending", m.pending(), false)
	})
}

func TestForwarderStripsRequest(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, _, e := w.five()
		b.configure(func(c *custody.Config) { c.Enabled = false })
		w.line(a, b, c)
		m := a.send(e)
		pass(abandonTime)
		want(t, "request on the first hop", w.copies(m, a, b)[0].request, custody.Request{Present: true, Token: "data"})
		want(t, "request on the second hop", w.copies(m, b, c)[0].request, custody.Request{})
		want(t, "no_request", c.counters().Refused[custody.NoRequest], 1)
		want(t, "stored", c.stored(), 0)
		want(t, "judged by the forwarder", b.node.Status().Governor.Abandoned, 0)
	})
}

func TestDepositStartsWithPublishedPrekey(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		w.line(a, b)
		w.line(c, d, e)
		first := classA
		first.PublishedPrekey = false
		m := a.sendAs(e, first)
		pass(time.Minute)
		want(t, "no_request", b.counters().Refused[custody.NoRequest], 1)
		m.facts = classA
		m.attempt()
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)
		w.connect(b, c)
		want(t, "arrivals", m.arrivals(), 1)
		want(t, "pending", m.pending(), false)
	})
}

func TestOtherClassesTravelWithoutRequest(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		w.line(a, b)
		w.line(c, d, e)
		commerce, large := classA, classA
		commerce.Type, large.BodyBytes = "ace:commerce:offer:1", 40<<10
		messages := []*message{a.sendAs(e, commerce), a.sendAs(e, large), e.send(a)}
		a.node.SendReceipt(a.seal(e.id, messages[2].id, 100))
		pass(abandonTime)
		want(t, "requests", a.node.Status().Own.WithRequest, 0)
		want(t, "no_request", b.counters().Refused[custody.NoRequest], 3)
		w.connect(b, c)
		for _, m := range messages {
			m.attempt()
			pass(time.Second)
			want(t, "pending", m.pending(), false)
		}
	})
}

func TestDepositorHubLeavesOneCopyPerLeaf(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		d.configure(func(c *custody.Config) { c.HoldMS = 120_000 })
		for _, leaf := range []*device{b, c, d} {
			w.connect(a, leaf)
		}
		m := a.send(e)
		pass(abandonTime)
		want(t, "custody receipts", a.node.Status().Own.ReceiptsReceived, 3)
		want(t, "pending", m.pending(), true)
		w.connect(e, c)
		want(t, "delivered", c.counters().Delivered, 1)
		want(t, "released", c.stored(), 0)
		want(t, "pending", m.pending(), false)
		w.connect(e, b)
		want(t, "echo", e.node.Status().Frames.Dropped["echo"], 1)
		pass(2 * time.Minute)
		want(t, "expired", d.counters().Expired, 1)
	})
}

func TestHubKeepsOnlyUnforwardedPackets(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, d, e := w.five()
		w.line(a, b, c)
		w.line(b, d)
		m := a.send(e)
		pass(time.Minute)
		want(t, "transmissions", b.node.Status().Governor.Transmissions, 2)
		want(t, "accepted", b.counters().Accepted, 0)
		c.stop()
		d.stop()
		pass(0)
		m.attempt()
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)
		w.connect(e, b)
		want(t, "arrivals", m.arrivals(), 1)
	})
}

func TestUnresponsiveLeafIsDropped(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, _, e := w.five()
		w.connect(a, b)
		w.connect(b, c).frozen.Store(true)
		m := a.send(e)
		pass(idleTimeout)
		want(t, "forwarded into the socket buffer", b.node.Status().Governor.Forwarded, 1)
		want(t, "accepted", b.counters().Accepted, 0)
		want(t, "timeouts", b.node.Status().LinkClosed["timeout"], 1)
		want(t, "links kept up by keepalives", b.node.Status().Links.Up, 1)
		m.attempt()
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)
		w.line(b, c, e)
		pass(2 * sweepInterval)
		want(t, "arrivals", m.arrivals(), 1)
	})
}

func TestFloodEvictsOnlyItsOwn(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, _, e := w.five()
		w.connect(a, b)
		var flood []*message
		for range 200 {
			f := a.frameTo(e) // injected, because a node keeps to the quota
			flood = append(flood, &message{id: f.id, from: a, to: e})
			a.inject(b, f.encodeDeposit())
			if pass(time.Second / 4); b.stored() > 64 {
				t.Fatalf("%d records of one depositor", b.stored())
			}
		}
		pass(abandonTime)
		want(t, "evicted", b.counters().Evicted, 136)
		a.stop()
		w.connect(c, b)
		pass(30 * time.Second) // B re-originates its records to C
		single := c.send(e)
		pass(abandonTime)
		c.stop()
		want(t, "stored", b.stored(), 65)

		w.connect(e, b)
		pass(30 * time.Second)
		want(t, "arrivals of the single message", single.arrivals(), 1)
		for i, m := range flood {
			if arrived := m.arrivals() == 1; arrived != (i >= 136) {
				t.Errorf("message %d arrived %d times", i, m.arrivals())
			}
		}
		want(t, "stored", b.stored(), 0)
	})
}

func TestStrangerTier(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b, d, e := w.start(), w.start(), w.newDevice()
		b.setStanding(d, Pending)
		w.connect(d, b)
		m := d.send(e)
		pass(abandonTime)
		want(t, "stranger_refused", b.counters().Refused[custody.StrangerRefused], 1)
		want(t, "frames to the refused depositor", b.node.Peers().Peers[0].FramesOut, 0)
		b.configure(func(c *custody.Config) { c.StrangerMaxEntries, c.StrangerMaxBytes = 1, custody.MaxFrameBytes })
		m.attempt()
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)
		want(t, "custody receipts", d.node.Status().Own.ReceiptsReceived, 1)

		d.send(e)
		pass(time.Second)
		b.setStanding(d, Blocked)
		pass(abandonTime)
		want(t, "stranger_refused after a block", b.counters().Refused[custody.StrangerRefused], 2)
	})
}

func TestBatteryGate(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, e := w.start(), w.newDevice(), w.start()
		path := filepath.Join(t.TempDir(), "battery")
		setLevel := func(text string) { writeFile(t, path, text); pass(batteryCacheAge) }
		b.options.Config.Battery = batteryFile + path
		w.connect(a, b.start())

		setLevel("30 charging\n")
		m := a.send(e)
		pass(abandonTime)
		want(t, "battery", b.counters().Refused[custody.Battery], 1)
		setLevel("31\n")
		m.attempt()
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)

		setLevel("30\n")
		a.send(e)
		w.connect(e, b)
		pass(2 * sweepInterval)
		want(t, "relay_off", b.node.Status().Governor.RelayOff, 1)
		want(t, "arrivals", m.arrivals(), 0)
		want(t, "stored", b.stored(), 1)
		setLevel("16 charging\n")
		pass(sweepInterval)
		want(t, "arrivals", m.arrivals(), 1)
	})
}

func TestFullDiskStoresNothingAndSendsNoReceipt(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, e := w.start(), w.newDevice(), w.newDevice()
		var full atomic.Bool
		defer faultdisk.Watch(filepath.Dir(b.options.Custody.Path), func(op faultdisk.Op) int32 {
			if full.Load() && op.Kind == faultdisk.Write {
				return faultdisk.Full
			}
			return faultdisk.OK
		})()
		defer b.stop()
		w.connect(a, b.start())
		// The first round fails to create the file, the second to append to it.
		for round := range int64(2) {
			full.Store(true)
			m := a.send(e)
			pass(abandonTime)
			want(t, "store errors", b.counters().StoreErrors, round+1)
			want(t, "error events", int64(len(b.eventsOf(EventStoreError))), round+1)
			want(t, "stored", int64(b.stored()), round)
			want(t, "frames to the depositor", b.node.Peers().Peers[0].FramesOut, round)
			full.Store(false)
			m.attempt()
			pass(abandonTime)
			want(t, "custody receipts", a.node.Status().Own.ReceiptsReceived, round+1)
		}
		b.restart()
		want(t, "restored", b.node.Restored(), custody.Restored{Kept: 2})
	})
}

func TestCustodyReceiptUsesOnlyTheArrivalLink(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, e := w.start(), w.start(), w.newDevice()
		first := w.connect(a, b)
		a.send(e)
		pass(time.Second)
		first.cut()
		w.connect(a, b)
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)
		want(t, "link_gone", b.counters().ReceiptsDropped[custody.LinkGone], 1)
		want(t, "custody receipts", a.node.Status().Own.ReceiptsReceived, 0)
	})
}

func TestFailedWriteCountsAsNotSent(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, c, _, e := w.five()
		w.line(a, b, c)
		b.linkTo(c).conn.(*tap).failing.Store(true)
		m := a.send(e)
		pass(abandonTime)
		want(t, "accepted", b.counters().Accepted, 1)

		b.node.mu.Lock()
		b.node.budget.fullAt = time.Now().Add(sendBurst * sendInterval) // delays the redelivery
		b.node.mu.Unlock()
		w.connect(b, c)
		b.linkTo(c).conn.(*tap).failing.Store(true)
		pass(time.Second)
		want(t, "links", b.node.Status().Links.Up, 1)
		want(t, "tried", b.node.Custody().Records()[0].Tried, 0)
		w.connect(b, c)
		pass(time.Second)
		want(t, "copies", len(w.copies(m, b, c)), 1)
	})
}

func TestOfferReachesLaterNeighbours(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, e := w.start(), w.start()
		m, cancelled, withdrawn := a.send(e), a.send(e), a.send(e)
		a.locked(func() { delete(a.pending, cancelled.id) })
		a.node.Withdraw(withdrawn.id)
		for range maxOfferTargets + 1 {
			w.connect(a, w.start())
		}
		pass(time.Second)
		want(t, "frames", len(w.frames(func(written) bool { return true })), maxOfferTargets)
		w.connect(a, e)
		want(t, "request toward the recipient", w.copies(m, a, e)[0].request.Present, false)
		want(t, "pending", m.pending(), false)
		pass(recheckInterval)
		a.node.mu.Lock()
		defer a.node.mu.Unlock()
		want(t, "cached offers", len(a.node.offers), 0)
	})
}

func TestWantsOfferOnlyWithRoom(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, e := w.start(), w.newDevice()
		m := a.send(e)
		want(t, "a cached message", a.node.WantsOffer(m.id), false)
		want(t, "another message", a.node.WantsOffer("other"), true)
		a.node.mu.Lock()
		cached := a.node.offers[0]
		cached.size = maxOfferBytes - maxFrameBytes + 1
		a.node.mu.Unlock()
		want(t, "without room for the largest frame", a.node.WantsOffer("other"), false)
		a.node.mu.Lock()
		cached.size, a.node.offers = 1, slices.Repeat([]*offer{cached}, maxOffers)
		a.node.mu.Unlock()
		want(t, "with the most offers", a.node.WantsOffer("other"), false)
	})
}

func TestBlockedDepositorsRecordsAreErased(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b, e := w.start(), w.start()
		var messages []*message
		for range 3 {
			d := w.start()
			link := w.connect(d, b)
			messages = append(messages, d.send(e))
			pass(abandonTime)
			link.cut()
		}
		want(t, "stored", b.stored(), 3)
		b.setStanding(messages[0].from, Blocked)
		b.node.Recheck()
		pass(0)
		want(t, "stored after a block", b.stored(), 2)
		b.stop()
		b.setStanding(messages[1].from, Blocked)
		want(t, "stored after a start", b.start().stored(), 1)

		w.connect(b, e)
		pass(time.Second)
		for i, arrivals := range []int{0, 0, 1} {
			want(t, "arrivals", messages[i].arrivals(), arrivals)
		}
	})
}

func TestCloseWritesQueuedReceipts(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b := w.start(), w.start()
		w.connect(a, b)
		m := &message{id: a.frameTo(b).id, from: a, to: b}
		a.node.SendReceipt(a.seal(b.id, m.id, 100))
		a.stop()
		pass(0)
		want(t, "arrivals", m.arrivals(), 1)
	})
}
