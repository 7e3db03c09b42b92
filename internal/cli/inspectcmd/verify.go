package inspectcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewPacketCmd(a *command.Invocation) *cobra.Command {
	var sender string
	c := &cobra.Command{
		Use:   "verify FILE|- [--sender FILE]",
		Short: "Check a packet",
		Long: `Check the form of a packet, and with --sender also its signature and its time.
Nothing is decrypted; no network is used and nothing is changed.`,
	}
	c.Flags().StringVar(&sender, "sender", "", "`FILE` with the sender's key event log, or with a document that carries it")
	return a.Group(&cobra.Command{Use: "packet", Short: "Look into packets"},
		a.Leaf(c, 1, 1, []any{packetResult{}}, func(_ context.Context, args []string) error {
			return runPacketVerify(a, args[0], sender)
		}))
}

func NewKELCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "verify FILE|-", Short: "Verify a key event log", Long: "Verify a key event log, alone or in a document that carries it. No network is\nused and nothing is changed."}
	return a.Group(&cobra.Command{Use: "kel", Short: "Look into key event logs"},
		a.Leaf(c, 1, 1, []any{kelResult{}}, func(_ context.Context, args []string) error { return runKELVerify(a, args[0]) }))
}

func NewDescriptorCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "verify FILE|-", Short: "Verify a published descriptor or card", Long: "Verify a published descriptor {kel, descriptor} or card {kel, card}. No network\nis used and nothing is changed."}
	return a.Group(&cobra.Command{Use: "descriptor", Short: "Look into descriptors and cards"},
		a.Leaf(c, 1, 1, []any{documentResult{}}, func(_ context.Context, args []string) error { return runDescriptorVerify(a, args[0]) }))
}

func NewPermitCmd(a *command.Invocation) *cobra.Command {
	var issuer string
	c := &cobra.Command{
		Use:   "verify FILE|- [--issuer FILE]",
		Short: "Check a delivery permit",
		Long: `Check the form of a delivery permit, and with --issuer also its signature and
its time. No network is used and nothing is changed.`,
	}
	c.Flags().StringVar(&issuer, "issuer", "", "`FILE` with the issuer's key event log, or with a document that carries it")
	return a.Group(&cobra.Command{Use: "permit", Short: "Look into delivery permits, and renew them"},
		newPermitListCmd(a), newPermitRenewCmd(a), a.Leaf(c, 1, 1, []any{permitResult{}}, func(_ context.Context, args []string) error {
			return runPermitVerify(a, args[0], issuer)
		}))
}

// packetResult describes a packet. Signature is "verified" or "unchecked".
type packetResult struct {
	MessageID    string `json:"message_id"`
	From         string `json:"from"`
	To           string `json:"to"`
	SignedAt     int64  `json:"signed_at"`
	PrekeyID     string `json:"prekey_id"`
	SignatureSeq int64  `json:"signature_seq"`
	PayloadBytes int    `json:"payload_bytes"`
	Signature    string `json:"signature"`
}

const (
	signatureVerified  = "verified"
	signatureUnchecked = "unchecked"
)

func (r packetResult) Render(p *view.Page) {
	p.Row("message", r.MessageID)
	p.Row("from", r.From)
	p.Row("to", r.To)
	p.Row("signed", p.Time(r.SignedAt))
	p.Row("prekey", r.PrekeyID)
	p.Row("payload", fmt.Sprintf("%d bytes", r.PayloadBytes))
	p.Row("signature", r.Signature)
}

func runPacketVerify(a *command.Invocation, file, sender string) error {
	text, err := a.ReadArg(file, wire.MaxPacketBytes, fault.InvalidPacket)
	if err != nil {
		return err
	}
	p, err := packet.Decode(text)
	if err != nil {
		return err
	}
	r := packetResult{
		MessageID: p.MessageID, From: p.From, To: p.To, SignedAt: p.Timestamp, PrekeyID: p.Prekey,
		SignatureSeq: p.Signature.Seq, PayloadBytes: len(p.Payload), Signature: signatureUnchecked,
	}
	if sender != "" {
		log, err := a.ReadLog(sender)
		if err != nil {
			return err
		}
		if err := p.VerifySignature(log, a.Now()); err != nil {
			return err
		}
		if err := p.CheckWindow(a.Now()); err != nil {
			return err
		}
		r.Signature = signatureVerified
	}
	return a.Print(r)
}

// kelResult describes a verified log.
type kelResult struct {
	ACEID        string     `json:"ace_id"`
	Usable       bool       `json:"usable"`
	KeyExpiresAt *int64     `json:"key_expires_at"`
	Events       []kelEvent `json:"events"`
}

