package core_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// twoRelayPair is two contacts that both use two relays, over one network.
type twoRelayPair struct {
	a, b         *agent
	home, second *relay
	network      *outage
}

func withTwoRelays(t *testing.T, test func(*testing.T, twoRelayPair)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := twoRelayPair{home: newPipeRelay(t), second: newPipeRelay(t), network: &outage{}}
		p.a, p.b = newAgent(t, p.home, closed()), newAgent(t, p.home, open())
		for _, x := range []*agent{p.a, p.b} {
			x.reopen(func(c *core.Config) { c.MoreRelays, c.Transport = []string{p.second.url}, p.network })
		}
		befriend(p.a, p.b)
		test(t, p)
	})
}

func (a *agent) relayStates() (states []string) {
	a.t.Helper()
	s, err := a.Status(a.t.Context(), core.StatusOptions{})
	if err != nil {
		a.t.Fatal(err)
	}
	for _, r := range s.Relays {
		states = append(states, r.State())
	}
	return append(states, fmt.Sprint("reachable ", s.Reachable))
}

func (a *agent) wantRelayStates(want ...string) {
	a.t.Helper()
	if got := a.relayStates(); !slices.Equal(got, want) {
		a.t.Errorf("relays are %q, want %q", got, want)
	}
}

func (a *agent) wantAllDelivered() {
	a.t.Helper()
	for _, out := range a.outbox() {
		if out.State != core.StateDelivered {
			a.t.Errorf("a message is %s after %d attempts: %s", out.State, out.Attempts, out.LastError)
		}
	}
}

func (a *agent) replaceSigningKey() {
	a.t.Helper()
	key, now := newKey(), a.config.Clock()
	state, err := a.config.Identity.State().Delegate(a.root, key.PublicKey(), now, now+wire.MaxSigningKeyLifetime)
	if err != nil {
		a.t.Fatal(err)
	}
	a.reopen(func(c *core.Config) { c.Identity = kel.NewIdentity(state, key) })
}

// Each round is a new process on both sides. Only the first may wait for a silent relay.
func TestPullAndSendWhileOneRelayIsDown(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, name := range []string{"home refuses", "home is silent", "second is silent"} {
		t.Run(name, func(t *testing.T) {
			withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
				down, up, want := p.home, p.second, []string{"down", "ok", "reachable true"}
				if name == "second is silent" {
					down, up, want = p.second, p.home, []string{"ok", "down", "reachable true"}
				}
				p.network.silent = name != "home refuses"
				p.network.begin(down.url)
				for round := range 3 {
					p.a.reopen(func(*core.Config) {})
					p.b.reopen(func(*core.Config) {})
					began := time.Now()
					out := p.a.send(p.b, "hello")
					if took := time.Since(began); out.Relay != up.url || took > time.Second || round > 0 && took > 0 {
						t.Errorf("round %d: posted to %s in %v", round, out.Relay, took)
					}
					report, err := p.b.Pull(t.Context(), 0, nil)
					if err != nil || report.Delivered != 1 || !errors.Is(report.Missed, fault.RelayUnavailable) {
						t.Errorf("round %d: %+v, %v", round, report, err)
					}
					p.a.pull()
					if took := time.Since(began); round > 0 && took > 2*time.Second {
						t.Errorf("round %d took %v", round, took)
					}
				}
				p.a.wantAllDelivered()
				p.b.wantRelayStates(want...)
				if peer, err := p.a.Lookup(t.Context(), p.b.ACEID()); err != nil || peer.Card == nil {
					t.Errorf("lookup: %+v, %v", peer, err)
				}
				y, err := p.a.Why(t.Context(), p.b.ACEID(), core.WhyOptions{})
				isDown := func(r core.Reason) bool { return r.Relay == down.url && r.Detail == core.RelayDown }
				if err != nil || !y.CanSend || !y.CanReceive || !slices.ContainsFunc(y.Send, isDown) || !slices.ContainsFunc(y.Receive, isDown) {
					t.Errorf("why: %+v, %v", y, err)
				}
				p.network.begin("http")
				if _, err := p.b.Pull(t.Context(), 0, nil); !errors.Is(err, fault.RelayUnavailable) {
					t.Errorf("with all relays down: %v", err)
				}
			})
		})
	}
}

// The working relay refuses the sender, whose permit is void.
func TestRefusalDoesNotWaitForASilentRelayEachTime(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		p.b.replaceSigningKey()
		p.b.publish(false)
		p.network.silent = true
		p.network.begin(p.home.url)
		for _, most := range []time.Duration{11 * time.Second, time.Second} {
			began := time.Now()
			if p.a.sendAndFail(p.b); time.Since(began) > most {
				t.Errorf("took %v, want at most %v", time.Since(began), most)
			}
		}
	})
}

