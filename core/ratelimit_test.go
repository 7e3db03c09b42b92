package core_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Default limits of the official relay, per minute.
const (
	officialSendsPerPair       = 120
	officialRequestsPerAddress = 600
)

// limitedNetwork puts the official relay's rate limits in front of a real relay.
// As there, a limit counts requests in a fixed window that opens with the first
// one, refused requests count, and Retry-After is the rest of the window.
type limitedNetwork struct {
	next http.RoundTripper

	mu      sync.Mutex
	perPair int
	latency time.Duration // of each request
	windows map[string]rateWindow
	refused int
}

type rateWindow struct {
	end   time.Time
	count int
}

// admit counts a request and returns the seconds to wait, or 0 if it is admitted.
func (n *limitedNetwork) admit(address, pair string) (retryAfter int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	count := func(key string, limit int) int {
		w := n.windows[key]
		if !time.Now().Before(w.end) {
			w = rateWindow{end: time.Now().Add(time.Minute)}
		}
		w.count++
		if n.windows[key] = w; w.count <= limit {
			return 0
		}
		n.refused++
		return int((time.Until(w.end) + time.Second - 1) / time.Second)
	}
	if wait := count(address, officialRequestsPerAddress); wait > 0 || pair == "" {
		return wait
	}
	return count(pair, n.perPair)
}

// limitedClient is the transport of the clients at one address.
type limitedClient struct {
	*limitedNetwork
	address string
}

func (c limitedClient) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(c.latency)
	var send struct{ Packet struct{ From, To string } }
	if r.URL.Path == "/v1/send" {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = json.Unmarshal(body, &send)
		}
		if err != nil {
			return nil, err
		}
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	wait := c.admit(c.address, send.Packet.From+send.Packet.To)
	if wait == 0 {
		res, err := c.next.RoundTrip(r)
		if err == nil && res.StatusCode == http.StatusOK && r.URL.Path == "/v1/send" {
			res.Body.Close()
			res.Body = io.NopCloser(strings.NewReader(`{"ok":true}`)) // the official relay announces no batches
		}
		return res, err
	}
	return &http.Response{
		StatusCode: http.StatusTooManyRequests, Request: r,
		Header: http.Header{"Content-Type": {"application/json"}, "Retry-After": {strconv.Itoa(wait)}},
		Body:   io.NopCloser(strings.NewReader(`{"error":"rate_limited"}`)),
	}, nil
}

// limitedPair is two contacts behind a limitedNetwork.
type limitedPair struct {
	*limitedNetwork
	t                *testing.T
	sender, receiver *agent
	ctx              context.Context
	stop             func() // cancels ctx and waits for the goroutines of run
	running          sync.WaitGroup
}

func newLimitedPair(t *testing.T, latency time.Duration, receiverAddress string) *limitedPair {
	r := newPipeRelay(t)
	p := &limitedPair{t: t, sender: newAgent(t, r, closed()), receiver: newAgent(t, r, open())}
	p.limitedNetwork = &limitedNetwork{next: r.transport, perPair: officialSendsPerPair, latency: latency, windows: map[string]rateWindow{}}
	befriend(p.sender, p.receiver)
	for a, address := range map[*agent]string{p.sender: "sender", p.receiver: receiverAddress} {
		a.reopen(func(c *core.Config) { c.Transport = limitedClient{p.limitedNetwork, address} })
	}
	ctx, cancel := context.WithCancel(t.Context())
	p.ctx, p.stop = ctx, func() { cancel(); p.running.Wait() }
	t.Cleanup(p.stop)
	return p
}

func (p *limitedPair) enqueue(n int) {
	for i := range n {
		if _, err := p.sender.Enqueue(p.ctx, core.OutMessage{To: p.receiver.ACEID(), Body: profile.TextBody(fmt.Sprint(i))}); err != nil {
			p.t.Fatal(err)
		}
	}
}

// listen runs an agent as ace listen does.
func (p *limitedPair) listen(a *agent) {
	p.running.Go(func() { a.Keep(p.ctx, core.KeepOptions{NoUpkeep: true}) })
	p.running.Go(func() {
		if err := a.Listen(p.ctx, nil); err != nil {
			p.t.Errorf("listen: %v", err)
		}
	})
}

// pullEvery runs an agent as a timer that calls ace pull does.
func (p *limitedPair) pullEvery(a *agent, interval time.Duration) {
	p.running.Go(func() {
		for p.ctx.Err() == nil {
			if _, err := a.Pull(p.ctx, 0, nil); err != nil && p.ctx.Err() == nil {
				p.t.Errorf("pull: %v", err)
			}
			select {
			case <-p.ctx.Done():
			case <-time.After(interval):
			}
		}
	})
}

// relayAll attempts each message once, as fast as the limits allow, and never retries.
func (p *limitedPair) relayAll(n int) {
	for sent := 0; sent < n; sent++ {
		if sent > 0 && sent%officialSendsPerPair == 0 {
			time.Sleep(time.Minute)
		}
		p.sender.send(p.receiver, fmt.Sprint(sent))
	}
}

