package meshcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type eraseOptions struct {
	all, expired, dryRun bool
	depositor, confirm   string
	record               string // an ID or a prefix of one
}

func newEraseCmd(a *command.Invocation) *cobra.Command {
	var o eraseOptions
	c := &cobra.Command{
		Use:   "erase [RECORD | --all | --depositor PEER | --expired] [--dry-run]",
		Short: "Erase packets in custody",
		Long: `Erase packets in custody. No message is lost: senders retry until the recipient
confirms. Custody stays enabled.

RECORD selects one packet. It is an ID from ace custody list, or a unique prefix
of at least 6 characters.

--all is the default. It overwrites and removes the store's files, resets the
counters and needs no passphrase. Confirm it by typing the identity's name; a
script passes --yes --confirm NAME. If a running node does not respond within
5 seconds, the files are still erased and the exit status is 31.`,
		Example: `  ace custody erase
  ace custody erase 9f0c2b7d
  ace custody erase --all --yes --confirm default
  ace custody erase --depositor alice --dry-run`,
		Annotations: map[string]string{command.ToleratesConfig: "yes"},
	}
	f := c.Flags()
	f.BoolVar(&o.all, "all", false, "erase every packet and reset the counters")
	command.OnceVar(f, &o.depositor, "depositor", "", "erase only the packets from this `PEER`")
	f.BoolVar(&o.expired, "expired", false, "erase only the packets whose hold has ended")
	f.StringVar(&o.confirm, "confirm", "", "with --yes: the identity's `NAME`")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be erased and change nothing")
	a.CompleteOption(c, "depositor", command.PeerValues)
	return a.Leaf(c, 0, 1, []any{erasedResult{}}, func(ctx context.Context, args []string) error {
		single := len(args) == 1
		if single {
			o.record = userinput.Trim(args[0])
		}

		one := f.Changed("depositor") || o.depositor != ""
		switch {
		case one && userinput.Trim(o.depositor) == "": // an unset shell variable must not erase everything
			return apperr.Usagef("--depositor is empty; give a petname or an ACE ID")
		case single && o.record == "":
			return apperr.Usagef("RECORD is empty; give an ID from ace custody list")
		case single && (o.all || one || o.expired):
			return apperr.Usagef("RECORD cannot be combined with --all, --depositor or --expired")
		case o.all && (one || o.expired) || one && o.expired:
			return apperr.Usagef("use only one of --all, --depositor and --expired")
		case o.expired && len(a.ConfFaults) > 0: // the hold is unknown
			return a.ConfFaults[0]
		}
		o.all = !single && !one && !o.expired
		return runErase(ctx, a, o)
	})
}

func runErase(ctx context.Context, a *command.Invocation, o eraseOptions) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	c, done := custodian.UnlockedOnce(a.App, id)
	defer done()
	sel, plan, err := planErase(ctx, c, id, o)
	switch {
	case o.dryRun && err == nil:
		return a.Print(erasedResult{plan, view.OrNull(sel.Depositor), true})
	case o.all && !o.dryRun: // also a store that cannot be counted
		err = a.ConfirmName(ctx, "Erase every packet that "+id.Name+" has in custody?", id.Name, o.confirm)
	case err == nil && plan.Entries > 0:
		err = a.Confirm(ctx, fmt.Sprintf("Erase %s (%s)?", view.Count(plan.Entries, "packet"), view.Size(plan.Bytes)))
	case err == nil:
		return a.Print(erasedResult{plan, view.OrNull(sel.Depositor), false})
	}
	if err != nil {
		return err
	}
	a.IO.CatchSignals()
	erased, err := c.Erase(ctx, sel)
	if err != nil && erased.Remaining == nil { // nothing was attempted
		return err
	}
	erased.Remaining = append([]string{}, erased.Remaining...)
	return errors.Join(err, a.Print(erasedResult{erased, view.OrNull(sel.Depositor), false}))
}

// planErase returns the selection and what erasing it would remove.
func planErase(ctx context.Context, c custodian.Custody, id *app.Identity, o eraseOptions) (sel custody.Selection, plan custody.Erased, err error) {
	plan.Remaining = []string{}
	if o.all {
		usage, err := custody.Measure(id.Mesh().CustodyPath())
		plan.Entries, plan.Bytes = usage.Entries, usage.Bytes
		return sel, plan, err
	}

	if o.record != "" {
		record, _, err := c.Show(ctx, o.record)
		if err != nil {
			return sel, plan, err
		}
		sel.Record = record.ID
	}

	sel.Expired = o.expired
	records, err := c.List(ctx, sel)
	if err == nil {
		sel.Depositor, err = namesWith(ctx, id, records).resolve("--depositor", o.depositor)
	}
	depositors := map[string]bool{}
	for _, r := range records {
		if sel.Depositor == "" || r.Depositor == sel.Depositor {
			plan.Entries++
			plan.Bytes += r.Bytes
			depositors[r.Depositor] = true
		}
	}
	plan.Depositors = len(depositors)
	return sel, plan, err
}

type erasedResult struct {
	custody.Erased
	Depositor *string `json:"depositor"`
	DryRun    bool    `json:"dry_run"`
}

func (r erasedResult) Render(p *view.Page) {
	verb := "erased"
	if r.DryRun {
		verb = "would erase"
	}
	text := fmt.Sprintf("%s %s (%s)", verb, view.Count(r.Entries, "packet"), view.Size(r.Bytes))
	if r.Depositors > 0 {
		text += " from " + view.Count(r.Depositors, "depositor")
	}
	if r.CountersReset {
		text += "; counters reset"
	}
	p.Line("%s", text)
	for _, left := range r.Remaining {
		p.Line("still on disk: %s", termtext.Line(left))
	}
}
