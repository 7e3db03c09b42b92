package meshcmd

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/mesh/meshctl"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// recordResult is one packet in custody.
type recordResult struct {
	Record     string `json:"record"`
	MessageID  string `json:"message_id"`
	Depositor  string `json:"depositor"`
	Recipient  string `json:"recipient"`
	Class      string `json:"class"`
	AcceptedAt int64  `json:"accepted_at"`
	ExpiresAt  int64  `json:"expires_at"`
	Bytes      int64  `json:"bytes"`
	Tried      int    `json:"tried"`  // neighbours that already got a copy
	Queued     bool   `json:"queued"` // a transmission is waiting for a link
}

func newRecordResult(r meshctl.Record) recordResult {
	return recordResult{r.ID, r.MessageID, r.Depositor, r.Recipient, r.Class, r.AcceptedAtMS / 1000, r.ExpiresAt, r.Bytes, r.Tried, r.Queued}
}

type listOptions struct {
	depositor, recipient string
	expiring             time.Duration
}

func newListCmd(a *command.Invocation) *cobra.Command {
	var o listOptions
	c := &cobra.Command{
		Use:   "list [--depositor PEER] [--recipient PEER] [--expiring DURATION]",
		Short: "List the packets in custody",
		Long: `List the packets in custody, oldest first. Without a running node, this needs
the passphrase, and it can list expired packets that the next start will remove.`,
		Example: "  ace custody list\n  ace custody list --depositor alice --expiring 1h",
	}
	f := c.Flags()
	f.StringVar(&o.depositor, "depositor", "", "only packets from this `PEER`")
	f.StringVar(&o.recipient, "recipient", "", "only packets for this `PEER`")
	command.DurationVar(f, &o.expiring, "expiring", 0, "only packets whose hold ends within `DURATION`")
	a.CompleteOption(c, "depositor", command.PeerValues)
	a.CompleteOption(c, "recipient", command.PeerValues)
	return a.Leaf(c, 0, 0, []any{listResult{}}, func(ctx context.Context, _ []string) error {
		if o.expiring < 0 {
			return apperr.Usagef("--expiring must not be negative")
		}
		if !f.Changed("expiring") {
			o.expiring = -1
		}
		return runList(ctx, a, o)
	})
}

// runList lists records. A negative o.expiring does not filter.
func runList(ctx context.Context, a *command.Invocation, o listOptions) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	records, err := custodian.For(a.App, id).List(ctx, custody.Selection{})
	if err != nil {
		return err
	}
	r := listResult{Records: []recordResult{}, names: namesWith(ctx, id, records)}
	depositor, err := r.names.resolve("--depositor", o.depositor)
	if err != nil {
		return err
	}
	recipient, err := r.names.resolve("--recipient", o.recipient)
	if err != nil {
		return err
	}
	for _, record := range records {
		switch {
		case depositor != "" && record.Depositor != depositor:
		case recipient != "" && record.Recipient != recipient:
		case o.expiring >= 0 && record.ExpiresAt > a.Now()+int64(o.expiring/time.Second):
		default:
			r.Records = append(r.Records, newRecordResult(record))
		}
	}
	return a.Print(r)
}

// namesWith returns an identity's petnames and the other peers that records name.
func namesWith(ctx context.Context, id *app.Identity, records []meshctl.Record) names {
	all := petnames(ctx, id)
	for _, r := range records {
		for _, peer := range []string{r.Depositor, r.Recipient} {
			if _, known := all[peer]; !known {
				all[peer] = ""
			}
		}
	}
	return all
}

type listResult struct {
	Records []recordResult `json:"records"`

	names names
}

func (r listResult) Render(p *view.Page) {
	if len(r.Records) == 0 {
		p.Say("no packets found in custody")
		return
	}
	p.Head("RECORD", "MESSAGE", "FROM", "TO", "ACCEPTED", "EXPIRES", "SIZE", "TRIED")
	for _, e := range r.Records {
		size := p.Number(e.Bytes)
		if p.TTY {
			size = view.Size(e.Bytes)
		}
		p.Row(p.MessageID(e.Record), p.MessageID(e.MessageID), r.names.short(p, e.Depositor), r.names.short(p, e.Recipient),
			p.Time(e.AcceptedAt), p.Time(e.ExpiresAt), size, fmt.Sprint(e.Tried))
	}
}

