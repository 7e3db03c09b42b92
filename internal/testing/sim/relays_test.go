package sim

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// mostRelays is how many relays a world can grow to.
const mostRelays = 3

// entryID names an inbox entry. Stream IDs are unique only within one relay.
type entryID struct {
	at *relay
	id string
}

// relays returns the host's relays, the home relay first.
func (h *host) relays() []*relay { return slices.Concat([]*relay{h.relay}, h.more) }

func urlsOf(relays []*relay) (urls []string) {
	for _, r := range relays {
		urls = append(urls, r.url())
	}
	return urls
}

// someRelay returns a random relay, which it may have to start.
func (w *world) someRelay() *relay {
	n := w.rand.IntN(min(len(w.relays)+1, mostRelays))
	if n == len(w.relays) {
		w.relays = append(w.relays, &relay{w: w, n: n, dir: filepath.Join(w.dir, fmt.Sprintf("relay%d", n))})
		w.relays[n].start()
	}
	return w.relays[n]
}

// moveHome makes a random relay the home relay.
func (h *host) moveHome() {
	if to := h.w.someRelay(); to != h.relay {
		h.w.count("moved")
		h.useRelays(to, slices.DeleteFunc(slices.Clone(h.more), func(r *relay) bool { return r == to }))
	}
}

func (h *host) addRelay() {
	if r := h.w.someRelay(); !slices.Contains(h.relays(), r) {
		h.w.count("relay added")
		h.useRelays(h.relay, append(slices.Clone(h.more), r))
	}
}

func (h *host) removeRelay() {
	if len(h.more) > 0 {
		h.w.count("relay removed")
		h.useRelays(h.relay, h.more[1:])
	}
}

// useRelays restarts the host with other relays, and lets upkeep do the rest.
func (h *host) useRelays(home *relay, more []*relay) {
	h.changedRelays = true
	h.left = h.left || slices.ContainsFunc(h.relays(), func(r *relay) bool { return r != home && !slices.Contains(more, r) })
	h.relay, h.more = home, more
	h.w.note("   %s uses %s", h.name, urlsOf(h.relays()))
	h.restart(func() {})
	if h.w.chance(0.8) {
		h.upkeep()
	}
}

// outage cuts every host off from one of a peer's several relays, and sends a message to
// the peer.
func (w *world) outage(h, peer *host) {
	w.nested(peer, "add a relay", peer.addRelay)
	w.nestedPull(h)
	down := peer.relays()[w.rand.IntN(len(peer.relays()))]
	for _, x := range w.hosts {
		w.parted[[2]int{x.n, down.n}] = true
	}
	w.nested(h, "send", func() { h.send(peer) })
	w.nestedPull(peer)
	w.nestedPull(h)
}

// triesEveryRelay checks that an attempt does not fail at a relay before all of the
// peer's relays have had the packet (06#outbox-sender step 3).
func triesEveryRelay(h *host, before, after *view) string {
	for _, e := range after.outbox {
		p, was := h.posts[nthAttempt{e.MessageID, e.Attempts}], before.entry(e.MessageID)
		if p == nil || was != nil && was.Attempts == e.Attempts || h.unsure {
			continue
		}
		tried := distinct(p.tried)
		if e.LastError == "" && len(tried) > 1 {
			h.w.count("accepted by a later relay")
		}
		allTried := func(listed []string) bool {
			byRank := func(a, b string) int { return slices.Index(listed, a) - slices.Index(listed, b) }
			// In a concurrent world, a relay that was slow goes last for a while.
			inOrder := h.w.plan.mode.concurrent || slices.IsSortedFunc(p.led, byRank)
			return inOrder && slices.Equal(slices.SortedFunc(slices.Values(tried), byRank), listed)
		}
		if e.LastError != "" && !slices.ContainsFunc(p.listed, allTried) {
			return fmt.Sprintf("%s failed after %s of %s", e.MessageID, p.tried, p.listed[0])
		}
	}
	return ""
}

