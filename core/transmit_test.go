package core_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// transmit returns the error of each message.
func (a *agent) transmit(ctx context.Context, list ...core.Outgoing) []error {
	errs := slices.Repeat([]error{errors.New("not reported")}, len(list))
	a.Transmit(ctx, list, func(i int, o core.Outgoing, err error) {
		errs[i] = err
		if o.MessageID != list[i].MessageID || (err == nil) == (o.State == core.StateQueued) {
			a.t.Errorf("message %d is %s: %v", i, o.State, err)
		}
	})
	return errs
}

// Calls that arrive while a request is in flight share the next one.
func TestConcurrentCallsShareRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice := newAgent(t, r, closed())
		var peers []*agent
		for range 10 {
			peers = append(peers, newAgent(t, r, open()))
			befriend(alice, peers[len(peers)-1])
			alice.mustEnqueue(peers[len(peers)-1], "x")
		}
		proxy := &batchProxy{single: func(q *http.Request) (*http.Response, error) {
			time.Sleep(40 * time.Millisecond)
			return loopbackTransport.RoundTrip(q)
		}}
		alice.reopen(func(c *core.Config) { c.Transport = proxy })
		var calls sync.WaitGroup
		for _, o := range alice.outbox() {
			calls.Go(func() { alice.transmit(t.Context(), o) })
		}
		calls.Wait()
		if singles, batches := proxy.singles.Load(), proxy.batches.Load(); singles != 1 || batches != 1 {
			t.Errorf("%d single posts and %d batches", singles, batches)
		}
		for i, bob := range peers {
			if n := bob.pullTexts(); n != 1 {
				t.Errorf("peer %d has %d messages", i, n)
			}
		}
	})
}

func TestRefusalIsKeptBesideADownRelay(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		if _, err := p.b.Block(t.Context(), p.a.ACEID()); err != nil {
			t.Fatal(err)
		}
		p.network.begin(p.home.url)
		p.a.mustEnqueue(p.b, "x")
		err := p.a.transmit(t.Context(), p.a.outbox()...)[0]
		if fault.CodeOf(err) != fault.RelayUnavailable || !strings.Contains(err.Error(), p.second.url+": relay answered 403") {
			t.Errorf("the attempt: %v", err)
		}
		why, err := p.a.Why(t.Context(), p.b.ACEID(), core.WhyOptions{})
		states := map[string]string{}
		for _, r := range why.Send {
			if r.Code == core.WhyRelayState && r.Stops {
				states[r.Relay] = r.Detail
			}
		}
		if err != nil || states[p.home.url] != core.RelayDown || states[p.second.url] != core.RelayRefused {
			t.Errorf("relays are %v: %v", states, err)
		}
		status, err := p.a.Status(t.Context(), core.StatusOptions{Offline: true})
		if err != nil || !slices.ContainsFunc(status.Findings, func(f core.Finding) bool {
			return f.Code == "messages_refused" && f.Peer == p.b.ACEID() && strings.Contains(f.Message, p.second.url)
		}) {
			t.Errorf("the findings are %+v: %v", status.Findings, err)
		}
	})
}

// Each attempt of a slow backlog has its own time, so its claim is in force while it runs.
func TestClaimsHoldInASlowBacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
		befriend(alice, bob)
		for range 8 {
			alice.mustEnqueue(bob, "x")
		}
		alice.reopen(func(c *core.Config) {
			c.Transport = &batchProxy{single: func(q *http.Request) (*http.Response, error) {
				time.Sleep(25 * time.Second)
				err := alice.Store().View(q.Context(), func(tx *store.Tx) error {
					next, err := tx.OutboxUnattempted(bob.ACEID(), 1)
					if now := c.Clock(); err == nil && next[0].ClaimedUntil <= now {
						t.Errorf("the claim ended %d s ago", now-next[0].ClaimedUntil)
					}
					return err
				})
				if err != nil {
					return nil, err
				}
				return afterForwarding(respondWith(200, `{"ok":true}`))(q)
			}}
		})
		if _, err := alice.Attempt(t.Context(), alice.outbox()[7].MessageID); err != nil || bob.pullTexts() != 8 {
			t.Error(err)
		}
	})
}

// A backlog on a slow line is recorded as it leaves, and crosses the line once.
func TestBacklogOnSlowLine(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const n = 60
		p := newSlowPair(t)
		p.alice.reopen(func(*core.Config) {})
		p.aliceLine.SetRates(slowLine, slowLine)
		for i := range n {
			p.alice.mustEnqueue(p.bob, fmt.Sprint(i))
		}
		ctx, cancel := progress.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		before, _ := p.aliceLine.Carried()
		last := time.Now()
		p.alice.Transmit(ctx, p.alice.outbox(), func(i int, o core.Outgoing, err error) {
			if err != nil || o.Attempts != 1 || time.Since(last) > 10*time.Second {
				t.Errorf("message %d: %d attempts, %s after the one before: %v", i, o.Attempts, time.Since(last), err)
			}
			last = time.Now()
		})
		if up, _ := p.aliceLine.Carried(); up-before > n*16<<10 || p.bob.pullTexts() != n {
			t.Errorf("uploaded %d bytes", up-before)
		}
	})
}

// A text is delivered while a file uses the whole uplink.
func TestTextPassesAnUpload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t)
		p.aliceLine.SetRates(slownet.Mbit, slownet.Mbit)
		p.queue(randomContent(4 * filepart.Size))
		defer background(t, func(ctx context.Context) { p.alice.SendFiles(ctx) })()
		time.Sleep(5 * time.Second)
		start := time.Now()
		out, err := p.alice.Enqueue(t.Context(), core.OutMessage{To: p.bob.ACEID(), Body: profile.TextBody("x")})
		p.must(errors.Join(err, p.alice.transmit(t.Context(), out)[0]))
		p.bob.pull()
		p.alice.pull()
		if out, err = p.alice.OutboxEntry(t.Context(), out.MessageID); err != nil || out.State != core.StateDelivered || time.Since(start) > 3*time.Second {
			t.Errorf("the text is %s after %s: %v", out.State, time.Since(start), err)
		}
	})
}
