package relaysvc_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/relaysvc"
)

// registerWith registers one second after the agent's last attempt.
func (a *agent) registerWith(code string) answer {
	a.t.Helper()
	a.registeredAt = max(a.registeredAt, a.now.Load()) + 1
	header := http.Header{}
	header.Set(relayapi.HeaderRegistrationCode, code)
	return a.do(call{method: "POST", path: "/v1/register", body: a.registration(a.registeredAt), header: header})
}

func (a *agent) leave() {
	a.t.Helper()
	a.registeredAt++
	a.expect("ok", a.unregister(a.registeredAt))
}

func (r *relay) invite(life int64) string {
	r.t.Helper()
	code := relayapi.NewRegistrationCode(r.url)
	_, err := r.server.Operator().Invite(r.t.Context(), code.Digest(), "", life)
	must(r.t, err)
	return code.Reveal()
}

func (r *relay) refuses(status int, message string, got answer) {
	r.t.Helper()
	if got.status != status || !strings.Contains(string(got.body), message) {
		r.t.Fatalf("got %d %s, want %d %q", got.status, got.body, status, message)
	}
}

// checkPrivateRelay closes r, whose store the operator changes through admin.
func checkPrivateRelay(t *testing.T, r, admin *relay) {
	operator := admin.server.Operator()
	old := r.published()
	admin.server.SetClosed(true)

	// An existing identity stays, rotates, and receives from unregistered peers.
	old.delegate(epoch)
	r.expect("ok", old.registerWith(""))
	old.deliver()

	allowed := r.newAgent()
	r.refuses(http.StatusForbidden, relayapi.MessageClosed, allowed.registerWith(""))
	r.expect("not_registered", allowed.inbox())
	must(t, operator.Allow(t.Context(), allowed.aceID(), ""))
	must(t, operator.Disallow(t.Context(), allowed.aceID()))
	r.refuses(http.StatusForbidden, relayapi.MessageClosed, allowed.registerWith(""))
	must(t, operator.Allow(t.Context(), allowed.aceID(), ""))
	code := admin.invite(60)
	r.expect("ok", allowed.registerWith(code)) // it does not need the code, which stays unused

	invited, late := r.newAgent(), r.newAgent()
	for _, wrong := range []string{"x", relayapi.NewRegistrationCode(r.url).Reveal()} {
		r.refuses(http.StatusForbidden, relayapi.MessageCodeRefused, invited.registerWith(wrong))
	}
	late.registeredAt = epoch + 1000 // a request that fails verification does not use the code
	r.expect("stale_timestamp", late.registerWith(code))
	late.registeredAt = 0
	r.expect("ok", invited.registerWith(code))
	r.refuses(http.StatusForbidden, relayapi.MessageCodeRefused, late.registerWith(code))

	expiring := admin.invite(10)
	r.now.Add(10)
	r.refuses(http.StatusForbidden, relayapi.MessageCodeRefused, late.registerWith(expiring))

	// A member needs no code later, even after it has left.
	r.expect("ok", invited.registerWith(""))
	invited.leave()
	r.expect("ok", invited.registerWith(""))

	// Suspending and purging removes it.
	must(t, operator.Suspend(t.Context(), invited.aceID(), true))
	r.expect("ok", invited.registerWith(""))
	must(t, operator.Purge(t.Context(), invited.aceID()))
	r.refuses(http.StatusForbidden, relayapi.MessageClosed, invited.registerWith(""))

	// The code with which it joined is not new consent.
	r.refuses(http.StatusForbidden, relayapi.MessageCodeRefused, invited.registerWith(code))
	r.expect("ok", invited.registerWith(admin.invite(60)))
}

func TestPrivateRelay(t *testing.T) {
	t.Parallel()
	r := start(t, nil)
	checkPrivateRelay(t, r, r)
	r.stop()
	r.run(nil)
	r.refuses(http.StatusForbidden, relayapi.MessageClosed, r.newAgent().registerWith(""))
	r.stop()
	r.run(func(c *relaysvc.Config) { c.Reopen = true })
	r.expect("ok", r.newAgent().registerWith(""))
}

// checkBans bans through admin and expects the effect at r.
func checkBans(t *testing.T, r, admin *relay) {
	operator, a := admin.server.Operator(), r.published()
	streamFrom := func(address string) *listening {
		header := a.signed(kel.ActionListen, relayapi.ListenPayload("-"))
		header.Set("X-Forwarded-For", address)
		l := a.listenTo("", header)
		l.want("connected", "")
		return l
	}
	lookup := func(address string) answer {
		return r.do(call{method: "GET", path: "/v1/card/" + a.aceID(), network: address})
	}
	await := func(address string, status int) {
		t.Helper()
		for until := time.Now().Add(time.Minute); lookup(address).status != status; time.Sleep(20 * time.Millisecond) {
			if r == admin || time.Now().After(until) {
				t.Fatalf("%s does not get status %d", address, status)
			}
		}
	}
	banned, other := streamFrom("203.0.113.9"), streamFrom("203.0.114.9")
	v4, v6 := netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8::/32")
	must(t, operator.Ban(t.Context(), v4, ""))
	must(t, operator.Ban(t.Context(), v6, ""))
	await("2001:db8:1::1", http.StatusTooManyRequests)
	banned.wantEnd()

	from := strangerID()
	for _, address := range []string{"203.0.113.200", "::ffff:203.0.113.1"} {
		r.refuses(http.StatusTooManyRequests, relayapi.MessageBanned, r.sendFrom(address, a.packet(from), a.permit(from)))
	}
	r.refuses(http.StatusOK, "ok", r.do(call{method: "GET", path: "/health/ready", network: "203.0.113.9"}))
	other.want("message", a.deliver())

	must(t, operator.Unban(t.Context(), v4))
	await("203.0.113.9", http.StatusOK)
	r.expect("rate_limited", lookup("2001:db8::1"))
}

func TestBans(t *testing.T) {
	t.Parallel()
	r := start(t, nil)
	checkBans(t, r, r)
	r.stop()
	r.run(nil)
	r.expect("rate_limited", r.do(call{method: "GET", path: "/v1/cards", network: "2001:db8::1"}))
}

func TestPostgresAccessAppliesToAllInstances(t *testing.T) {
	t.Parallel()
	rs := startInstances(t, 2, pgtest.Start(t).Schema(t), nil)
	checkBans(t, rs[0], rs[1])
	checkPrivateRelay(t, rs[0], rs[1])
}

// BenchmarkSendWithBans compares sends at a private relay with 1000 bans to those at
// an open relay without any, alternating between the two.
func BenchmarkSendWithBans(b *testing.B) {
	roomy := func(c *relaysvc.Config) { c.Limits.QueueEntries, c.Limits.QueueBytes = 1<<30, 1<<40 }
	agents := []*agent{start(b, roomy).published(), start(b, roomy).published()}
	agents[1].server.SetClosed(true)
	for i := range 1000 {
		must(b, agents[1].server.Operator().Ban(b.Context(), netip.PrefixFrom(netip.AddrFrom4([4]byte{198, byte(i >> 8), byte(i), 0}), 24), ""))
	}
	from := strangerID()
	permits := [][]byte{agents[0].permit(from), agents[1].permit(from)}
	var took [2]time.Duration
	for b.Loop() {
		for i, a := range agents {
			packet, begin := a.packet(from), time.Now()
			a.expect("ok", a.send(packet, permits[i]))
			took[i] += time.Since(begin)
		}
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "bans/open")
}