// post is one packet on its way through its recipient's relays.
type post struct {
	first  *call
	listed [][]string // the recipient's relays in each of [host.states]
	tried  []string   // the relay of each request that carried it
	led    []string   // the same, for the requests in which it came first
}

// record notes a request that carries the packet. A later entry of a batch goes to the relay
// that the first entry has reached, so it says nothing about the packet's own order of relays.
func (p *post) record(c *call) {
	p.tried = append(p.tried, c.to.url())
	if len(c.before) == 0 {
		p.led = append(p.led, c.to.url())
	}
}

// distinct removes repeats. A relay gets a packet twice when a failed batch is repeated as
// single posts.
func distinct(relays []string) []string { return slices.Compact(slices.Sorted(slices.Values(relays))) }

// relayServesSupersededLog reports whether a relay has missed a recovery that the host has
// pinned, and still serves a document under the old log. That is kel_conflict (01#pinning).
func (h *host) relayServesSupersededLog() bool {
	for peer, pin := range h.load().pins {
		for _, r := range h.w.relays {
			for _, path := range []string{"/v1/descriptor/", "/v1/card/"} {
				served := httptest.NewRecorder()
				r.handler.ServeHTTP(served, httptest.NewRequest(http.MethodGet, r.url()+path+peer, nil))
				document, _ := wire.Parse(served.Body.Bytes(), wire.MaxJSONDepth)
				log, _ := document.Get("kel")
				if old, err := h.w.kels.Verify(log, h.clock()); err == nil && pin != nil {
					if outcome, _, _ := kel.Reconcile(old, pin); outcome == kel.Recovered {
						return true
					}
				}
			}
		}
	}
	return false
}

// checkRelays checks that, after an upkeep without failures, every relay serves the one
// descriptor that lists them all, and that no contact remains to be told of it.
func (h *host) checkRelays(tx *store.Tx) error {
	own, _, err := tx.Own(store.OwnDescriptor)
	if err != nil || !h.changedRelays {
		return err
	}
	agent, err := descriptor.DecodeStored(own.Raw)
	if err != nil {
		return err
	}
	if !slices.Equal(agent.Relays, urlsOf(h.relays())) {
		h.w.violate("the descriptor lists the relays", "04#fields", "%s: %s", h.name, agent.Relays)
	}
	for _, r := range h.relays() {
		served := httptest.NewRecorder()
		r.handler.ServeHTTP(served, httptest.NewRequest(http.MethodGet, r.url()+"/v1/descriptor/"+h.id.ACEID(), nil))
		if !bytes.Equal(bytes.TrimSpace(served.Body.Bytes()), own.Raw) {
			h.w.violate("upkeep publishes at every relay", "05#delivery-permits", "%s: %s answers %d", h.name, r.name(), served.Code)
		}
		if missing, err := tx.BlocksMissingAt(r.url()); err != nil {
			return err
		} else if r != h.relay && len(missing) > 0 {
			h.w.violate("upkeep registers blocks at every relay", "05#blocks", "%s: %s lacks %d", h.name, r.name(), len(missing))
		}
	}
	untold, err := tx.CountDescriptorsDue(h.clock())
	if untold > 0 {
		h.w.violate("upkeep tells contacts of new relays", "04#caching", "%s: %d remain", h.name, untold)
	}
	return err
}

// mayBeLostTo reports whether a peer may not know any relay that the host still reads:
// the host has left a relay, and its announcement was lost with a store or a prekey, could
// not be sent under a void permit, or expired before the peer fetched it.
func (h *host) mayBeLostTo(peer *host) bool {
	return h.left && (h.excused() || peer.excused() || peer.exhausted || h.withdrew || peer.withdrew || h.renewed(peer.id.ACEID()) ||
		h.w.blocks || h.w.now.Load()-dawn > 6*day)
}
