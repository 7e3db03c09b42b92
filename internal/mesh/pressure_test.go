package mesh

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

func (d *device) arrivals() (n int) {
	d.locked(func() { n = len(d.received) })
	return n
}

func TestNothingFromCustodyIsDroppedWhileTheRecipientHasNoRoom(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		const count = maxInboxPackets + 40
		a, b, c := w.start(), w.newDevice(), w.start()
		b.options.Custody.Config.MaxEntriesPerDepositor, b.options.Custody.Config.MaxBytesPerDepositor = count, 16<<20
		w.connect(a, b.start())
		for range count {
			a.inject(b, a.frameTo(c).encodeDeposit()) // a node would keep to the default quota
			pass(time.Second / 4)
		}
		pass(time.Minute)
		want(t, "in custody", b.stored(), count)
		a.isolate()

		c.full.Store(true)
		w.connect(b, c)
		pass(10 * time.Minute)
		want(t, "links", c.node.Status().Links.Up, 1)
		want(t, "delivered without room", c.arrivals(), 0)
		c.full.Store(false)
		pass(time.Minute)
		want(t, "delivered", c.arrivals(), count)
		want(t, "reasons for drops", len(c.node.Status().Frames.Dropped), 0)
		want(t, "left in custody", b.stored(), 0)
	})
}

// The pipe has no buffer, so the writer blocks as soon as the neighbour stops reading.
func TestBlockedWriterKeepsItsLinkAndItsPackets(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		const count = maxInboxPackets + 20
		a, b := w.start(), w.start()
		rawA, rawB := net.Pipe()
		la, lb, errA, errB := shake(a.node, b.node, rawA, rawB)
		if errA != nil || errB != nil || a.node.register(t.Context(), la) != nil || b.node.register(t.Context(), lb) != nil {
			t.Fatal(errA, errB)
		}
		send := func() bool { return a.node.Send(a.seal(b.id, suite.NewMessageID(), 100)) }
		b.full.Store(true)
		for range count {
			want(t, "taken", send(), true)
		}
		pass(5 * idleTimeout)
		want(t, "taken by a stalled link", send(), false)
		want(t, "a stalled link is a route", a.node.Neighbour(b.id) != nil, false)
		b.full.Store(false)
		pass(noRoomDelay)
		want(t, "delivered", b.arrivals(), count)
		want(t, "taken again", send(), true)
	})
}

func TestDirectPacketsAreNotRateLimited(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b := w.start(), w.start()
		w.connect(a, b)
		for range 100 {
			want(t, "taken", a.node.Send(a.seal(b.id, suite.NewMessageID(), 100)), true)
		}
		pass(0)
		want(t, "delivered at once", b.arrivals(), 100)
		want(t, "taken without a link", a.node.Send(a.seal(w.newDevice().id, suite.NewMessageID(), 100)), false)
	})
}

func TestStrangersLinkIsSlowedDown(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		carrier, b, sender := w.start(), w.start(), w.newDevice()
		b.setStanding(carrier, Stranger)
		w.connect(carrier, b)
		for range 40 {
			carrier.inject(b, sender.frameTo(b).encode())
		}
		want(t, "delivered at once", b.arrivals(), limitLocal.rate().burst)
		pass(2 * time.Second)
		want(t, "delivered", b.arrivals(), 40)
	})
}

func TestPacketOfAKeyThatTheLinkHasNotShownIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		keys := newDelegator()
		a, b := w.deviceOf(keys.after(keys.start)).start(), w.start()
		w.connect(a, b)
		a.locked(func() { a.identity, a.agent = keys.after(a.identity.State()), nil })
		pass(time.Minute / 2)
		want(t, "taken", a.node.Send(a.seal(b.id, suite.NewMessageID(), 100)), false)
		pass(0)
		want(t, "renewed", a.node.Status().LinkClosed["renewed"], 1)
	})
}

