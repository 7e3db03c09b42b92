package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// call is one request of a host to a relay.
type call struct {
	ctx     context.Context
	from    *host
	to      *relay
	method  string
	url     *url.URL
	header  http.Header
	body    []byte
	issues  []byte  // the permit that the packet issues to its recipient
	peer    string  // the recipient's ACE ID
	message string  // ID of the Outbox message, or ""
	attempt int     // attempt number
	ofFile  bool    // a round of the file sender posts the packet
	again   bool    // another relay has had the packet
	answers string  // for a receipt, the ID of the message it answers
	entries []*call // of a batch
	before  []*call // for an entry, the earlier ones of its batch

	near, far net.Conn // its connection over a limited line, or nil
}

func (c *call) String() string {
	path := c.url.Path
	if through := c.url.Query().Get("through"); through != "" {
		path += " " + through
	}
	if i := strings.Index(path, "ace:sha256:"); i >= 0 {
		path = path[:i+17]
	}
	return fmt.Sprintf("%s → %s %s %s", c.from.name, c.to.name(), c.method, path)
}

// nthAttempt names an attempt of a message.
type nthAttempt struct {
	message string
	number  int
}

// refusedRound is a round of messages, or of the parts of a file, that got not_permitted.
type refusedRound struct {
	relay, peer string
	ofFile      bool
}

var errNetwork = errors.New("the simulated network lost it")

