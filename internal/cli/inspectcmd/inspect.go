package inspectcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type inspectOptions struct {
	asRelay   bool
	recipient string
}

// NewInspectCmd returns ace inspect.
func NewInspectCmd(a *command.Invocation) *cobra.Command {
	var o inspectOptions
	c := &cobra.Command{
		Use:               "inspect FILE|-|MESSAGE_ID --as-relay [--recipient FILE]",
		ValidArgsFunction: a.Complete(1, command.SentValues),
		Short:             "Show what a relay can learn from a packet",
		Long: `Show which parts of a packet a relay can read, what they reveal, and what stays
hidden. This command works offline and changes nothing.

Give a packet as FILE, or - for standard input. For a message in your outbox,
give at least 8 characters of its ID; ace then shows what it recorded about the
latest attempt.

A relay knows the published prekeys of its users. To include that knowledge for
a FILE, pass the recipient's descriptor with --recipient.`,
		Example: `  ace inspect packet.json --as-relay
  ace inspect 0f5c1c0e --as-relay --json`,
	}
	f := c.Flags()
	f.BoolVar(&o.asRelay, "as-relay", false, "show the relay's view (required)")
	f.StringVar(&o.recipient, "recipient", "", "read the recipient's descriptor from `FILE` to identify the kind of prekey")
	return a.Leaf(c, 1, 1, []any{relayView{}}, func(ctx context.Context, args []string) error { return runInspect(ctx, a, args[0], o) })
}

// The kinds of prekey that a relay can distinguish.
const (
	prekeyPublished = "published"
	prekeyPeer      = "peer"
	prekeyUnknown   = "unknown"
)

// relayView is what a relay sees of a packet (06#security-considerations, Relay).
// Unknown values are null: a file does not say where its packet was posted, and
// the outbox does not store packets. If Attempts is above 1, PayloadBytes is a
// lower bound. Reads explains each member, and also client_address, posted_at and
// permit, which are not part of the packet. Hidden lists what a relay cannot read.
type relayView struct {
	MessageID      string       `json:"message_id"`
	From           string       `json:"from"`
	To             string       `json:"to"`
	SignedAt       *int64       `json:"signed_at"`
	PrekeyID       *string      `json:"prekey_id"`
	PrekeyKind     string       `json:"prekey_kind"`
	SignatureSeq   *int64       `json:"signature_seq"`
	PayloadBytes   *int         `json:"payload_bytes"`
	SizeClassBytes *int         `json:"size_class_bytes"`
	Attempts       *int         `json:"attempts"`
	Relay          *string      `json:"relay"`
	Reads          []relayReads `json:"reads"`
	Hidden         []string     `json:"hidden"`
}

// relayReads is one thing that a relay reads and what it reveals.
type relayReads struct {
	Field   string `json:"field"`
	Reveals string `json:"reveals"`
}

func (r relayView) Render(p *view.Page) {
	if len(r.Reads) == 0 {
		p.Line("no relay has seen message %s yet", r.MessageID)
		return
	}
	p.Line("a relay reads:")
	for _, read := range r.Reads {
		p.Line("%s", view.Hang("  ", strings.ReplaceAll(read.Field, "_", " ")+": "+r.value(p, read.Field), p.Columns))
		p.Line("%s", view.Hang("    ", read.Reveals, p.Columns))
	}
	p.Line("a relay cannot read:")
	for _, hidden := range r.Hidden {
		p.Line("%s", view.Hang("  ", hidden, p.Columns))
	}
}

// notRecorded replaces a value that the relay saw but the outbox does not store.
const notRecorded = "not recorded"

// value formats one member of the result.
func (r relayView) value(p *view.Page, field string) string {
	switch field {
	case "message_id":
		return r.MessageID
	case "from":
		return r.From
	case "to":
		return r.To
	case "signed_at":
		if r.SignedAt == nil {
			return notRecorded
		}
		return p.Time(*r.SignedAt)
	case "prekey_id":
		if r.PrekeyID == nil {
			return "none; the latest attempt failed before encryption"
		}
		return *r.PrekeyID + " (" + r.PrekeyKind + ")"
	case "signature_seq":
		return p.NumberOr(r.SignatureSeq, notRecorded)
	case "payload_bytes":
		return r.size()
	case "attempts":
		if r.Relay != nil {
			return fmt.Sprintf("%d, last accepted by %s", *r.Attempts, termtext.Line(*r.Relay))
		}
		return fmt.Sprint(*r.Attempts)
	}
	return "not part of the packet"
}

func (r relayView) size() string {
	switch {
	case r.PayloadBytes == nil:
		return notRecorded
	case r.Attempts != nil && *r.Attempts > 1:
		return fmt.Sprintf("%d or more", *r.PayloadBytes)
	}
	return fmt.Sprintf("%d (up to %d)", *r.PayloadBytes, *r.SizeClassBytes)
}

func runInspect(ctx context.Context, a *command.Invocation, subject string, o inspectOptions) error {
	if !o.asRelay {
		return apperr.Usagef("ace inspect needs --as-relay")
	}
	if isMessageID(subject) {
		if o.recipient != "" {
			return apperr.Usagef("--recipient applies only to a packet in a file; the outbox records the prekey of a message")
		}
		return inspectOutgoing(ctx, a, subject)
	}
	return inspectPacket(a, subject, o.recipient)
}

