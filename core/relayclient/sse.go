package relayclient

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// maxEventBytes limits each event's data and each line. An event wraps a packet
// that the relay received in at most MAX_SEND_BODY_BYTES.
const maxEventBytes = wire.MaxSendBodyBytes

var errEventTooLong = errors.New("an event or line of the stream is longer than a packet can be")

// StreamEvent is one dispatched Server-Sent Event.
type StreamEvent struct {
	Type  string // "message" when the stream names none
	ID    string
	HasID bool
	Data  []byte
}

// EventReader parses Server-Sent Events. Lines end with CR, LF or CRLF. An event
// is returned only if it has a data field, and its id and event fields do not
// carry over to the next one (07#client-rules). A leading byte order mark and
// U+0000 in an id, which chapter 07 does not cover, follow the Server-Sent
// Events standard.
type EventReader struct {
	src     *bufio.Reader
	line    []byte
	data    []byte // holds the data of the last event; it takes turns with line
	started bool   // the first line is read
	afterCR bool   // an LF that comes next belongs to the line end before
}

// NewEventReader returns a reader of the stream src.
func NewEventReader(src io.Reader) *EventReader {
	return &EventReader{src: bufio.NewReaderSize(src, 32<<10)}
}

// Next returns the next event. At the end of the stream it discards any
// incomplete event and returns io.EOF. It fails on a read error, or if an event
// or line exceeds 2162688 bytes.
func (r *EventReader) Next() (StreamEvent, error) {
	e, err := r.borrow()
	e.Data = append([]byte(nil), e.Data...)
	return e, err
}

// borrow is Next with data that is valid only until the next call.
func (r *EventReader) borrow() (StreamEvent, error) {
	var e StreamEvent
	dispatch := false
	for {
		line, err := r.next()
		if err != nil {
			return StreamEvent{}, err
		}
		if len(line) == 0 {
			if dispatch {
				return e.named(), nil
			}
			e = StreamEvent{}
			continue
		}
		field, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "event":
			e.Type = string(value)
		case "id":
			e.setID(string(value))
		case "data":
			if dispatch {
				e.Data = append(append(e.Data, '\n'), value...)
			} else {
				e.Data, r.data, r.line = value, r.line, r.data
			}
			dispatch = true
			if len(e.Data) > maxEventBytes {
				return StreamEvent{}, errEventTooLong
			}
		}
	}
}

func (e StreamEvent) named() StreamEvent {
	if e.Type == "" {
		e.Type = relayapi.EventMessage
	}
	return e
}

func (e *StreamEvent) setID(id string) {
	if !strings.Contains(id, "\x00") {
		e.ID, e.HasID = id, true
	}
}

// next returns the next line without its end, valid until the next call.
func (r *EventReader) next() ([]byte, error) {
	r.line = r.line[:0]
	for {
		chunk, err := r.chunk()
		if err != nil {
			return nil, err
		}
		if r.afterCR {
			r.afterCR = false
			if chunk[0] == '\n' {
				r.discard(1)
				continue
			}
		}
		end := len(chunk)
		for _, c := range []byte("\n\r") { // bytes.IndexAny is many times slower
			if i := bytes.IndexByte(chunk[:end], c); i >= 0 {
				end = i
			}
		}
		if len(r.line)+end > maxEventBytes+len("data: ") {
			return nil, errEventTooLong
		}
		r.line = append(r.line, chunk[:end]...)
		if end == len(chunk) {
			r.discard(end)
			continue
		}
		// A CR ends the line at once: waiting for an LF would hold the event
		// back until the next one.
		r.afterCR = chunk[end] == '\r'
		r.discard(end + 1)
		return r.withoutMark(), nil
	}
}

// chunk returns what is buffered, reading when nothing is.
func (r *EventReader) chunk() ([]byte, error) {
	if _, err := r.src.Peek(1); err != nil {
		return nil, err
	}
	return r.src.Peek(r.src.Buffered())
}

// discard drops n buffered bytes, which cannot fail.
func (r *EventReader) discard(n int) { _, _ = r.src.Discard(n) }

// withoutMark removes the byte order mark of the first line.
func (r *EventReader) withoutMark() []byte {
	if r.started {
		return r.line
	}
	r.started = true
	return bytes.TrimPrefix(r.line, []byte("\ufeff"))
}