func TestListenerOutlastsOneRelay(t *testing.T) {
	testsize.Concurrent(t)
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		p.network.begin(p.home.url)
		var messages atomic.Int64
		var overall []string
		states := map[string]string{}
		ended := make(chan error, 1)
		go func() {
			ended <- p.b.Poll(t.Context(), 60, func(e core.Event) {
				switch {
				case e.Message != nil:
					messages.Add(1)
				case e.Relay != nil:
					states[e.Relay.Relay] = e.Relay.State
				case e.Connection != nil:
					overall = append(overall, e.Connection.State)
				}
			})
		}()
		time.Sleep(11 * time.Minute) // more than ten failures
		p.a.send(p.b, "through the second relay")
		time.Sleep(61 * time.Second)
		synctest.Wait()
		if messages.Load() != 1 || !slices.Equal(overall, []string{"connected"}) || states[p.home.url] != "reconnecting" || states[p.second.url] != "connected" {
			t.Errorf("%d messages, overall %q, relays %v", messages.Load(), overall, states)
		}
		p.network.begin("http")
		if err := <-ended; !errors.Is(err, fault.RelayUnavailable) || overall[1] != "reconnecting" {
			t.Errorf("with all relays down: %q, %v", overall, err)
		}
	})
}

// lostResponses is a network in which one relay stores packets but its response is lost.
type lostResponses struct{ relay string }

func (l lostResponses) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := loopbackTransport.RoundTrip(r)
	if err == nil && r.URL.String() == l.relay+"/v1/send" {
		res.Body.Close()
		return nil, errors.New("connection reset")
	}
	return res, err
}

func TestPacketAtTwoRelaysIsOneMessage(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		p.a.reopen(func(c *core.Config) { c.Transport = lostResponses{p.home.url} })
		p.a.send(p.b, "first")
		p.a.send(p.b, "second")
		var sum core.PullReport
		for _, most := range []int{1, 3} {
			report, err := p.b.Pull(t.Context(), most, nil)
			if err != nil || report.Fetched != most {
				t.Errorf("at most %d: %+v, %v", most, report, err)
			}
			sum.Delivered, sum.Duplicates = sum.Delivered+report.Delivered, sum.Duplicates+report.Duplicates
		}
		if sum.Delivered != 2 || sum.Duplicates != 2 {
			t.Errorf("%+v", sum)
		}
		p.a.pull()
		p.a.wantAllDelivered()
	})
}

// A relay that missed a key change and a block gets both when it returns.
func TestRelayCatchesUp(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, name := range []string{"home, pull", "second, listen"} {
		t.Run(name, func(t *testing.T) {
			withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
				down, up := p.home, p.second
				if name == "second, listen" {
					down, up = up, down
				}
				pest := newAgent(t, p.home, closed())
				befriend(pest, p.b)
				p.network.begin(down.url)
				p.b.replaceSigningKey()
				if err := p.b.KeyAtRelay(t.Context()); err != nil {
					t.Errorf("the key check: %v", err)
				}
				if published := p.b.publish(false); !published.Descriptor || published.Missed == nil {
					t.Errorf("%+v", published)
				}
				if d, err := p.b.Block(t.Context(), pest.ACEID()); d.Confirmed || !errors.Is(err, fault.RelayUnavailable) {
					t.Errorf("%+v, %v", d, err)
				}
				if u, err := p.b.Upkeep(t.Context()); err != nil || u.Permits != 1 || u.HomeFailure() != nil || len(u.Failures) != 1 {
					t.Errorf("%+v, %v", u, err)
				}
				p.network.end()
				p.a.pull()
				if states := p.b.relayStates(); !slices.Contains(states, "behind") {
					t.Errorf("relays are %q", states)
				}
				if name == "home, pull" {
					p.b.pull()
				} else {
					p.network.begin(down.url)
					stop := background(t,
						func(ctx context.Context) { p.b.Keep(ctx, core.KeepOptions{}) },
						func(ctx context.Context) { _ = p.b.Listen(ctx, nil) })
					time.Sleep(5 * time.Second)
					p.network.end()
					time.Sleep(30 * time.Second) // less than upkeep's own retry delay
					stop()
				}
				p.b.wantRelayStates("ok", "ok", "reachable true")
				p.network.begin(up.url)
				p.a.send(p.b, "through the relay that was down")
				wantKinds(t, p.b.pull(), core.EventMessage)
			})
		})
	}
}

