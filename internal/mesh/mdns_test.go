package mesh

import (
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"
)

var testNetwork = netip.MustParsePrefix("192.0.2.1/24")

func mdnsAnswer(service, ip string) []byte {
	m := announcement{"node", netip.AddrPortFrom(netip.MustParseAddr(ip), 7431)}.response()
	m.Answer[1].Header().Name = "node." + service + ".local."
	return must(m.Pack())
}

func TestOnlyTheSenderOfAnAnnouncementIsDialled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		service, from, announced string
		ok                       bool
	}{
		"own address":     {mdnsService, "192.0.2.7", "192.0.2.7", true},
		"another host":    {mdnsService, "192.0.2.7", "192.0.2.8", false},
		"another network": {mdnsService, "198.51.100.7", "198.51.100.7", false},
		"another service": {"_http._tcp", "192.0.2.7", "192.0.2.7", false},
	} {
		addr, ok := announcedAddress(testNetwork, netip.MustParseAddr(c.from), mdnsAnswer(c.service, c.announced))
		if want(t, name, ok, c.ok); ok {
			want(t, name, addr.String(), "192.0.2.7:7431")
		}
	}
}

func FuzzAnnouncement(f *testing.F) {
	f.Add(mdnsAnswer(mdnsService, "192.0.2.7"))
	from := netip.MustParseAddr("192.0.2.7")
	f.Fuzz(func(t *testing.T, answer []byte) {
		if addr, ok := announcedAddress(testNetwork, from, answer); ok && (addr.Addr() != from || addr.Port() == 0) {
			t.Fatalf("would dial %s", addr)
		}
	})
}

var testAnnouncement = announcement{"node", netip.MustParseAddrPort("192.0.2.1:7431")}

func TestWhichQueriesAreAnswered(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(*dns.Msg)
		answered bool
	}{
		"browse":                 {func(*dns.Msg) {}, true},
		"own host":               {func(q *dns.Msg) { q.SetQuestion("NODE.local.", dns.TypeA) }, true},
		"another host":           {func(q *dns.Msg) { q.SetQuestion("printer.local.", dns.TypeANY) }, false},
		"known answer":           {func(q *dns.Msg) { q.Answer = testAnnouncement.records(recordTTL, 0)[:1] }, false},
		"answer about to expire": {func(q *dns.Msg) { q.Answer = testAnnouncement.records(10, 0)[:1] }, true},
		"response":               {func(q *dns.Msg) { q.Response = true }, false},
	} {
		q := question()
		c.change(q)
		want(t, name, testAnnouncement.isAskedBy(q), c.answered)
	}
}

func FuzzQuery(f *testing.F) {
	f.Add(must(question().Pack()))
	f.Fuzz(func(t *testing.T, packet []byte) {
		var q dns.Msg
		if q.Unpack(packet) != nil || !testAnnouncement.isAskedBy(&q) {
			return
		}
		if m := testAnnouncement.oneShotResponse(&q); m.Id != q.Id || len(m.Question) == 0 || len(must(m.Pack())) > 512 {
			t.Fatal(m)
		}
	})
}

func TestRefusedLocalNetworkIsExplained(t *testing.T) {
	t.Parallel()
	want(t, "macOS", strings.Contains(searchError("darwin", lan{}, syscall.EHOSTUNREACH).Error(), "Local Network"), true)
	want(t, "Linux", strings.Contains(searchError("linux", lan{}, syscall.EPERM).Error(), "firewall"), true)
}