func TestContactDisplacesAStranger(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b, older, newer, late := w.newDevice(), w.start(), w.start(), w.start()
		b.options.Config.MaxLinks = 2
		b.start()
		for _, stranger := range []*device{older, newer, late} {
			b.setStanding(stranger, Stranger)
		}
		refusalOf := func(d *device) error {
			p := newPipe()
			defer p.cut()
			_, _, _, err := shake(d.node, b.node, p.a, p.b)
			return err
		}
		w.connect(older, b)
		pass(time.Second)
		w.connect(newer, b)
		want(t, "another stranger", refusalOf(late), error(errLinkLimit))
		w.connect(w.start(), b)
		want(t, "the older stranger stays", b.linkTo(older) != nil && b.linkTo(newer) == nil, true)
		w.connect(w.start(), b)
		want(t, "links", b.node.Status().Links, LinkCounts{Up: 2, Admitted: 2})
		want(t, "displaced", b.node.Status().LinkClosed["displaced"], 2)
		want(t, "a third contact", refusalOf(w.start()), error(errLinkLimit))
	})
}

func TestIdleConnectionsDoNotKeepAContactOut(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		a, b, n := w.newDevice(), w.newDevice(), network{}
		n.add(a, "a:1", "b:1")
		n.add(b, "b:1")
		b.start()
		for range maxUnprovenLinks {
			defer must(n.dial(t.Context(), "tcp", "b:1")).Close()
		}
		a.start()
		pass(0)
		want(t, "links", b.node.Status().Links.Up, 1)
	})
}

type connFrom struct {
	net.Conn
	addr string
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.addr))
}

func TestFloodDisplacesOnlyItsOwnConnections(t *testing.T) {
	t.Parallel()
	for _, flood := range []string{"192.0.2.9:%d", "[2001:db8::%d]:1"} {
		var s unprovenSet
		s.add(connFrom{addr: "192.0.2.7:1"}, func() { t.Errorf("%s displaced the oldest connection", flood) })
		for i := range 10 * maxUnprovenLinks {
			s.add(connFrom{addr: fmt.Sprintf(flood, i)}, func() {})
		}
		want(t, "connections", len(s.conns), maxUnprovenLinks)
	}
}

// The claimed identity is real and its agent is public, but the prober lacks its key.
func TestUnprovenPeerLearnsNothingAboutAnIdentity(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		b, prober := w.newDevice(), w.newDevice()
		b.options.Config.Accept, b.options.Config.MaxLinks = AcceptAdmitted, 1
		b.start()
		claims := map[string]*device{"linked": w.start(), "admitted": w.newDevice(), "pending": w.newDevice(), "blocked": w.newDevice(), "stranger": w.newDevice()}
		w.connect(claims["linked"], b)
		b.setStanding(claims["pending"], Pending)
		b.setStanding(claims["blocked"], Blocked)
		b.setStanding(claims["stranger"], Stranger)
		b.locked(func() { b.pins[claims["admitted"].id] = claims["admitted"].identity.State() })

		for name, claimed := range claims {
			s := newScript(claimed, b)
			s.hello()
			pass(time.Second)
			forged := s.validProof()
			forged.signature = must(prober.identity.Sign(signingContext, forged.timestamp, s.payload(roleDial, b.id)))
			start := time.Now()
			s.send(forged.encode())
			rest, _ := io.ReadAll(s.conn)
			want(t, name+": bytes after the hello", len(rest), 0)
			want(t, name+": time until the node hangs up", time.Since(start), refusalDelay)

			// A node that dials, as it does after discovery, answers every claim alike.
			p := newPipe()
			go b.node.establish(t.Context(), t.Context(), newLink(p.a, roleDial, "pipe"), "")
			conn, _, _ := secure(p.b, must(newTLSConfig()), roleAccept)
			must(readBody(conn, 1, maxHelloBytes))
			must(0, writeBody(conn, hello{aceID: claimed.id}.encode()))
			if _, err := readBody(conn, 1, wire.MaxPublishedAgentBytes); err != nil {
				t.Errorf("%s: the dialler sent no proof: %v", name, err)
			}
			p.cut()
		}
	})
}