func TestIdleListenerUpdatesARelayThatReturns(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		defer background(t, func(ctx context.Context) { p.b.Keep(ctx, core.KeepOptions{Changes: make(chan struct{})}) })()
		time.Sleep(time.Minute)
		p.network.begin(p.second.url)
		defer background(t, func(ctx context.Context) { _ = p.b.Listen(ctx, nil) })()
		if d, _ := p.b.Block(t.Context(), p.a.ACEID()); d.Confirmed {
			t.Errorf("%+v", d)
		}
		time.Sleep(time.Minute)
		p.network.end()
		time.Sleep(time.Minute)
		p.b.wantRelayStates("ok", "ok", "reachable true")
	})
}

// A sender's first relay still serves its old key, and only the second has the new one.
func TestPinRefreshPassesOverAnOutdatedRelay(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		isolated := &outage{}
		isolated.begin(p.home.url)
		p.a.config.Transport = isolated
		p.a.replaceSigningKey()
		p.a.publish(false)
		p.a.send(p.b, "under the new key")
		if kinds := p.b.pull(); !slices.Contains(kinds, core.EventMessage) {
			t.Errorf("events %q", kinds)
		}
	})
}

func TestAddingAndRemovingARelayNotifiesContacts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		home, second := newPipeRelay(t), newPipeRelay(t)
		a, b := newAgent(t, home, closed()), newAgent(t, home, open())
		befriend(a, b)
		network := &outage{}
		a.reopen(func(c *core.Config) { c.Transport = network })
		b.reopen(func(c *core.Config) { c.MoreRelays = []string{second.url} })
		b.announce(1)
		a.pull()
		network.begin(home.url)
		if out := a.send(b, "hello"); out.Relay != second.url {
			t.Errorf("posted to %s", out.Relay)
		}
		network.end()
		b.reopen(func(c *core.Config) { c.MoreRelays = nil })
		b.announce(1)
		if kinds := b.pull(); !slices.Contains(kinds, core.EventMessage) {
			t.Errorf("from the removed relay: %q", kinds)
		}
		a.pull()
		if peer, err := a.KnownPeer(t.Context(), b.ACEID()); err != nil || !slices.Equal(peer.Descriptor.Relays, []string{home.url}) {
			t.Errorf("%+v, %v", peer, err)
		}
	})
}

func TestUnregisterLeavesEveryRelay(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		if was, err := p.b.Unregister(t.Context()); !was || err != nil {
			t.Fatal(was, err)
		}
		if _, err := p.a.Lookup(t.Context(), p.b.ACEID()); !errors.Is(err, fault.UnknownPeer) {
			t.Errorf("lookup: %v", err)
		}
		p.b.publish(false)
		p.b.wantRelayStates("ok", "ok", "reachable true")
	})
}

func TestUnregisterWhileOneRelayIsDown(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"home refuses", "second is silent"} {
		t.Run(name, func(t *testing.T) {
			withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
				down, up := p.home, p.second
				if name == "second is silent" {
					down, up, p.network.silent = p.second, p.home, true
				}
				p.network.begin(down.url)
				was, err := p.b.Unregister(t.Context())
				want := "unregistered at " + up.url + ", but not at " + down.url
				if !was || !errors.Is(err, fault.RelayUnavailable) || !strings.HasPrefix(err.Error(), want) {
					t.Fatal(was, err)
				}
				if _, err := p.b.Publish(t.Context(), core.PublishOptions{Unasked: true}); !errors.Is(err, core.ErrWithdrawn) {
					t.Errorf("automatic publication: %v", err)
				}
				p.network.end()
				if was, err := p.b.Unregister(t.Context()); !was || err != nil {
					t.Fatal(was, err)
				}
				if _, err := p.a.Lookup(t.Context(), p.b.ACEID()); !errors.Is(err, fault.UnknownPeer) {
					t.Errorf("lookup: %v", err)
				}
				p.b.publish(false)
				p.b.wantRelayStates("ok", "ok", "reachable true")
			})
		})
	}
}

func TestPublishReportsTheRelayThatWasUpdated(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		p.network.silent = true
		p.network.begin(p.home.url)
		p.b.replaceSigningKey()
		done, err := p.b.Publish(t.Context(), core.PublishOptions{})
		if err != nil || done.Missed == nil || done.Relay != p.second.url || done.Registered != "rotated" {
			t.Errorf("%+v, %v", done, err)
		}
	})
}
