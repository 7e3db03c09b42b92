package relaycmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// listPage is the number of entries per request of a list.
const listPage = 500

func newRelayIdentityCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "id", Aliases: []string{"identity"}, Short: "Manage the identities registered at the relay"},
		newRelayIdentityListCmd(a), newRelayIdentityShowCmd(a), newRelaySuspendCmd(a), newRelayResumeCmd(a), newRelayPurgeCmd(a))
}

// identityLeaf defines a command whose argument is an ACE ID or a prefix of one.
func identityLeaf(a *command.Invocation, c *cobra.Command, answers []any, do func(ctx context.Context, r *relayadmin.Client, aceID string) error) *cobra.Command {
	return adminLeaf(a, c, 1, 1, answers, func(ctx context.Context, r *relayadmin.Client, args []string) error {
		aceID, err := resolveID(ctx, r, args[0])
		if err == nil {
			err = do(ctx, r, aceID)
		}
		if fault.CodeOf(err) == fault.UnknownPeer {
			err = apperr.DefaultHint(err, "ace relay id list shows the known identities")
		}
		return err
	})
}

// resolveID normalises an ACE ID or completes a prefix of one. Other text is
// returned unchanged, and the relay rejects it.
func resolveID(ctx context.Context, r *relayadmin.Client, typed string) (string, error) {
	if aceID, err := userinput.ACEID("", typed); err == nil {
		return aceID, nil
	}
	start := strings.TrimPrefix(userinput.Peer(userinput.Word(typed)), "ace:sha256:")
	if len(start) < userinput.MinIDPrefix || !userinput.IsIDPrefix(start) {
		return typed, nil
	}
	// IDs with this prefix sort directly after it. A second one makes it ambiguous.
	next, err := r.Identities(ctx, "ace:sha256:"+start, 2)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, i := range next {
		ids = append(ids, i.ACEID)
	}
	aceID, err := userinput.CompleteID(typed, ids)
	if errors.Is(err, userinput.ErrNoMatch) {
		return "", fault.New(fault.UnknownPeer, "this relay knows no identity whose ACE ID starts with %s", start)
	}
	return aceID, err
}

type relayIdentity relayadmin.Identity

func (i relayIdentity) Render(p *view.Page) {
	p.Row("ace id", i.ACEID)
	p.Row("state", i.State)
	p.Row("handle", view.OrDash(i.Handle))
	p.Row("registered", p.Time(i.RegisteredAt))
	p.Row("unregistered", p.TimeOr(i.RetiredAt))
	p.Row("network", i.Network)
	p.Row("stored", view.Count(i.StoredBytes, "byte"))
	p.Row("queued", packets(i.Entries, i.Bytes))
	p.Row("from strangers", p.Number(i.Strangers))
	uploadsRow(p, i.Uploads)
	if i.Quota != nil {
		p.Row("quota", packets(i.Quota.Entries, i.Quota.Bytes))
	}
	if i.Waiting != nil {
		waitingRows(p, i.Waiting)
	}
}

// shownSenders limits the senders in the text form of a queue.
const shownSenders = 10

func waitingRows(p *view.Page, w *relayadmin.Waiting) {
	p.Row("oldest packet", p.Time(w.OldestAt)+", from "+p.ID(w.OldestFrom))

	shown := w.Senders[:min(len(w.Senders), shownSenders)]
	for _, s := range shown {
		p.Row("sender", p.ID(s.ACEID)+": "+packets(s.Entries, s.Bytes)+", oldest "+p.Time(s.OldestAt))
	}
	if others := w.SenderCount - len(shown); others > 0 {
		p.Row("other senders", p.Number(int64(others)))
	}
}

// uploadsRow adds a row if there are uploads.
func uploadsRow(p *view.Page, u *relayadmin.Uploads) {
	if u != nil {
		p.Row("uploads", view.Count(u.Count, "file")+", "+view.Count(u.Bytes, "byte"))
	}
}

// packets formats the size of a queue or a quota.
func packets(entries, bytes int64) string {
	return view.Count(entries, "packet") + ", " + view.Count(bytes, "byte")
}

type relayIdentityList []relayadmin.Identity

