package relaysvc

import (
	"context"
	"errors"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// metricPrefix begins the name of every metric.
const metricPrefix = "ace_relay_"

// mediaMetrics is the media type of GET /metrics.
const mediaMetrics = "text/plain; version=0.0.4; charset=utf-8"

// Results of a send, the label of ace_relay_send_total.
const (
	sendQueued = iota
	sendDuplicate
	sendNotPermitted
	sendInboxFull
	sendRateLimited
	sendInvalid
	sendFailed
	sendResults
)

var sendResult = [sendResults]string{"queued", "duplicate", "not_permitted", "inbox_full", "rate_limited", "invalid", "failed"}

// Kinds of event on a listen stream, the label of
// ace_relay_listen_events_total.
const (
	eventConnected = iota
	eventCatchup
	eventMessage
	eventDrain
	eventHeartbeat
	eventKinds
)

var eventKind = [eventKinds]string{"connected", "catchup", "message", "drain", "heartbeat"}

// Outcomes of a verified signature and of a wake.
const (
	outcomeOK = iota
	outcomeFailed
	outcomes
)

var outcome = [outcomes]string{"ok", "failed"}

// metrics holds the relay's instruments, which are safe for concurrent use. No
// label contains an identity, a handle or an address. Every label value comes
// from this file, the route tables or 07#errors.
type metrics struct {
	started   int64                    // Unix seconds
	routes    map[string]*routeMetrics // by label; not changed after newMetrics
	sends     [sendResults]counter
	commit    *histogram // seconds until an accepted packet is durable
	acks      counter    // accepted acknowledgements
	events    [eventKinds]counter
	lag       *histogram        // seconds from the queueing of an entry to its event
	verified  [outcomes]counter // signatures
	verify    *histogram        // seconds for one signature
	replays   counter
	skews     counter // requests refused for their timestamp
	wakes     [outcomes]counter
	decisions counter      // committed store operations
	fsync     *histogram   // seconds to sync one batch
	write     *histogram   // seconds for the whole transaction of one batch
	kelEvents atomic.Int64 // of the longest KEL seen
	store     storeWatch
}

// routeMetrics holds the instruments of one route.
type routeMetrics struct {
	label   string
	codes   map[fault.Code]*counter // not changed after newMetrics
	seconds *histogram
}

// Label values in addition to the codes of 07#errors: success, and a client that
// disconnected before the response.
const (
	codeOK   fault.Code = "ok"
	codeGone fault.Code = "client_gone"
)

// labelOther is the route label of requests that match no route.
const labelOther = "other"

func newMetrics(now int64) *metrics {
	m := &metrics{
		started: now,
		routes:  map[string]*routeMetrics{},
		commit:  newHistogram(.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5),
		lag:     newHistogram(.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10),
		verify:  newHistogram(.00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025),
		fsync:   newHistogram(.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1),
		write:   newHistogram(.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1),
	}
	labels := []string{labelOther}
	for _, table := range []map[string]route{routes, wakeRoutes, uploadRoutes, lookups, operations} {
		for key := range table {
			labels = append(labels, key)
		}
	}
	for _, label := range labels {
		m.routes[label] = newRouteMetrics(label)
	}
	return m
}

func newRouteMetrics(label string) *routeMetrics {
	r := &routeMetrics{
		label:   label,
		codes:   map[fault.Code]*counter{codeOK: {}, codeGone: {}},
		seconds: newHistogram(.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10),
	}
	for code := range relayapi.Statuses() {
		r.codes[code] = &counter{}
	}
	return r
}

// route returns the instruments of the route of a request.
func (m *metrics) route(method, path string) *routeMetrics {
	if r, ok := m.routes[method+" "+path]; ok {
		return r
	}
	if r, ok := m.routes[method+" "+path[:strings.LastIndexByte(path, '/')+1]]; ok {
		return r
	}
	return m.routes[labelOther]
}

// refused updates the relay-wide counters for a refusal.
func (m *metrics) refused(code fault.Code) {
	switch code {
	case relayapi.Replay:
		m.replays.Inc()
	case fault.StaleTimestamp:
		m.skews.Inc()
	}
}

// checked records a signature check that began at start. It ignores errors that
// occur before the signature is verified.
func (m *metrics) checked(start time.Time, err error) {
	switch {
	case err == nil:
		m.verified[outcomeOK].Inc()
	case errors.Is(err, fault.InvalidSignature):
		m.verified[outcomeFailed].Inc()
	default:
		return
	}
	m.verify.Since(start)
}

// sendRefused counts a send that was not accepted.
func (m *metrics) sendRefused(code fault.Code) {
	result := sendInvalid
	switch code {
	case fault.NotPermitted:
		result = sendNotPermitted
	case relayapi.RecipientInboxFull:
		result = sendInboxFull
	case relayapi.RateLimited:
		result = sendRateLimited
	case relayapi.InternalError, codeGone:
		result = sendFailed
	}
	m.sends[result].Inc()
}

// serveMetrics is GET /metrics (07#operations). Code: rate_limited (too many
// concurrent responses), only on the public listener.
func (s *Server) serveMetrics(w http.ResponseWriter, r *request) error {
	if s.ops == nil {
		if !s.answers.take(r.Context(), metricsBytes, bodyMemoryWait) {
			return errNoMemory
		}
		defer s.answers.give(metricsBytes)
		defer s.answers.track(metricsBytes, func() { _ = http.NewResponseController(w).SetWriteDeadline(longAgo) })()
	}
	w.Header().Set("Content-Type", mediaMetrics)
	_, _ = w.Write([]byte(s.exposition(r.Context(), r.now)))
	return nil
}

// metricsBytes is the maximum size of the metrics page.
const metricsBytes = 80 << 10

// exposition returns the page of GET /metrics.
func (s *Server) exposition(ctx context.Context, now int64) string {
	var e exposition
	s.metrics.writeRequests(&e)
	s.metrics.writeDelivery(&e)
	s.metrics.writeChecks(&e)
	s.writeStore(ctx, &e, now)
	s.writeDisk(&e)
	s.writeUploads(&e)
	s.writeState(&e)
	return e.String()
}

func (m *metrics) writeRequests(e *exposition) {
	var all []*routeMetrics
	for _, r := range m.routes {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *routeMetrics) int { return strings.Compare(a.label, b.label) })
	requests := e.family("requests_total", "counter", "Requests by route and error code; the code is ok for success.")
	for _, r := range all {
		for _, code := range sortedCodes(r.codes) {
			if n := r.codes[code].value(); n > 0 || code == codeOK {
				requests.add(n, "route", r.label, "code", string(code))
			}
		}
	}
	seconds := e.family("request_seconds", "histogram", "Request duration by route, excluding streams.")
	for _, r := range all {
		seconds.histogram(r.seconds, "route", r.label)
	}
}