// isMessageID reports whether an argument is the start of a message ID and not the
// name of a file.
func isMessageID(subject string) bool {
	if !shortid.Valid(userinput.MessageID(subject)) {
		return false
	}
	_, err := os.Lstat(subject)
	return errors.Is(err, fs.ErrNotExist)
}

func inspectPacket(a *command.Invocation, file, recipient string) error {
	p, err := readPacket(a, file)
	if err != nil {
		return err
	}
	view := relayView{
		MessageID: p.MessageID, From: p.From, To: p.To, SignedAt: &p.Timestamp, PrekeyID: &p.Prekey, PrekeyKind: prekeyUnknown,
		SignatureSeq: &p.Signature.Seq,
	}
	view.setSize(len(p.Payload))
	if recipient != "" {
		if view.PrekeyKind, err = prekeyKind(a, p, recipient); err != nil {
			return err
		}
	}
	return a.Print(view.explained())
}

// prekeyKind compares a packet's prekey with the one in the recipient's
// descriptor, as the recipient's relay can.
func prekeyKind(a *command.Invocation, p *packet.Packet, recipient string) (string, error) {
	text, err := a.ReadArg(recipient, wire.MaxPublishedAgentBytes, fault.InvalidAuthorization)
	if err != nil {
		return "", err
	}
	o := descriptor.Options{}
	if a.Options.AllowLoopback {
		o.URLs = wire.Development
	}
	v, err := parseSigned(recipient, text)
	if err != nil {
		return "", err
	}
	d, err := descriptor.VerifyValue(v, a.Now(), o)
	switch {
	case err != nil:
		return "", err
	case d.ACEID != p.To:
		return "", apperr.Usagef("%s is the descriptor of %s, but the packet is addressed to %s", recipient, d.ACEID, p.To)
	case suite.Hex256(d.Prekey) == p.Prekey:
		return prekeyPublished, nil
	}
	return prekeyPeer, nil
}

func inspectOutgoing(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	entry, err := send.New(s).Entry(ctx, typed)
	if err != nil {
		return apperr.SetHint(err, "list your outgoing messages: ace outbox list")
	}
	shown, err := s.Endpoint().Shown(ctx, entry.MessageID)
	if err != nil {
		return err
	}
	return a.Print(viewOfOutgoing(shown))
}

func viewOfOutgoing(s core.Shown) relayView {
	view := relayView{
		MessageID: s.MessageID, From: s.From, To: s.To, PrekeyID: view.OrNull(s.Prekey), PrekeyKind: prekeyUnknown,
		Attempts: &s.Attempts, Relay: view.OrNull(s.Relay), Reads: []relayReads{}, Hidden: []string{},
	}
	if s.Prekey == "" && s.Relay == "" {
		return view
	}
	switch {
	case s.Prekey == "":
	case s.PrekeyIsPeer:
		view.PrekeyKind = prekeyPeer
	default:
		view.PrekeyKind = prekeyPublished
	}
	if s.PlaintextBytes > 0 {
		view.setSize(s.PlaintextBytes + suite.GCMNonceBytes + suite.GCMTagBytes)
	}
	return view.explained()
}

// setSize sets the payload length and its size class, the next power of two.
// Payloads are not padded (03#encryption).
func (r *relayView) setSize(payload int) {
	class := 1 << bits.Len(uint(payload-1))
	r.PayloadBytes, r.SizeClassBytes = &payload, &class
}

// explained adds what each field reveals and what stays hidden.
func (r relayView) explained() relayView {
	r.Reads = []relayReads{
		{"from", "the claimed sender; a relay does not verify the packet's signature"},
		{"to", "the recipient"},
		{"message_id", "a random ID that links all attempts of one message"},
		{"signed_at", "when this attempt was made"},
		{"prekey_id", prekeyReveals[r.PrekeyKind]},
		{"signature_seq", "the log event that authorised the signing key, which shows how often the sender replaced its keys"},
		{"payload_bytes", "the exact length of the content, because it is not padded"},
		{"permit", "that the recipient accepts this sender, and until when; a packet without a permit is a stranger's contact request"},
		{"client_address", "the sender's network address, and which identities share it"},
		{"posted_at", "when the packet was posted, fetched and acknowledged, which shows who replies to whom and how quickly"},
	}
	if r.Attempts != nil {
		r.Reads = append(r.Reads, relayReads{"attempts", "the number of attempts that reached the relay, because they share the message ID"})
	}
	r.Hidden = []string{
		"the message type and its profile",
		"the body, or the content of a contact request or receipt",
		"the thread ID",
		"the peer prekey offered for the reply, and the admission data of a retry",
		"the petnames that the parties use for each other",
	}
	return r
}

// prekeyReveals is what each kind of prekey reveals (06#security-considerations).
var prekeyReveals = map[string]string{
	prekeyPublished: "the recipient's published prekey, so this is a receipt, a contact packet, a retry, or a first attempt by a sender that holds no peer prekey",
	prekeyPeer:      "not the recipient's published prekey; it is an earlier published one, or a peer prekey, which marks a first attempt between parties that have exchanged messages",
	prekeyUnknown:   "whether this is the recipient's published prekey; receipts, contact packets and retries use that one, and first attempts use a peer prekey if the sender holds one",
}
