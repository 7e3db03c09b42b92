package relaycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

func newRelayQuotaCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "quota", Short: "Show and set the queue limits of an identity"}, newRelayQuotaShowCmd(a), newRelayQuotaSetCmd(a))
}

// relayQuota is the usage and the limits of a queue. A null limit means the
// relay's default.
type relayQuota struct {
	ACEID       string `json:"ace_id"`
	Entries     int64  `json:"entries"`
	Bytes       int64  `json:"bytes"`
	EntriesMost *int64 `json:"entries_most"`
	BytesMost   *int64 `json:"bytes_most"`
}

func (q relayQuota) Render(p *view.Page) {
	p.Row("ace id", q.ACEID)
	p.Row("packets", p.Number(q.Entries), "of", p.NumberOr(q.EntriesMost, "as configured"))
	p.Row("bytes", p.Number(q.Bytes), "of", p.NumberOr(q.BytesMost, "as configured"))
}

func newRelayQuotaShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "show ACE_ID", Short: "Show an identity's queue usage and limits"}
	return identityLeaf(a, c, []any{relayQuota{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		return printQuota(ctx, a, r, aceID)
	})
}

func printQuota(ctx context.Context, a *command.Invocation, r *relayadmin.Client, aceID string) error {
	i, err := r.Identity(ctx, aceID)
	if err != nil {
		return err
	}
	q := relayQuota{ACEID: i.ACEID, Entries: i.Entries, Bytes: i.Bytes}
	if i.Quota != nil {
		q.EntriesMost, q.BytesMost = &i.Quota.Entries, &i.Quota.Bytes
	}
	return a.Print(q)
}

func newRelayQuotaSetCmd(a *command.Invocation) *cobra.Command {
	var quota relayadmin.Quota
	var size string
	var unset bool
	c := &cobra.Command{
		Use:   "set ACE_ID (--entries N --bytes SIZE | --default)",
		Short: "Override the queue limits of one identity",
		Long: `Override the relay's queue limits for one identity. Packets that are already
queued are kept, even above the new limits.

SIZE is a number of bytes, optionally with a unit: KiB, MiB, GiB, TiB, kB, MB,
GB or TB.`,
		Example: "  ace relay quota set ACE_ID --entries 20000 --bytes 128MiB",
	}
	f := c.Flags()
	f.Int64Var(&quota.Entries, "entries", 0, "queue at most `N` packets")
	f.StringVar(&size, "bytes", "", "queue at most `SIZE`, such as 64MiB")
	f.BoolVar(&unset, "default", false, "return to the relay's default limits")
	return identityLeaf(a, c, []any{relayQuota{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		both := f.Changed("entries") && f.Changed("bytes")
		if unset == (f.Changed("entries") || f.Changed("bytes")) || !unset && !both {
			return apperr.Usagef("pass both --entries and --bytes, or only --default")
		}
		if both && (quota.Entries < 1 || size == "0") {
			return apperr.SetHint(apperr.Usagef("--entries and --bytes must be at least 1"), "to refuse all packets for an identity, use ace relay id suspend")
		}
		if both {
			var err error
			if quota.Bytes, err = relayconf.ParseBytes(size); err != nil {
				return apperr.Usagef("--bytes: %v", err)
			}
		}
		next := &quota
		if unset {
			next = nil
		}
		if err := r.SetQuota(ctx, aceID, next); err != nil {
			return err
		}
		return printQuota(ctx, a, r, aceID)
	})
}
