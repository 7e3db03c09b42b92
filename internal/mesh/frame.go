package mesh

import (
	"crypto/sha256"
	"errors"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/custody"
)

const (
	// signingContext is the ML-DSA context of link proofs and control frames. It
	// cannot equal a core action or the ID of an official profile.
	signingContext = "urn:ace-toolkit:mesh:1"

	packetPrefix = "__ACE_PKT__"

	// The reserved metadata keys.
	requestKey   = "__custody"
	signatureKey = "__ctrl_sig"
	seqKey       = "__ctrl_seq"

	maxFrameBytes         = wire.MaxSendBodyBytes
	maxMetadataEntries    = 8
	maxMetadataKeyBytes   = 64
	maxMetadataValueBytes = 8192
	maxMetadataBytes      = 16384
)

// frame is the unit that links carry: a packet or a custody receipt, with the
// fields that route it.
//
// A frame never contains a deposit request. decodeFrame returns the request
// separately and only encodeDeposit writes one, so no forwarded or stored copy
// can carry it past the first hop.
type frame struct {
	id, sender, recipient string
	ttl, hops             int64
	timestampMS           int64
	content               string
	metadata              wire.Value // an object of strings
}

func packetFrame(p *packet.Packet, ttl int, nowMS int64) *frame {
	return &frame{
		id: p.MessageID, sender: p.From, recipient: p.To, ttl: int64(ttl), timestampMS: nowMS,
		content: packetPrefix + string(p.Raw()), metadata: wire.NewObject(),
	}
}

func decodeFrame(data []byte) (*frame, custody.Request, error) {
	v, err := wire.ParseSparse(data, 1, wire.Keep{Depth: 1, Members: maxMetadataEntries + 1})
	if err != nil {
		return nil, custody.Request{}, err
	}
	r := wire.NewReader(v, "frame")
	f := &frame{
		// Cloned, because caches and records keep them without the frame's text.
		id:          strings.Clone(r.Matching("id", "a message ID", wire.IsMessageID)),
		sender:      strings.Clone(r.ACEID("sender")),
		recipient:   strings.Clone(r.ACEID("recipient")),
		ttl:         r.Int("ttl"),
		hops:        r.Int("hop_count"),
		timestampMS: r.Int("timestamp"),
		content:     r.String("content"),
		metadata:    r.Value("metadata"),
	}
	switch {
	case f.sender == f.recipient:
		r.Fail("sender and recipient are the same")
	case f.ttl < 1 || f.ttl > 255 || f.hops > 255:
		r.Fail("ttl or hop_count is out of range")
	case !validMetadata(f.metadata):
		r.FailMember("metadata", "is not a bounded object of strings")
	}
	if err := r.Close(); err != nil {
		return nil, custody.Request{}, err
	}
	_, requested := f.metadata.Get(requestKey)
	request := custody.Request{Present: requested, Token: strings.Clone(f.meta(requestKey))}
	f.metadata = f.metadata.Without(requestKey)
	return f, request, nil
}

func validMetadata(v wire.Value) bool {
	total := 0
	for _, m := range v.Members() {
		value, ok := m.Value.AsString()
		if !ok || m.Key == "" || len(m.Key) > maxMetadataKeyBytes || len(value) > maxMetadataValueBytes {
			return false
		}
		total += len(m.Key) + len(value)
	}
	return v.Kind() == wire.Object && len(v.Members()) <= maxMetadataEntries && total <= maxMetadataBytes
}

func (f *frame) meta(key string) string {
	v, _ := f.metadata.Get(key)
	text, _ := v.AsString()
	return text
}

// encode returns the frame's canonical JSON.
func (f *frame) encode() []byte {
	return wire.NewObject(
		wire.M("id", wire.NewString(f.id)),
		wire.M("sender", wire.NewString(f.sender)),
		wire.M("recipient", wire.NewString(f.recipient)),
		wire.M("ttl", wire.NewInt(f.ttl)),
		wire.M("hop_count", wire.NewInt(f.hops)),
		wire.M("timestamp", wire.NewInt(f.timestampMS)),
		wire.M("content", wire.NewString(f.content)),
		wire.M("metadata", f.metadata),
	).AppendCanonical(make([]byte, 0, len(f.content)+512))
}

