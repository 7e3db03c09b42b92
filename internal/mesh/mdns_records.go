package mesh

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// RFC 6762 sections 6.7, 10 and 10.2.
const (
	recordTTL  = 120 // seconds
	oneShotTTL = 10
	cacheFlush = 1 << 15 // in the class of a record that no other host has
)

// announcement describes a node on one network. It has an address, a port and a random
// name. It has no ACE ID, no host name and no address of another network (RFC 6762
// section 6.2).
type announcement struct {
	name string
	addr netip.AddrPort
}

// records returns all records, with the PTR record first.
func (a announcement) records(ttl uint32, unique uint16) []dns.RR {
	instance, host := a.name+"."+mdnsName, a.name+".local."
	header := func(name string, kind, flags uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET | flags, Ttl: ttl}
	}
	return []dns.RR{
		&dns.PTR{Hdr: header(mdnsName, dns.TypePTR, 0), Ptr: instance},
		&dns.SRV{Hdr: header(instance, dns.TypeSRV, unique), Port: a.addr.Port(), Target: host},
		&dns.TXT{Hdr: header(instance, dns.TypeTXT, unique), Txt: []string{"v=1"}},
		&dns.A{Hdr: header(host, dns.TypeA, unique), A: a.addr.Addr().AsSlice()},
	}
}

// isAskedBy reports whether a query asks for a record that its sender does not have
// (RFC 6762 sections 6 and 7.1).
func (a announcement) isAskedBy(q *dns.Msg) bool {
	if q.Response || q.Opcode != dns.OpcodeQuery || q.Rcode != dns.RcodeSuccess {
		return false
	}
	return slices.ContainsFunc(a.records(recordTTL, 0), func(r dns.RR) bool {
		known := slices.ContainsFunc(q.Answer, func(k dns.RR) bool { return k.Header().Ttl >= recordTTL/2 && dns.IsDuplicate(k, r) })
		return !known && len(questionsFor(q, r)) > 0
	})
}

// questionsFor returns the questions that one of the records answers, at most one each.
func questionsFor(q *dns.Msg, records ...dns.RR) (asked []dns.Question) {
	for _, r := range records {
		if i := slices.IndexFunc(q.Question, func(one dns.Question) bool {
			return strings.EqualFold(one.Name, r.Header().Name) && (one.Qtype == r.Header().Rrtype || one.Qtype == dns.TypeANY)
		}); i >= 0 && !slices.Contains(asked, q.Question[i]) {
			asked = append(asked, q.Question[i])
		}
	}
	return asked
}

// response returns the response for a full mDNS querier, which has no questions (RFC
// 6762 section 6).
func (a announcement) response() *dns.Msg {
	return &dns.Msg{MsgHdr: dns.MsgHdr{Response: true, Authoritative: true}, Compress: true, Answer: a.records(recordTTL, cacheFlush)}
}

// oneShotResponse returns the response to a query from another port than 5353, in the
// form of ordinary DNS (RFC 6762 section 6.7).
func (a announcement) oneShotResponse(q *dns.Msg) *dns.Msg {
	m := a.response()
	m.Id, m.Answer = q.Id, a.records(oneShotTTL, 0)
	m.Question = questionsFor(q, m.Answer...)
	return m
}