func (l relayIdentityList) Render(p *view.Page) {
	p.Head("ACE ID", "STATE", "HANDLE", "QUEUED", "BYTES")
	for _, i := range l {
		p.Row(p.ID(i.ACEID), i.State, view.OrDash(i.Handle), p.Number(i.Entries+i.Strangers), p.Number(i.Bytes))
	}
}

func newRelayIdentityListCmd(a *command.Invocation) *cobra.Command {
	var state string
	c := &cobra.Command{Use: "list [--state STATE]", Short: "List current and former registrations"}
	c.Flags().StringVar(&state, "state", "", "show only this `STATE`: registered, suspended or unregistered")
	return adminLeaf(a, c, 0, 0, []any{relayIdentityList{}}, func(ctx context.Context, r *relayadmin.Client, _ []string) error {
		if state != "" {
			var err error
			state, err = userinput.Enum("--state", state, relayadmin.StateRegistered, relayadmin.StateSuspended, relayadmin.StateUnregistered)
			if err != nil {
				return apperr.Usagef("%v", err)
			}
		}
		all := relayIdentityList{}
		for after := ""; ; {
			page, err := r.Identities(ctx, after, listPage)
			if err != nil {
				return err
			}
			for _, i := range page {
				after = i.ACEID
				if state == "" || i.State == state {
					all = append(all, i)
				}
			}
			if len(page) < listPage {
				return a.Print(all)
			}
		}
	})
}

func newRelayIdentityShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "show ACE_ID",
		Short: "Show an identity's registration and queue",
		Long: `Show an identity's registration and queue: the oldest waiting packet, and the
10 senders with the most bytes (100 in JSON). A packet waits until the identity
fetches and acknowledges it. The relay cannot tell messages from receipts.`,
	}
	return identityLeaf(a, c, []any{relayIdentity{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		i, err := r.Identity(ctx, aceID)
		if err != nil {
			return err
		}
		return a.Print(relayIdentity(i))
	})
}

func newRelaySuspendCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "suspend ACE_ID",
		Short: "Make an identity unreachable at this relay",
		Long: `Make an identity unreachable at this relay. Senders and lookups get the same
response as for an unknown identity. Its owner can still fetch queued packets
and send to others; ace relay ban stops that. Its uploads are not served, and it
cannot add any. To undo it: ace relay id resume.`,
	}
	return identityLeaf(a, c, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		if err := r.Suspend(ctx, aceID); err != nil {
			return err
		}
		return a.Print(relayDone{"suspended", aceID})
	})
}

func newRelayResumeCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "resume ACE_ID", Short: "Lift the suspension of an identity"}
	return identityLeaf(a, c, []any{relayDone{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		if err := r.Resume(ctx, aceID); err != nil {
			return err
		}
		return a.Print(relayDone{"resumed", aceID})
	})
}

func newRelayPurgeCmd(a *command.Invocation) *cobra.Command {
	var confirmed string
	var dry bool
	c := &cobra.Command{
		Use:   "purge ACE_ID",
		Short: "Delete an identity's registration, queue and documents",
		Long: `Delete an identity's registration, queue, documents, uploads and blocks. Its
queued packets are lost, and its handle stays bound to it. The identity can
register again; suspend it first to keep it unreachable, or out of a private
relay.

To confirm, type the ACE ID. Scripts pass --yes --confirm ACE_ID.`,
	}
	c.Flags().StringVar(&confirmed, "confirm", "", "with --yes, confirm by repeating the full `ACE_ID`")
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return identityLeaf(a, c, []any{relayDone{}, relayPlan{}}, func(ctx context.Context, r *relayadmin.Client, aceID string) error {
		i, err := r.Identity(ctx, aceID)
		if err != nil {
			return err
		}
		if dry {
			return a.PrintJSON(relayPlan{"purge", i.ACEID, i.Entries + i.Strangers, false})
		}
		if id, err := userinput.ACEID("", confirmed); err == nil {
			confirmed = id
		}
		lost := view.Count(i.Entries+i.Strangers, "queued packet")
		if i.Uploads != nil {
			lost += ", " + view.Count(i.Uploads.Count, "upload")
		}
		question := "Delete " + lost + " and the documents of " + i.ACEID + "?"
		if err := a.ConfirmName(ctx, question, i.ACEID, confirmed); err != nil {
			return err
		}
		if err := r.Purge(ctx, aceID); err != nil {
			return err
		}
		return a.Print(relayDone{"purged", aceID})
	})
}
