package relayapi

import (
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
)

// SendRequest is the decoded body of POST /v1/send (07#send step 1). The
// packet's time and the permit have not been checked.
type SendRequest struct {
	Packet    packet.Envelope
	HasPermit bool
	// Permit is the unverified permit as canonical JSON. It may be incomplete if
	// it cannot be a valid permit. The caller must not change it.
	Permit []byte
}

// DecodeSend reads the body of POST /v1/send and decodes its packet (07#send
// step 1, 03#decoding). The caller must limit body to MAX_SEND_BODY_BYTES.
//
// A body in the form of [SendBody], with its members in either order, is read in
// one pass without copying. The result then shares memory with body, which must
// not change. Any other form takes a small multiple of its size.
//
// Codes: invalid_argument for a body that is not the closed {packet, permit?},
// unsupported_version, invalid_packet.
func DecodeSend(body []byte) (SendRequest, error) {
	if request, ok := scanSend(body); ok {
		return request, nil
	}
	value, err := parseBody(body, parseSendText)
	if err != nil {
		return SendRequest{}, err
	}
	send, err := ParseSend(value)
	if err != nil {
		return SendRequest{}, err
	}
	p, err := packet.DecodeValue(send.Packet)
	if err != nil {
		return SendRequest{}, err
	}
	request := SendRequest{Packet: p.Envelope(), HasPermit: send.HasPermit}
	if send.HasPermit {
		request.Permit = send.Permit.Canonical()
	}
	return request, nil
}

// sendShape covers every valid body of POST /v1/send. Such a body has no arrays,
// and its deepest objects (encryption and the signatures) are at depth 2. The
// widest is the packet with seven members, so a truncated object keeps an
// unknown one. ace is always kept, because the version decides the error code.
var sendShape = wire.Keep{Depth: 2, Members: 8, Name: "ace"}

func parseSendText(text []byte, maxDepth int) (wire.Value, error) {
	return wire.ParseSparse(text, maxDepth, sendShape)
}

// scanSend is the fast path for a body whose parts are canonical. It returns
// false for any other.
func scanSend(body []byte) (SendRequest, bool) {
	s := sendScanner{rest: body}
	switch {
	case s.next(`{"packet":`):
		s.packet()
		if s.next(`,"permit":`) {
			s.permit()
		}
	case s.next(`{"permit":`):
		s.permit()
		if !s.next(`,"packet":`) {
			return SendRequest{}, false
		}
		s.packet()
	}
	return s.request, !s.failed && s.request.Packet.Raw != nil && string(s.rest) == "}"
}

type sendScanner struct {
	rest    []byte
	failed  bool
	request SendRequest
}

// next reads piece if it comes next.
func (s *sendScanner) next(piece string) bool {
	if len(s.rest) < len(piece) || string(s.rest[:len(piece)]) != piece {
		return false
	}
	s.rest = s.rest[len(piece):]
	return true
}

func (s *sendScanner) packet() {
	envelope, rest, ok := packet.CutEnvelope(s.rest)
	s.request.Packet, s.rest = envelope, rest
	s.failed = s.failed || !ok
}

// permit reads a canonical object with the shape of a permit
// (05#delivery-permits). Its values are checked at 07#send step 4.
func (s *sendScanner) permit() {
	scan := wire.NewScanner(s.rest)
	scan.Int(`{"expiresAt":`)
	scan.Int(`,"issuedAt":`)
	scan.Plain(`,"issuer":"`)
	scan.Plain(`","signature":{"scheme":"`)
	scan.Int(`","seq":`)
	scan.Plain(`,"value":"`)
	scan.Plain(`"},"subject":"`)
	scan.Skip(`"}`)
	rest, ok := scan.Rest()
	if !ok {
		s.failed = true
		return
	}
	end := len(s.rest) - len(rest)
	s.request.HasPermit, s.request.Permit = true, s.rest[:end:end]
	s.rest = rest
}
