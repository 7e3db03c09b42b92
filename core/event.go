package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// Values of Event.Kind.
const (
	EventMessage        = "message"
	EventReceipt        = "receipt"
	EventContactRequest = "contact_request"
	EventContact        = "contact" // the admission table changed
	EventDropped        = "dropped"
	EventWithheld       = "withheld" // the policy quarantined a message
	EventConnection     = "connection"
	EventRelay          = "relay" // the connection to one of several relays changed
	EventBacklog        = "backlog"
	EventCursor         = "cursor"
)

// Event is a notification from [Endpoint.Pull], [Endpoint.Listen] or
// [Endpoint.Poll]. Events are reported in order, after the change they describe
// is stored. Only the field that matches Kind is set.
type Event struct {
	Kind       string
	Message    *Message
	Receipt    *ReceiptEvent
	Request    *ContactRequest
	Contact    *Contact
	Dropped    *DroppedEvent
	Withheld   *WithheldEvent
	Connection *ConnectionEvent
	Relay      *ConnectionEvent
	Backlog    *BacklogEvent
	Cursor     string // for EventCursor, the stream ID of the last processed relay inbox entry
}

// ReceiptEvent reports a receipt that gave an outgoing message its final
// outcome.
type ReceiptEvent struct {
	MessageID, From, Outcome, Code string
	At                             int64
	Entry                          Outgoing // the outbox entry after the receipt was applied
}

// DroppedEvent reports a packet that was dropped, rejected, or quarantined after
// repeated failures. Code is the reason.
type DroppedEvent struct {
	MessageID, From, Code string

	// Type is the type of a rejected message, and Member the path of the first member of its
	// body that is at fault. Each is "" if it is unknown. The sender may have chosen both.
	Type, Member string
}

// WithheldEvent reports a message that the policy quarantined. It omits the
// body; see [Endpoint.Withheld].
type WithheldEvent struct{ MessageID, From, Type string }

// ConnectionEvent reports the state of a connection. While it is "reconnecting",
// nothing arrives until the next try. While it is "refetching", messages still
// arrive, and an earlier entry will be fetched again.
//
// In an EventConnection it is the overall state, which is "connected" while any of
// the identity's relays is. An identity with several relays also gets an EventRelay
// for each change at one of them.
type ConnectionEvent struct {
	State     string // connected, reconnecting or refetching
	InSeconds int64  // delay until the next try
	Reason    string
	Relay     string // URL of the relay that caused the event
}

// BacklogEvent reports how many entries were waiting at the relay. Listen and
// Poll report it once, after reading the first page and before processing it.
type BacklogEvent struct {
	// Cursor is the last stream ID processed by an earlier Listen or Pull that
	// exited cleanly, or "".
	Cursor  string
	Waiting int  // entries on the first page of the inbox
	More    bool // the page is full, so more entries may be waiting
}

// emit reports the events of one result. It ignores store read errors, because
// the result is already durable.
func (e *Endpoint) emit(ctx context.Context, r delivery.Result, on func(Event)) {
	if r.Pairing {
		e.notePairing()
	}
	if r.Pairing || r.Contact != nil {
		e.features.WantTurn()
	}
	if on == nil {
		return
	}
	var events []Event
	_ = e.store.View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		events, err = eventsOf(tx, r)
		return err
	})
	for _, event := range events {
		on(event)
	}
}

// eventsOf converts a delivery result to events. It skips records that do not
// decode, which is unexpected because they were just stored.
func eventsOf(tx *store.Tx, r delivery.Result) (events []Event, err error) {
	if r.Transfer {
		return nil, nil
	}
	name, err := tx.Name(r.From)
	if err != nil {
		return nil, err
	}
	if r.Message != nil {
		if m, err := linkedMessageOf(tx, *r.Message, name); err == nil {
			events = append(events, Event{Kind: EventMessage, Message: &m})
		}
	}
	if w := r.Withheld; w != nil {
		events = append(events, Event{Kind: EventWithheld, Withheld: &WithheldEvent{MessageID: w.MessageID, From: w.Peer, Type: w.Type}})
	}
	if r.Receipt != nil {
		if out, err := outgoingOf(r.Receipt.Entry, name); err == nil {
			if out.ThreadID != "" { // every post has one
				if out.PostID, err = tx.PostIDOf(out.To, out.MessageID); err != nil {
					return nil, err
				}
			}
			body := r.Receipt.Body
			events = append(events, Event{Kind: EventReceipt, Receipt: &ReceiptEvent{
				MessageID: body.MessageID, From: r.From, Outcome: body.Outcome, Code: body.Code, At: r.Receipt.At, Entry: out,
			}})
		}
	}
	if r.Request != nil {
		if q, err := requestOf(*r.Request); err == nil {
			events = append(events, Event{Kind: EventContactRequest, Request: &q})
		}
	}
	if r.Contact != nil {
		c, err := contactOf(tx, *r.Contact)
		if err != nil {
			return events, err
		}
		events = append(events, Event{Kind: EventContact, Contact: &c})
	}
	switch r.Outcome {
	case delivery.Dropped, delivery.Rejected, delivery.Quarantined:
		events = append(events, Event{Kind: EventDropped, Dropped: &DroppedEvent{
			MessageID: r.MessageID,
			From:      r.From,
			Code:      string(r.Code),
			Type:      r.Type,
			Member:    r.Member,
		}})
	}
	return events, nil
}
