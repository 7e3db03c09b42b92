package meshcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
)

// NewCustodyCmd returns ace custody.
func NewCustodyCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "custody",
		Short: "Inspect and erase the packets that this device keeps for others",
		Long: `A mesh node drops a packet that it cannot forward within five seconds. With
custody enabled, it stores the packet instead and passes it on when a neighbour
appears. The packet stays encrypted to its recipient.

Custody is off by default. Enable it with ace custody config set enabled=true.
These commands work with or without a running node.`,
	}, newCustodyStatusCmd(a), newListCmd(a), newShowCmd(a), newExportCmd(a), newVerifyCmd(a), newEraseCmd(a), newConfigCmd(a))
}

func newCustodyStatusCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether custody is on and how much is stored",
		Long: `Show whether custody is on and how much is stored. This needs no passphrase.
A running node adds its counters, which start at zero with the node and after
ace custody erase.`,
		Example: "  ace custody status\n  ace custody status --jq .held.entries",
	}
	return a.Leaf(c, 0, 0, []any{custodyResult{}}, func(ctx context.Context, _ []string) error {
		_, state, err := meshState(ctx, a)
		if err != nil {
			return err
		}
		return a.Print(newCustodyResult(state))
	})
}

// custodyResult is the result of ace custody status. Restore, Counters and
// Held.Depositors are null without a running node.
type custodyResult struct {
	Enabled        bool              `json:"enabled"`
	Running        bool              `json:"running"`
	HoldMS         int64             `json:"hold_ms"`
	OverflowPolicy string            `json:"overflow_policy"`
	Strangers      bool              `json:"strangers"`
	Held           usageResult       `json:"held"`
	Restore        *custody.Restored `json:"restore"`
	Counters       *custody.Counters `json:"counters"`
	Neighbours     int               `json:"neighbours"` // with two or more, packets are forwarded instead of stored
	Forwarded      int64             `json:"forwarded"`  // packets since the node started
}

type usageResult struct {
	Entries    int   `json:"entries"`
	Bytes      int64 `json:"bytes"`
	Depositors *int  `json:"depositors"`
	MaxEntries int64 `json:"max_entries"`
	MaxBytes   int64 `json:"max_bytes"`
}

func newCustodyResult(state custodian.State) custodyResult {
	c := state.Config.Custody
	r := custodyResult{
		Enabled: c.Enabled, HoldMS: c.HoldMS, OverflowPolicy: c.OverflowPolicy, Strangers: c.AcceptsStrangers(),
		Held: usageResult{Entries: state.Usage.Entries, Bytes: state.Usage.Bytes, MaxEntries: c.MaxEntries, MaxBytes: c.MaxBytes},
	}
	if node := state.Node; node != nil {
		r.Running, r.Held.Depositors, r.Restore, r.Counters = true, &node.Usage.Depositors, &node.Restored, &node.Counters
		r.Neighbours = len(node.Peers.Peers)
		r.Forwarded = node.Status.Governor.Forwarded
	}
	return r
}

func (r custodyResult) Render(p *view.Page) {
	p.Row("custody", r.summary())
	stored := fmt.Sprintf("%d of %d packets, %s of %s", r.Held.Entries, r.Held.MaxEntries, view.Size(r.Held.Bytes), view.Size(r.Held.MaxBytes))
	if !r.Running {
		p.Row("in custody", stored)
		p.Row("node", "not running")
		return
	}
	c := r.Counters
	p.Row("in custody", stored+", from "+view.Count(*r.Held.Depositors, "depositor"))
	p.Row("at start", fmt.Sprintf("%d restored, %d expired, %d corrupt", r.Restore.Kept, r.Restore.Expired, r.Restore.Corrupt))
	p.Row("counting since", p.Time(c.SinceAt))
	p.Row("packets", fmt.Sprintf("%d accepted, %d delivered, %d re-originated", c.Accepted, c.Delivered, c.Reoriginated))
	p.Row("removed", fmt.Sprintf("%d expired, %d evicted", c.Expired, c.Evicted))
	p.Row("refused", tally(c.Refused))
	p.Row("custody receipts", fmt.Sprintf("%d issued, dropped %s", c.ReceiptsSent, tally(c.ReceiptsDropped)))
	if c.StoreErrors > 0 {
		p.Row("storage errors", p.Number(c.StoreErrors))
	}

	if r.Enabled && r.Forwarded > 0 {
		p.Row("forwarded", view.Count(r.Forwarded, "packet")+"; a forwarded packet is not stored")
	}
	if r.Enabled && r.Neighbours > 1 {
		p.Row("note", fmt.Sprintf("%d neighbours are linked, so new packets are forwarded instead of stored, "+
			"even to a neighbour that cannot reach the recipient; see ace mesh peers", r.Neighbours))
	}
}

func (r custodyResult) summary() string {
	if !r.Enabled {
		return "off"
	}
	strangers := "refused"
	if r.Strangers {
		strangers = "accepted"
	}
	return fmt.Sprintf("on, hold %s, policy %s, strangers %s", custodian.HoldText(r.HoldMS), r.OverflowPolicy, strangers)
}

func newVerifyCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "verify",
		Short: "Check that every stored record is intact",
		Long: `Decrypt and authenticate every record in the custody store. Nothing is changed.
The exit status is 33 if a record is corrupt.`,
		Example: "  ace custody verify",
	}
	return a.Leaf(c, 0, 0, []any{verifiedResult{}}, func(ctx context.Context, _ []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		defer a.StartProgress("checking the records").Stop()
		v, err := custodian.For(a.App, id).Verify(ctx)
		if err == nil {
			err = a.Print(verifiedResult{v})
		}
		if err != nil || v.Corrupt == 0 {
			return err
		}
		return apperr.SetHint(fault.New(fault.StorageFailed, "found %s", view.Count(v.Corrupt, "corrupt record")),
			"the node removes corrupt records when it starts, and their senders retry; ace custody erase removes all records now")
	})
}

type verifiedResult struct{ custody.Verified }

func (r verifiedResult) Render(p *view.Page) {
	p.Line("checked %s, %d corrupt", view.Count(r.Checked, "record"), r.Corrupt)
}
