package calendar_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// meteredWorld is a world whose relay is behind a proxy that counts requests and their bodies.
type meteredWorld struct {
	*world
	requests, bytes atomic.Int64
}

func newMeteredWorld(t *testing.T) *meteredWorld {
	m := &meteredWorld{world: &world{Stage: clitest.NewStage(t)}}
	listen := clitest.FreeAddress(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: listen})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.requests.Add(1)
		m.bytes.Add(max(r.ContentLength, 0))
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	m.relay = front.URL
	m.Relay("--listen", listen, "--public-url", front.URL)
	m.Env["ACE_ALLOW_LOOPBACK"] = "1"
	return m
}

// measure runs a command at a virtual time, logs its cost and returns its number of requests.
func (m *meteredWorld) measure(at int64, p *person, args ...string) int64 {
	m.T.Helper()
	m.Ahead.Store(at)
	m.requests.Store(0)
	m.bytes.Store(0)
	start := time.Now()
	p.must(args...)
	m.T.Logf("hour %d: ace %s: %d requests, %d bytes, %s", at/hour, args[0], m.requests.Load(), m.bytes.Load(), time.Since(start).Round(time.Millisecond))
	return m.requests.Load()
}

// renewedSince returns how many of the person's permits were issued at or after a time.
func (p *person) renewedSince(at int64) int {
	count, err := strconv.Atoi(p.look("permit", "list", "--issued", "--jq", fmt.Sprintf("map(select(.issued_at >= %d)) | length", at)))
	clitest.Must(p.T, err)
	return count
}

// TestUpkeepCostOfCommands logs the figures in docs/concepts.md if ACE_TEST_CONTACTS is 300.
func TestUpkeepCostOfCommands(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const share = 16
	count, _ := strconv.Atoi(os.Getenv("ACE_TEST_CONTACTS"))
	count = max(count, share+4)
	m := newMeteredWorld(t)
	create := func(name string, flags ...string) *person {
		p := &person{world: m.world, name: name}
		p.id = p.must(append([]string{"init", "--yes", "--name", name, "--relay", m.relay, "--jq", ".ace_id"}, flags...)...)
		return p
	}
	hub := create("hub", "--contact", "open", "--accept", "text")
	var peer *person
	for i := range count {
		peer = create(fmt.Sprint("peer", i))
		peer.must("connect", hub.id)
		hub.must("pull")
	}
	start := time.Now().Unix()
	send := func(at int64) (renewed int) {
		m.measure(at, hub, "send", peer.id, "hello")
		return hub.renewedSince(start + at)
	}

	m.measure(0, hub, "send", peer.id, "hello")
	// A send may also renew the permit of its recipient.
	if renewed := send(2*day + hour); renewed < share || renewed > share+1 {
		t.Errorf("a send renewed %d permits that could wait, want %d", renewed, share)
	}
	// Any command can be the last before an absence. Only its timeout leaves renewals undone.
	renewed := send(6 * day)
	t.Logf("%d of %d permits renewed", renewed, count)
	m.measure(6*day, hub, "maintain")
	if all := hub.renewedSince(start + 6*day); renewed == 0 || all != count {
		t.Errorf("%d permits are new after send and %d after maintain, want %d", renewed, all, count)
	}

	first := m.measure(45*day, hub, "maintain")
	again := m.measure(45*day+hour, hub, "maintain")
	if first < int64(count) || again > share {
		t.Errorf("with %d lapsed contacts, maintain made %d requests and then %d", count, first, again)
	}
}