type kelEvent struct {
	Seq       int64  `json:"seq"`
	Type      string `json:"type"`
	CreatedAt int64  `json:"created_at"`
	Hash      string `json:"hash"`
}

func (r kelResult) Render(p *view.Page) {
	p.Row("ace id", r.ACEID)
	p.Row("usable", view.YesNo(r.Usable))
	if r.KeyExpiresAt != nil {
		p.Row("signing key until", p.Time(*r.KeyExpiresAt))
	}
	for _, e := range r.Events {
		p.Row(fmt.Sprint(e.Seq), e.Type, p.Time(e.CreatedAt), e.Hash)
	}
}

func runKELVerify(a *command.Invocation, file string) error {
	log, err := a.ReadLog(file)
	if err != nil {
		return err
	}
	return a.Print(describeLog(log, a.Now()))
}

func describeLog(log *kel.State, now int64) kelResult {
	r := kelResult{ACEID: log.ACEID(), Usable: log.Usable(now)}
	if d := log.Delegated(); d != nil {
		r.KeyExpiresAt = view.TimeOrNull(d.NotAfter)
	}
	for _, e := range log.Events() {
		r.Events = append(r.Events, kelEvent{e.Seq, e.Type, e.TS, e.Hash})
	}
	return r
}

// documentResult describes a verified document: one of its two members is null.
type documentResult struct {
	ACEID      string                 `json:"ace_id"`
	KELSeq     int64                  `json:"kel_seq"`
	Descriptor *view.DescriptorResult `json:"descriptor"`
	Card       *view.CardResult       `json:"card"`
}

func (r documentResult) Render(p *view.Page) {
	p.Row("ace id", r.ACEID)
	p.Row("log events", fmt.Sprint(r.KELSeq+1))
	if d := r.Descriptor; d != nil {
		p.Row("issued", p.Time(d.IssuedAt))
		p.Row("expires", p.Time(d.ExpiresAt))
		for _, url := range d.Relays {
			p.Row("relay", url)
		}
		for _, f := range d.Profiles {
			p.Row("profile", termtext.Line(f.ID), f.Digest)
		}
		p.Row("prekey", d.PrekeyID)
		return
	}
	p.Row("issued", p.Time(r.Card.IssuedAt))
	p.Row("home", r.Card.Home)
	r.Card.Render(p)
}

func runDescriptorVerify(a *command.Invocation, file string) error {
	text, err := a.ReadArg(file, wire.MaxPublishedAgentBytes, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	o := descriptor.Options{}
	if a.Options.AllowLoopback {
		o.URLs = wire.Development
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return fault.Wrap(fault.InvalidAuthorization, err)
	}
	if _, isCard := v.Get("card"); isCard {
		b, err := descriptor.VerifyCardValue(v, a.Now(), o)
		if err != nil {
			return err
		}
		card := view.DescribeCard(b)
		return a.Print(documentResult{ACEID: b.ACEID, KELSeq: b.State().Seq(), Card: &card})
	}
	d, err := descriptor.VerifyValue(v, a.Now(), o)
	if err != nil {
		return err
	}
	answer := view.DescribeDescriptor(d)
	return a.Print(documentResult{ACEID: d.ACEID, KELSeq: d.State().Seq(), Descriptor: &answer})
}

// permitResult describes a delivery permit.
type permitResult struct {
	Issuer    string `json:"issuer"`
	Subject   string `json:"subject"`
	IssuedAt  int64  `json:"issued_at"`
	ExpiresAt int64  `json:"expires_at"`
	Signature string `json:"signature"`
}

func (r permitResult) Render(p *view.Page) {
	p.Row("issuer", r.Issuer)
	p.Row("subject", r.Subject)
	p.Row("issued", p.Time(r.IssuedAt))
	p.Row("expires", p.Time(r.ExpiresAt))
	p.Row("signature", r.Signature)
}

// permitLimit bounds the text of a permit in bytes; its signature alone takes
// 4412.
const permitLimit = 1 << 16

func runPermitVerify(a *command.Invocation, file, issuer string) error {
	text, err := a.ReadArg(file, permitLimit, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return fault.Wrap(fault.InvalidAuthorization, err)
	}
	p, err := admission.DecodePermit(v)
	if err != nil {
		return err
	}
	r := permitResult{p.Issuer, p.Subject, p.IssuedAt, p.ExpiresAt, signatureUnchecked}
	if issuer != "" {
		log, err := a.ReadLog(issuer)
		if err != nil {
			return err
		}
		if err := p.Verify(log, p.Issuer, p.Subject, a.Now()); err != nil {
			return err
		}
		r.Signature = signatureVerified
	}
	return a.Print(r)
}