func sortedCodes(codes map[fault.Code]*counter) []fault.Code {
	var all []fault.Code
	for code := range codes {
		all = append(all, code)
	}
	slices.Sort(all)
	return all
}

func (m *metrics) writeDelivery(e *exposition) {
	writeLabelled(e, "send_total", "Sends by result.", "result", sendResult[:], m.sends[:])
	e.histogram("send_commit_seconds", "Time for an accepted packet to become durable.", m.commit)
	e.counter("inbox_ack_total", "Accepted acknowledgements.", &m.acks)
	writeLabelled(e, "listen_events_total", "Events written to listen streams by kind.", "kind", eventKind[:], m.events[:])
	e.histogram("listen_lag_seconds", "Time from the queueing of an entry to its event on an open stream.", m.lag)
	writeLabelled(e, "wakes_total", "Wakes sent to gateways by result.", "result", outcome[:], m.wakes[:])
}

func (m *metrics) writeChecks(e *exposition) {
	writeLabelled(e, "sig_verify_total", "Verified signatures by result.", "result", outcome[:], m.verified[:])
	e.histogram("sig_verify_seconds", "Time to verify a signature.", m.verify)
	e.counter("replay_total", "Requests refused because their nonce was used before.", &m.replays)
	e.counter("clock_skew_rejects_total", "Requests refused because their timestamp is outside its window.", &m.skews)
}

func writeLabelled(e *exposition, name, help, label string, values []string, counters []counter) {
	f := e.family(name, "counter", help)
	for i, value := range values {
		f.add(counters[i].value(), label, value)
	}
}

// writeState writes the gauges that need no access to the store.
func (s *Server) writeState(e *exposition) {
	draining := 0.0
	if s.draining() {
		draining = 1
	}
	e.gauge("draining", "1 while the relay is shutting down.", draining)
	e.gauge("listen_streams", "Open listen streams.", float64(s.hub.count()))
	e.gauge("listen_streams_limit", "Maximum number of listen streams.", float64(s.limits().Streams))
	e.gauge("connections", "Open connections of the main listener.", float64(s.connections.count()))
	e.gauge("connections_limit", "Maximum number of connections.", float64(s.connections.most()))
	certificate, _ := s.Operator().Certificate()
	e.gauge("certificate_expiry_timestamp_seconds", "Unix time at which the TLS certificate expires; 0 without one.", float64(certificate.Expires))
	e.family("build_info", "gauge", "Always 1; the labels give the version.").
		add(1, "version", buildVersion(), "go", runtime.Version())
	e.gauge("start_time_seconds", "Unix time at which the relay started.", float64(s.metrics.started))
}

// buildVersion returns the version of the program, from its build.
func buildVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "devel"
	}
	return info.Main.Version
}