// RoundTrip is the network between a host and the relays.
func (h *host) RoundTrip(req *http.Request) (*http.Response, error) {
	c := &call{ctx: req.Context(), from: h, method: req.Method, url: req.URL, header: req.Header}
	if req.Body != nil {
		var err error
		if c.body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	if h.inRequest.Add(1) > 1 && h.w.plan.mode.concurrent {
		h.w.count("requests overlap")
	}
	defer h.inRequest.Add(-1)
	h.w.turnstile.handOver()
	defer h.w.turnstile.handOver()
	if h.w.plan.mode.concurrent {
		h.w.turnstile.add(1)
		defer h.w.turnstile.add(-1)
		if err := h.w.turnstile.wait(c.ctx, 0); err != nil {
			return nil, err
		}
	}
	for _, r := range h.w.relays {
		if r.host() == req.URL.Host {
			c.to = r
			return h.w.carry(c)
		}
	}
	return nil, fmt.Errorf("no relay at %s", req.URL.Host)
}

// carry checks a request and applies the step's faults to it.
func (w *world) carry(c *call) (*http.Response, error) {
	h := c.from
	if h.disk.dead.Load() {
		return nil, errNetwork
	}
	w.checkCall(c)
	h.setPosting(c, true)
	h.requests++
	nth := h.requests
	if !w.calm && w.chance(w.plan.weather.rival) {
		h.rival()
	}
	if nth == h.dieBefore {
		w.note("   %s: the host dies first", c)
		h.die()
		h.setPosting(c, false)
		return nil, errNetwork
	}
	pass := w.pass
	if w.plan.mode.concurrent {
		pass = w.overlap
	}
	res, err := pass(c)
	if nth == h.dieAfter {
		w.note("   %s: the host dies before the answer", c)
		h.die()
		h.setPosting(c, false)
		return nil, errNetwork
	}
	h.answered(c, res, err)
	h.noteRace()
	if c.url.Path != "/v1/inbox" || err != nil || res.StatusCode != http.StatusOK {
		return res, err
	}
	if h.asleep > 0 && !h.rivalry {
		w.now.Add(h.asleep)
		h.asleep = 0
	}
	if w.plan.mode.concurrent {
		w.download(c, res)
	}
	return res, nil
}

// answered records what a host learned from a response.
func (h *host) answered(c *call, res *http.Response, err error) {
	h.setPosting(c, false)
	if err != nil || res.StatusCode >= http.StatusInternalServerError {
		h.outages.noteFailure(c)
	} else if res.StatusCode == http.StatusOK {
		h.outages.noteAnswer(c.to)
	}

	if c.url.Path == "/v1/listen" {
		return
	}
	var body []byte
	if err == nil {
		if body, err = io.ReadAll(res.Body); err != nil {
			h.w.t.Fatal(err)
		}
		res.Body = io.NopCloser(bytes.NewReader(body))
	}
	h.answeredBatch(c, res, body)
	ok := err == nil && res.StatusCode == http.StatusOK
	accepted := ok && bytes.Contains(body, []byte(`"ok":true`))
	if c.issues != nil && accepted {
		h.issued[c.peer] = append(h.issued[c.peer], c.issues)
	}
	if c.answers != "" {
		transient := err != nil || res.StatusCode == 429 || res.StatusCode >= 500 || ok && !accepted
		h.receipted[c.answers] = h.receipted[c.answers] || !transient // a failed repeat may follow a sent receipt
	}
	if c.message != "" && err == nil && res.StatusCode == 429 {
		seconds, _ := strconv.ParseInt(res.Header.Get("Retry-After"), 10, 64)
		h.retryAfter[nthAttempt{c.message, c.attempt}] = seconds
	}
	if c.again { // the delay follows only one of the responses
		delete(h.retryAfter, nthAttempt{c.message, c.attempt})
	}
	if (c.message != "" || c.ofFile) && bytes.Contains(body, []byte(`"not_permitted"`)) {
		h.refused[refusedRound{c.to.name(), c.peer, c.ofFile}] = true
	}

	if peer, found := strings.CutPrefix(c.url.Path, "/v1/descriptor/"); found && c.method == http.MethodGet {
		// The one lookup that explains a refusal is no refresh, so it pins nothing.
		ofMessage := refusedRound{c.to.name(), peer, false}
		ofFile := refusedRound{c.to.name(), peer, true}
		switch {
		case h.refused[ofMessage]:
			delete(h.refused, ofMessage)
		case h.refused[ofFile]:
			delete(h.refused, ofFile)
		case ok:
			h.learned(peer, body)
		}

		if err == nil {
			h.noteRoute(peer, res.StatusCode, body)
		}
	}
}

// noteRoute records, for each fetched message from peer, whether the lookup
// found a descriptor to send the receipt to.
func (h *host) noteRoute(peer string, status int, body []byte) {
	if status == http.StatusTooManyRequests || status >= 500 {
		return // transient
	}
	_, err := descriptor.Verify(body, h.clock(), descriptor.Options{KELs: h.w.kels})
	for _, raw := range h.shown {
		if p, unread := packet.DecodeValue(raw); unread == nil && p.From == peer {
			h.routeless[strings.Clone(p.MessageID)] = err != nil
		}
	}
}

// learned records the key log of a looked-up descriptor, if that is valid by
// the host's clock.
func (h *host) learned(peer string, body []byte) {
	v, err := wire.Parse(body, wire.MaxJSONDepth)
	if err != nil || peer == h.id.ACEID() {
		return
	}
	agent, err := descriptor.VerifyValue(v, h.clock(), descriptor.Options{KELs: h.w.kels, URLs: wire.Development})
	if err == nil {
		h.lookups[peer] = agent.State()
	}
}

// pass takes a request through the network.
func (w *world) pass(c *call) (*http.Response, error) {
	if w.parted[[2]int{c.from.n, c.to.n}] {
		w.note("   %s: parted", c)
		return nil, errNetwork
	}
	if !w.calm && w.chance(w.plan.weather.relay) {
		w.note("   %s restarts", c.to.name())
		w.count("relay restarted under a request")
		before := w.chance(0.5)
		if !before {
			w.serve(c)
		}
		c.to.restart()
		return nil, errNetwork
	}
	if w.calm || !w.chance(w.plan.weather.network) {
		res := w.serve(c)
		w.note("   %s: %d", c, res.StatusCode)
		return res, nil
	}
	fate := fates[w.rand.IntN(len(fates))]
	w.note("   %s: %s", c, fate.name)
	w.count(fate.name)
	return fate.meet(w, c)
}

// fate is a way in which the network or the relay fails a request.
type fate struct {
	name string
	meet func(*world, *call) (*http.Response, error)
}

var fates = []fate{
	{"request lost", func(*world, *call) (*http.Response, error) { return nil, errNetwork }},
	{"answer lost", func(w *world, c *call) (*http.Response, error) {
		w.serve(c)
		return nil, errNetwork
	}},
	{"doubled", func(w *world, c *call) (*http.Response, error) {
		w.serve(c)
		return w.serve(c), nil
	}},
	{"doubled, one late", func(w *world, c *call) (*http.Response, error) {
		w.late = append(w.late, c)
		return w.serve(c), nil
	}},
	{"held back", func(w *world, c *call) (*http.Response, error) {
		w.late = append(w.late, c)
		return nil, errNetwork
	}},
	{"refused 500", refusal(500, `{"error":"internal_error"}`)},
	{"refused 503", refusal(503, "<html>")},
	{"refused 429", refusal(429, `{"error":"rate_limited"}`)},
	{"refused 429 after the effect", func(w *world, c *call) (*http.Response, error) {
		w.serve(c)
		return refusal(429, `{"error":"rate_limited"}`)(w, c)
	}},
	{"no JSON", refusal(200, "<html>")},
	{"not registered", refusal(403, `{"error":"not_registered"}`)},
}

func refusal(status int, body string) func(*world, *call) (*http.Response, error) {
	return func(w *world, _ *call) (*http.Response, error) {
		header := http.Header{"Content-Type": {relayapi.MediaJSON}}
		if status == 429 {
			header.Set("Retry-After", fmt.Sprint(w.rand.IntN(maxRetryAfter)))
		}
		return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

// serve passes a request to its relay.
func (w *world) serve(c *call) *http.Response {
	if c.url.Path == "/v1/listen" {
		return w.listen(c)
	}
	answer := httptest.NewRecorder()
	c.to.handler.ServeHTTP(answer, c.request())
	res := answer.Result()
	if res.StatusCode == http.StatusOK {
		w.served(c, answer.Body.Bytes())
	}
	return res
}

// show records that a host fetched an entry and must send a receipt. One
// receipt per entry is enough, even if the entry is fetched again because an
// earlier one needs a retry.
func (h *host) show(at *relay, e relayapi.Entry) {
	id := entryID{at, strings.Clone(e.StreamID)} // do not retain the page
	again := h.fetches[id] > 0
	h.shown[id] = e.Packet
	h.fetches[id]++
	if p, err := packet.DecodeValue(e.Packet); err == nil && !(again && h.receipted[p.MessageID]) {
		delete(h.receipted, p.MessageID)
		delete(h.routeless, p.MessageID)
	}
}

func (c *call) request() *http.Request {
	r := httptest.NewRequest(c.method, c.url.String(), bytes.NewReader(c.body))
	r.Header = c.header.Clone()
	r.RemoteAddr = fmt.Sprintf("198.51.%d.1:1", c.from.n) // each host has its own client network
	return r
}

// served records which inbox entries were served and which were removed.
func (w *world) served(c *call, body []byte) {
	h := c.from
	switch c.url.Path {
	case "/v1/inbox":
		if c.url.Query().Get("limit") == "1" {
			return // only a clock check; the entries are ignored
		}
		since := c.url.Query().Get("since")
		entries, err := relayapi.ParseInboxPage(body, since)
		if err != nil {
			w.violate("a page can be read", "07#inbox", "%v", err)
		}
		// Entries that are no longer served have expired.
		for id := range h.shown {
			if id.at == c.to && (since == relayapi.Dash || wire.CompareStreamIDs(id.id, since) > 0) {
				delete(h.shown, id)
			}
		}
		h.awaited[c.to] = len(entries) > 0
		if len(entries) == wire.MaxInboxPage {
			w.count("full page")
		}
		for _, e := range entries {
			h.show(c.to, e)
		}
	case "/v1/unregister":
		h.unregistered[c.to], h.withdrew = true, true
		maps.DeleteFunc(h.shown, func(id entryID, _ wire.Value) bool { return id.at == c.to }) // the queue is gone
	case "/v1/register":
		delete(h.unregistered, c.to)
	case relayapi.BatchPath:
		for _, entry := range c.entries {
			w.served(entry, nil)
		}
	case "/v1/send":
		if send, err := relayapi.DecodeSend(c.body); err == nil {
			w.other(send.Packet.To).awaited[c.to] = true
		}
	case "/v1/inbox/ack":
		for id := range h.shown {
			if id.at == c.to && wire.CompareStreamIDs(id.id, c.url.Query().Get("through")) <= 0 {
				delete(h.shown, id)
			}
		}
	}
}

// release delivers a randomly chosen delayed request.
func (w *world) release() {
	if len(w.late) == 0 {
		return
	}
	i := w.rand.IntN(len(w.late))
	c := w.late[i]
	w.late = append(w.late[:i], w.late[i+1:]...)
	res := w.serve(c)
	w.note("   late: %s: %d", c, res.StatusCode)
	_ = res.Body.Close()
}
