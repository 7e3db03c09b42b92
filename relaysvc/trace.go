package relaysvc

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Event is one step of a development relay; see Config.Trace. A field that does not apply
// is zero.
type Event struct {
	Kind string
	// From is the sender of a packet, or else the caller. In a refusal, it is unverified.
	From, To             string
	FromHandle, ToHandle string // at this relay
	MessageID            string
	Size                 int        // of the packet, in bytes
	Code                 fault.Code // of a refusal
	// Detail has the check that failed, or a remark. It may quote the client.
	Detail string
}

// The values of Event.Kind.
const (
	EventRegistered   = "registered"
	EventUnregistered = "unregistered"
	EventPacket       = "packet"       // the packet is queued
	EventAcknowledged = "acknowledged" // its recipient has removed it from the queue
	EventRefused      = "refused"
	EventMissing      = "missing" // a lookup has found nothing
	EventChaos        = "chaos"   // a request has failed on purpose
)

func (s *Server) tracing() bool { return s.config.Trace != nil }

// inTraceOrder calls f. A traced relay runs one such call at a time. Otherwise a fast
// recipient's receipt and acknowledgement would be reported before the packet.
func (s *Server) inTraceOrder(f func()) {
	if s.tracing() {
		s.traceOrder.Lock()
		defer s.traceOrder.Unlock()
	}
	f()
}

// trace adds the handles to events and reports them.
func (s *Server) trace(ctx context.Context, events ...Event) {
	if !s.tracing() {
		return
	}
	for _, e := range events {
		e.FromHandle = s.handleOf(ctx, e.From)
		e.ToHandle = s.handleOf(ctx, e.To)
		s.config.Trace(e)
	}
}

func (s *Server) handleOf(ctx context.Context, aceID string) string {
	if aceID == "" {
		return ""
	}
	account, _ := s.db.Account(context.WithoutCancel(ctx), aceID) // an unknown identity has none
	return account.Handle
}

// packetEvent describes a packet that the relay has decoded before.
func packetEvent(kind string, raw []byte) Event {
	p, err := packet.Decode(raw)
	if err != nil {
		return Event{Kind: kind, Size: len(raw)}
	}
	return Event{Kind: kind, From: p.From, To: p.To, MessageID: p.MessageID, Size: len(raw)}
}

// tracedError is a refusal with the facts that only the trace shows.
type tracedError struct {
	error
	event Event
}

func (e tracedError) Unwrap() error { return e.error }

// withCaller adds the verified author of a document to its refusal.
func withCaller(err error, aceID string) error { return tracedError{err, Event{From: aceID}} }

// traceSend reports an accepted packet. For a refused one, it returns err with the facts for
// traceRefusal.
func (s *Server) traceSend(r *request, send relayapi.SendRequest, err error) error {
	if !s.tracing() {
		return err
	}

	event := packetEvent(EventPacket, send.Packet.Raw)
	if err != nil {
		event.Detail = s.failedCheck(r, send, err)
		return tracedError{err, event}
	}

	if !send.HasPermit {
		event.Detail = "without a permit"
	}
	s.trace(r.Context(), event)
	return nil
}

// traceRefusal reports a request, or an entry of a batch, that was refused with code.
func (s *Server) traceRefusal(r *http.Request, code fault.Code, err error) {
	clientLeft := code == relayapi.InternalError && r.Context().Err() != nil
	if !s.tracing() || clientLeft {
		return
	}

	traced, _ := errors.AsType[tracedError](err)
	event := traced.event
	event.Kind = EventRefused
	event.Code = code
	if caller := r.Header.Get(headerCaller); event.From == "" && wire.IsACEID(caller) {
		event.From = caller
	}

	switch {
	case code == fault.UnknownPeer: // every first publication starts with such lookups
		event = Event{Kind: EventMissing, Detail: requestLine(r)}
	case event.Detail == "":
		event.Detail = requestLine(r) + ": " + describeRefusal(err)
	}
	s.trace(r.Context(), event)
}

func requestLine(r *http.Request) string {
	return fmt.Sprintf("%.10s %.120s", r.Method, r.URL.EscapedPath())
}

// acknowledgedPackets describes the packets that an acknowledgement is about to delete.
func (s *Server) acknowledgedPackets(r *request, c caller, through string) (events []Event) {
	if !s.tracing() {
		return nil
	}

	const pageEntries = 100
	span := relaydb.Span{
		ACEID:       c.ACEID,
		Incarnation: c.Incarnation,
		Entries:     pageEntries,
		Bytes:       wire.MaxPageBytes,
		Now:         r.now,
	}
	for {
		before := len(events)
		more, err := s.db.Entries(r.Context(), span, func(e relaydb.Entry) bool {
			if wire.CompareStreamIDs(e.StreamID, through) > 0 {
				return false
			}
			events = append(events, packetEvent(EventAcknowledged, e.Packet))
			span.After = e.StreamID
			return true
		})
		if err != nil || !more || len(events) == before {
			return events // a trace never fails a request
		}
	}
}