// encodeDeposit encodes one of the node's own frames with a deposit request.
func (f frame) encodeDeposit() []byte {
	f.metadata = f.metadata.With(requestKey, wire.NewString(custody.Token))
	return f.encode()
}

// frameKey identifies the bytes of one attempt. A key of the message ID alone
// would suppress the sender's retries, and anyone who saw the ID could block the
// message with a junk frame.
type frameKey [sha256.Size]byte

func (f *frame) key() frameKey { return sha256.Sum256(wire.EncodePayload(f.sender, f.id, f.content)) }

func (f *frame) isPacket() bool { return strings.HasPrefix(f.content, packetPrefix) }

// packet returns the packet in the frame. Like a relay (07#send step 1), it
// checks the packet's form and not its signature.
func (f *frame) packet() (*packet.Packet, error) {
	text, ok := strings.CutPrefix(f.content, packetPrefix)
	raw := []byte(text)
	if _, rest, canonical := packet.CutEnvelope(raw); !ok || !canonical || len(rest) > 0 {
		return nil, errors.New("the frame does not contain a packet in canonical form")
	}
	p, err := packet.Decode(raw)
	if err != nil {
		return nil, err
	}
	if p.MessageID != f.id || p.From != f.sender || p.To != f.recipient {
		return nil, errors.New("the frame and its packet have different IDs")
	}
	return p, nil
}

// controlFrame returns a signed frame for a direct neighbour.
func controlFrame(id *kel.Identity, recipient, content string, nowMS int64) (*frame, error) {
	t := id.SigningTime(nowMS / 1000)
	f := &frame{
		id: suite.NewMessageID(), sender: id.ACEID(), recipient: recipient, ttl: 1,
		timestampMS: max(nowMS, t*1000), content: content,
	}
	sig, err := id.Sign(signingContext, t, f.controlPayload())
	if err != nil {
		return nil, err
	}
	f.metadata = wire.NewObject(
		wire.M(signatureKey, wire.NewString(wire.EncodeBase64(sig.Value))),
		wire.M(seqKey, wire.NewString(wire.Decimal(sig.Seq))),
	)
	return f, nil
}

func (f *frame) controlPayload() []byte {
	return wire.EncodePayload("ctrl", f.id, f.recipient, f.content, wire.Decimal(f.timestampMS))
}

// signedBy verifies the signature of a control frame.
func (f *frame) signedBy(sender *kel.State, now int64) bool {
	value, err1 := wire.DecodeBase64(f.meta(signatureKey))
	seq, err2 := strconv.ParseInt(f.meta(seqKey), 10, 64)
	if err1 != nil || err2 != nil || strconv.FormatInt(seq, 10) != f.meta(seqKey) {
		return false
	}
	sig := wire.Signature{Seq: seq, Value: value}
	return sender.VerifySignature(signingContext, sig, f.timestampMS/1000, now, f.controlPayload(), fault.InvalidSignature) == nil
}

// Details is what a custodian can read of a stored frame, beyond its record.
type Details struct {
	TTL      int64         `json:"ttl"`
	HopCount int64         `json:"hop_count"`
	Packet   PacketDetails `json:"packet"`
}

// PacketDetails are the unencrypted fields of a packet. They are not verified.
type PacketDetails struct {
	SignedAt     int64  `json:"signed_at"`
	Prekey       string `json:"prekey"`
	PayloadBytes int    `json:"payload_bytes"`
	Seq          int64  `json:"seq"`
}

// Describe reads a frame from the custody store. Code: invalid_packet.
func Describe(data []byte) (Details, error) {
	f, _, err := decodeFrame(data)
	if err != nil {
		return Details{}, fault.Wrap(fault.InvalidPacket, err)
	}
	p, err := f.packet()
	if err != nil {
		return Details{}, fault.Wrap(fault.InvalidPacket, err)
	}
	return Details{f.ttl, f.hops, PacketDetails{p.Timestamp, p.Prekey, len(p.Payload), p.Signature.Seq}}, nil
}