// awaitDelivery waits until no message is pending, for at most limit, and checks
// that all n were received once and receipted.
func (p *limitedPair) awaitDelivery(n int, limit time.Duration) {
	began, delivered := time.Now(), 0
	for delivered < n && time.Since(began) < limit {
		time.Sleep(time.Minute)
		delivered = 0
		for _, out := range p.sender.outbox() {
			if out.State == core.StateDelivered {
				delivered++
			}
		}
	}
	p.stop()
	p.t.Logf("%d delivered within %s; %d requests refused", delivered, time.Since(began), p.refused)
	inbox, err := p.receiver.Inbox(p.t.Context(), core.InboxFilter{})
	if err != nil || len(inbox) != n || delivered != n {
		p.t.Errorf("of %d messages, %d were received and %d receipted within %s: %v", n, len(inbox), delivered, limit, err)
	}
	if p.refused == 0 {
		p.t.Error("the limits were never reached")
	}
	for _, a := range []*agent{p.sender, p.receiver} {
		if p.hasQuarantined(a) {
			p.t.Error("packets were quarantined")
		}
	}
}

func (p *limitedPair) hasQuarantined(a *agent) bool {
	rows, err := a.Audit(p.t.Context(), core.AuditFilter{Events: []audit.Event{audit.MessageQuarantined}})
	if err != nil {
		p.t.Fatal(err)
	}
	return len(rows) > 0
}

// windowsFor returns the time in which the pair limit admits n packets.
func windowsFor(n int) time.Duration {
	return time.Duration(n/officialSendsPerPair+1) * time.Minute
}

// A burst of messages is delivered at about the rate that the official relay allows.
func TestBurstThroughOfficialRateLimits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		messages        int
		receiverAddress string
		offline         time.Duration // the sender's retries add duplicates meanwhile
	}{
		"two addresses":    {130, "receiver", 0},
		"one address":      {testsize.Rounds(130, 500, 1000), "sender", 0},
		"receiver offline": {testsize.Pick(130, 250), "receiver", testsize.Pick(90*time.Second, 3*time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && name != "one address" {
				t.Skip("one scenario is enough for the race detector")
			}
			n := c.messages
			bubble.Test(t, func(t *testing.T) {
				p := newLimitedPair(t, 0, c.receiverAddress)
				p.enqueue(n)
				p.listen(p.sender)
				time.Sleep(c.offline)
				p.listen(p.receiver)
				p.awaitDelivery(n, 2*(windowsFor(n)+c.offline))
				if p.refused > n/5 {
					t.Errorf("%d requests were refused", p.refused)
				}
			})
		})
	}
}

// A receiver that was offline receipts its whole backlog, although that takes more
// than MAX_FETCH_ATTEMPTS fetches. The sender does not help with retries.
func TestBacklogThroughOfficialRateLimits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		messages int
		latency  time.Duration
		pull     time.Duration // 0 to listen
	}{
		"listen":                {messages: testsize.Rounds(130, 500, 1000)},
		"listen, distant relay": {messages: 250, latency: 300 * time.Millisecond},
		"pull":                  {messages: testsize.Pick(130, 250), pull: 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && name != "listen" {
				t.Skip("one scenario is enough for the race detector")
			}
			n := c.messages
			bubble.Test(t, func(t *testing.T) {
				p := newLimitedPair(t, c.latency, "receiver")
				p.relayAll(n)
				p.pullEvery(p.sender, time.Minute)
				if c.pull > 0 {
					p.pullEvery(p.receiver, c.pull)
				} else {
					p.listen(p.receiver)
				}
				p.awaitDelivery(n, 2*windowsFor(n))
			})
		})
	}
}

// A relay that refuses all receipts delays the acknowledgement by an hour, not forever.
func TestRateLimitedReceiptIsGivenUpAfterAnHour(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newLimitedPair(t, 0, "receiver")
		p.relayAll(1)
		p.perPair = 0
		p.listen(p.receiver)
		time.Sleep(59 * time.Minute)
		if p.hasQuarantined(p.receiver) {
			t.Error("the receipt was given up within the hour")
		}
		time.Sleep(6 * time.Minute)
		p.stop()
		report, err := p.receiver.Pull(t.Context(), 0, nil)
		if err != nil || report.Fetched != 0 || !p.hasQuarantined(p.receiver) {
			t.Errorf("the entry still waits at the relay: %+v, %v", report, err)
		}
	})
}

// After a rate limit, the other messages to the peer wait for Retry-After without
// an attempt. A new message does not use up their attempts either.
func TestRateLimitPostponesQueuedMessages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newLimitedPair(t, 0, "receiver")
		p.perPair = 1
		p.enqueue(6)
		if accepted, err := p.sender.RetryDue(p.ctx); err != nil || accepted != 1 {
			t.Fatalf("%d accepted: %v", accepted, err)
		}
		reopens := time.Now().Unix() + 60
		time.Sleep(30 * time.Second)
		p.enqueue(1)
		if _, err := p.sender.RetryDue(p.ctx); err != nil {
			t.Fatal(err)
		}
		for i, out := range p.sender.outbox()[3:] {
			if out.Attempts != 0 || out.NextAttemptAt != reopens {
				t.Errorf("message %d: %d attempts, next at %d, want none and %d", i+3, out.Attempts, out.NextAttemptAt, reopens)
			}
		}
		if p.refused != 2 {
			t.Errorf("%d requests were refused, want one in each pass", p.refused)
		}
	})
}
