package core_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// silentRelay is the transport to a relay that accepts connections but, while silent is
// set, does not respond until the caller gives up.
type silentRelay struct {
	host  string
	clock *relay // passes while they wait

	mu     sync.Mutex
	silent bool
	asked  []string // hosts to which something was sent, in order
}

func (d *silentRelay) RoundTrip(q *http.Request) (*http.Response, error) {
	d.mu.Lock()
	if q.URL.Path == "/v1/send" {
		d.asked = append(d.asked, q.URL.Host)
	}
	silent := d.silent && q.URL.Host == d.host
	d.mu.Unlock()
	if silent {
		d.clock.ahead.Add(30)
		return nil, errors.New("timeout awaiting response headers")
	}
	return loopbackTransport.RoundTrip(q)
}

func (d *silentRelay) set(silent bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.silent, d.asked = silent, nil
}

// times is how often the relay was asked, and behind whether nothing else was asked
// later.
func (d *silentRelay) times() (n int, behind bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, host := range d.asked {
		if host == d.host {
			n++
		}
	}
	return n, n > 0 && !slices.ContainsFunc(d.asked[slices.Index(d.asked, d.host):], func(host string) bool { return host != d.host })
}

// withSilentRelay creates bob with one contact at his own relay and three at another.
// It also returns the transport to that other relay.
func withSilentRelay(t *testing.T) (bob, quick *agent, behind []*agent, way *silentRelay) {
	t.Helper()
	near, far := newPipeRelay(t), newPipeRelay(t)
	near.stand() // what is slow, and what is due, is for the test to say
	bob, quick = newAgent(t, near, closed()), newAgent(t, near, open())
	befriend(bob, quick)
	for range 3 {
		peer := newAgent(t, far, open())
		peer.publish(false)
		if _, err := bob.ImportAgent(t.Context(), []byte(far.get(t, "/v1/descriptor/"+peer.ACEID()))); err != nil {
			t.Fatal(err)
		}
		befriend(bob, peer)
		behind = append(behind, peer)
	}
	way = &silentRelay{host: strings.TrimPrefix(far.url, "http://"), clock: near}
	bob.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = way, 1 })
	return bob, quick, behind, way
}

// A pass waits for an unresponsive relay only once, however many messages are queued
// for its peers, and only after serving the other peers. Skipped messages are not
// counted as attempted, and are sent in order once the relay responds (agentlink:
// different recipients never wait for each other).
func TestSilentRelayDoesNotBlockOtherPeers(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, way := withSilentRelay(t)
		enqueue := func(to *agent, text string) {
			if _, err := bob.Enqueue(t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody(text)}); err != nil {
				t.Fatal(err)
			}
		}
		retry := func(relayed int) {
			t.Helper()
			if n, err := bob.RetryDue(t.Context()); err != nil || n != relayed {
				t.Errorf("%d relayed, want %d: %v", n, relayed, err)
			}
		}
		for n := range 3 {
			for _, peer := range behind {
				enqueue(peer, fmt.Sprint(n))
			}
		}
		enqueue(quick, "x")
		way.set(true)
		retry(1)
		if n, _ := way.times(); n != 1 {
			t.Errorf("the relay was asked %d times in the first pass", n)
		}
		enqueue(quick, "y")
		way.set(true)
		retry(1)
		if n, last := way.times(); n != 1 || !last {
			t.Errorf("the relay was asked %d times in the next pass, last: %t", n, last)
		}
		way.set(false)
		way.clock.ahead.Add(60)
		retry(9 + 2) // and a second time to quick, which has not looked
		for i, peer := range behind {
			got := ""
			if _, err := peer.Pull(t.Context(), 0, func(e core.Event) { got += profile.TextOf(e.Message.Body) }); err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix("012", got) {
				t.Errorf("peer %d received %q", i, got)
			}
		}
	})
}

// A pass of upkeep waits for such a relay once too, when a new signing key has made
// permits for all peers due (05#delivery-permits, Upkeep).
func TestSilentRelayDoesNotBlockPermitRefreshes(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, _, behind, way := withSilentRelay(t)
		bob.delegate(way.clock)
		way.set(true)
		report := bob.upkeep()
		if len(report.Failures) != 1 || report.Failures[0].Step != core.UpkeepPermit || report.Permits != 1 {
			t.Errorf("%d permits were sent, and the others: %+v", report.Permits, report.Failures)
		}
		way.set(false)
		if report := bob.upkeep(); report.Permits != len(behind) {
			t.Errorf("%d permits were sent once the relay answered", report.Permits)
		}
	})
}
