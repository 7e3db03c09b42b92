package meshcmd_test

import (
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// The states of a relay. A refusing one has stopped, and a silent one is suspended.
const (
	relayUp       = "up"
	relayRefusing = "refusing"
	relaySilent   = "silent"
)

// routeWorld has a sender and a recipient at a relay in each state. Every sender is a
// contact of every recipient and has a custodian.
type routeWorld struct {
	t                               *testing.T
	senders, recipients, custodians map[string]*device // by the state of their relay
}

// route is one message from a sender to a recipient.
type route struct {
	senderRelay, recipientRelay string
	from, to                    *device
	message                     string
}

func newRouteWorld(t *testing.T, withCustodians bool) *routeWorld {
	w := &routeWorld{t, map[string]*device{}, map[string]*device{}, map[string]*device{}}
	relays := map[string]*network{}
	for _, state := range []string{relayUp, relayRefusing, relaySilent} {
		n := newNetwork(t)
		relays[state], w.senders[state], w.recipients[state] = n, n.device(), n.device("--handle", "recipient")
		if withCustodians {
			w.custodians[state] = n.custodian()
			w.senders[state].befriend(w.custodians[state])
		}
	}
	for state, to := range w.recipients {
		for _, from := range w.senders {
			from.Must("connect", "@recipient@"+relays[state].address)
			to.Must("pull")
		}
	}
	for _, from := range w.senders {
		from.Must("pull")
	}
	relays[relayRefusing].relay.stop()
	relays[relaySilent].relay.suspend(t)
	return w
}

// send writes from every sender to every recipient, and makes the first attempts.
func (w *routeWorld) send() (routes []*route) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for senderRelay, from := range w.senders {
		for recipientRelay, to := range w.recipients {
			r := &route{senderRelay, recipientRelay, from, to, from.Must("send", to.id, "hello", "--no-attempt", "--jq", ".message_id")}
			routes = append(routes, r)
			attempts.Go(r.attempt)
		}
	}
	return routes
}

// attempt gives up on a silent relay once that has had time to count as slow. If a busy
// machine stops the attempt too early, the sender's node makes it.
func (r *route) attempt() {
	timeout := "1m"
	if r.recipientRelay == relaySilent {
		timeout = "3s"
	}
	r.from.Try("outbox", "retry", r.message, "--timeout", timeout)
}

func (r *route) arrives() {
	r.to.T.Logf("sender's relay %s, recipient's relay %s: waiting for the message", r.senderRelay, r.recipientRelay)
	r.to.receivesOnce(r.message)
}

// settles repeats the attempt instead of waiting a minute for the outbox to do so.
func (r *route) settles() {
	r.to.T.Logf("sender's relay %s, recipient's relay %s: waiting for the receipt", r.senderRelay, r.recipientRelay)
	retryAt := time.Now().Add(3 * time.Second)
	r.from.await("the receipt", func() bool {
		if time.Now().After(retryAt) {
			r.attempt()
			retryAt = time.Now().Add(3 * time.Second)
		}
		return r.from.query("outbox show "+r.message, ".state") == "delivered"
	})
	r.to.receivesOnce(r.message)
}

func serveAll(devices map[string]*device, peers ...string) {
	for _, d := range devices {
		d.serve(peers...)
	}
}

func addressesOf(devices map[string]*device) (addresses []string) {
	for _, d := range devices {
		addresses = append(addresses, d.address)
	}
	return addresses
}

// TestRoutes covers the sender's relay and the recipient's relay, each up, refusing or
// silent, with no link, a direct link or a custodian. Wherever a path exists, the message
// arrives once and settles.
func TestRoutes(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	t.Run("no link", func(t *testing.T) {
		t.Parallel()
		w := newRouteWorld(t, false)
		serveAll(w.senders)
		serveAll(w.recipients)
		for _, r := range w.send() {
			switch {
			case r.recipientRelay != relayUp:
				r.from.has("outbox show "+r.message, `.state == "queued"`)
				r.to.has("inbox list", "length == 0")
			case r.senderRelay != relayUp: // the receipt has no path
				r.arrives()
				r.from.until("outbox show "+r.message, `.state == "relayed"`)
			default:
				r.settles()
			}
		}
	})
	t.Run("direct link", func(t *testing.T) {
		t.Parallel()
		w := newRouteWorld(t, false)
		serveAll(w.recipients)
		serveAll(w.senders, addressesOf(w.recipients)...)
		for _, from := range w.senders {
			from.linked(len(w.recipients))
		}
		for _, r := range w.send() {
			r.arrives()
			r.from.seesDelivered(r.message)
			r.from.has("outbox show "+r.message, `.attempts <= 2`) // the node may have made one too
		}
	})
	t.Run("custodian", func(t *testing.T) {
		if !testsize.Full() {
			t.Skip("waits for deposits and slow relays; set ACE_TEST_FULL=1")
		}
		t.Parallel()
		w := newRouteWorld(t, true)
		serveAll(w.custodians)
		link := func() {
			for state, from := range w.senders {
				from.serve(w.custodians[state].address)
				from.linked(1)
			}
		}
		link()
		routes := w.send()
		for state, from := range w.senders {
			w.custodians[state].until("custody status", ".held.entries >= 2") // the third is at the relay that is up
			from.node.kill()
		}
		serveAll(w.recipients, addressesOf(w.custodians)...)
		for _, r := range routes {
			r.arrives()
		}
		link()
		for _, r := range routes {
			r.settles()
		}
	})
}