func newShowCmd(a *command.Invocation) *cobra.Command {
	var withHex bool
	c := &cobra.Command{
		Use:   "show RECORD [--hex]",
		Short: "Show what this device knows about one packet",
		Long: `Show what this device knows about one packet in custody. RECORD is an ID from
ace custody list, or a unique prefix of at least 6 characters.`,
		Example: "  ace custody show 9f0c2b7d",
	}
	c.Flags().BoolVar(&withHex, "hex", false, "also print the stored frame in hexadecimal")
	return a.Leaf(c, 1, 1, []any{showResult{}}, func(ctx context.Context, args []string) error {
		id, record, frame, err := findRecord(ctx, a, args[0])
		if err != nil {
			return err
		}
		r := showResult{recordResult: newRecordResult(record), names: petnames(ctx, id)}
		if r.Details, err = mesh.Describe(frame); err != nil {
			return err
		}
		if withHex {
			r.Hex, r.frame = hex.EncodeToString(frame), frame
		}
		return a.Print(r)
	})
}

func findRecord(ctx context.Context, a *command.Invocation, typed string) (*app.Identity, meshctl.Record, []byte, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, meshctl.Record{}, nil, err
	}
	record, frame, err := custodian.For(a.App, id).Show(ctx, typed)
	return id, record, frame, err
}

type showResult struct {
	recordResult
	mesh.Details
	Hex string `json:"hex,omitempty"` // the stored frame, with --hex

	frame []byte
	names names
}

func (r showResult) Render(p *view.Page) {
	p.Row("record", r.Record)
	p.Row("message", r.MessageID)
	p.Row("from", r.names.full(p, r.Depositor))
	p.Row("to", r.names.full(p, r.Recipient))
	p.Row("accepted", p.Time(r.AcceptedAt))
	p.Row("expires", p.Time(r.ExpiresAt))
	p.Row("offered to", view.Count(r.Tried, "neighbour"))
	p.Row("queued", view.YesNo(r.Queued))
	p.Row("signed", p.Time(r.Packet.SignedAt))
	p.Row("prekey", r.Packet.Prekey)
	p.Row("size", fmt.Sprintf("%d bytes, %d of them encrypted", r.Bytes, r.Packet.PayloadBytes))
	p.Row("hops", fmt.Sprintf("%d made, %d left", r.HopCount, r.TTL))
	p.Row("content", "encrypted to the recipient; this device cannot read it")
	fmt.Fprint(p.W, hex.Dump(r.frame))
}

func newExportCmd(a *command.Invocation) *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "export RECORD -o FILE",
		Short: "Write the stored frame of one packet to a file",
		Long: `Write the mesh frame of one packet in custody to a new file, byte for byte as it
is stored. The frame is JSON, and the message in it stays encrypted.
ace custody erase does not remove the exported file.`,
		Example: "  ace custody export 9f0c2b7d -o frame.json",
	}
	c.Flags().StringVarP(&out, "output", "o", "", "write to this new `FILE`, or - for standard output")
	return a.Leaf(c, 1, 1, []any{exportResult{}}, func(ctx context.Context, args []string) error {
		switch {
		case out == "":
			return apperr.Usagef("name the output with -o FILE, or -o - for standard output")
		case out == "-" && a.Flags.JSON:
			return apperr.Usagef("-o - writes the frame itself and cannot be combined with JSON output")
		}
		_, record, frame, err := findRecord(ctx, a, args[0])
		if err != nil {
			return err
		}
		if out == "-" {
			return writeFrame(a, frame)
		}
		err = ownerfile.Create(out, frame)
		if errors.Is(err, fs.ErrExist) {
			return apperr.SetHint(apperr.Usagef("%s already exists", out), "choose another name")
		}
		if err != nil {
			return err
		}
		return a.Print(exportResult{record.ID, out, len(frame)})
	})
}

// writeFrame writes a frame to standard output. Its metadata comes from a neighbour,
// so a terminal gets it with control characters escaped.
func writeFrame(a *command.Invocation, frame []byte) error {
	if a.IO.OutTTY {
		frame = append(termtext.JSON(frame), '\n')
	}
	_, err := a.IO.Out.Write(frame)
	return err
}

type exportResult struct {
	Record string `json:"record"`
	Path   string `json:"path"`
	Bytes  int    `json:"bytes"`
}

func (r exportResult) Render(p *view.Page) {
	p.Line("wrote %s to %s", view.Count(r.Bytes, "byte"), termtext.Line(r.Path))
}
