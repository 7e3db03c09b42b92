package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/termtext"
)

func newStatusCmd(a *app) *cobra.Command {
	var offline bool
	c := &cobra.Command{
		Use:   "status [--offline]",
		Short: "Show whether you can be reached, and what waits",
		Long: `Show whether you can be reached, and what waits. You can be when the signing key is
in force, the relay answers that you are registered, and a descriptor of yours
stands there as far as is known here. A relay that does not answer within --timeout
is no failure of the command.`,
	}
	c.Flags().BoolVar(&offline, "offline", false, "do not ask the relay")
	return a.leaf(c, 0, 0, []any{statusAnswer{}}, func(ctx context.Context, _ []string) error { return runStatus(ctx, a, offline) })
}

// statusAnswer is the answer of ace status. Reachable is null with --offline and
// without a relay, registered besides when the relay has not answered.
type statusAnswer struct {
	Name                string   `json:"name"`
	ACEID               string   `json:"ace_id"`
	KELSeq              int64    `json:"kel_seq"`
	KeyExpiresAt        *int64   `json:"key_expires_at"`
	Relay               *string  `json:"relay"`
	Reachable           *bool    `json:"reachable"`
	Registered          *bool    `json:"registered"`
	DescriptorExpiresAt *int64   `json:"descriptor_expires_at"`
	Handle              *string  `json:"handle"`
	Contact             string   `json:"contact"`
	Dev                 bool     `json:"dev"`
	Unread              int      `json:"unread"`
	OutboxPending       int      `json:"outbox_pending"`
	ContactRequests     int      `json:"contact_requests"`
	ApprovalsPending    int      `json:"approvals_pending"`
	Quarantined         int      `json:"quarantined"`
	Warnings            []string `json:"warnings"`
}

func (r statusAnswer) text(p *page) {
	p.row("identity", r.Name)
	p.row("ace id", r.ACEID)
	p.row("handle", orDash(r.Handle))
	p.row("relay", orDash(r.Relay))
	if r.Reachable != nil {
		p.row("reachable", yesNo(*r.Reachable))
	}
	if r.Registered != nil {
		p.row("registered", yesNo(*r.Registered))
	}
	p.row("contact", r.Contact)
	if r.DescriptorExpiresAt != nil {
		p.row("descriptor until", p.time(*r.DescriptorExpiresAt))
	} else {
		p.row("descriptor", "not published")
	}
	if r.KeyExpiresAt != nil {
		p.row("signing key until", p.time(*r.KeyExpiresAt))
	}
	p.row("unread", fmt.Sprint(r.Unread))
	p.row("outbox pending", fmt.Sprint(r.OutboxPending))
	p.row("contact requests", fmt.Sprint(r.ContactRequests))
	if r.ApprovalsPending > 0 {
		p.row("waiting for approval", fmt.Sprint(r.ApprovalsPending))
	}
	if r.Quarantined > 0 {
		p.row("in quarantine", fmt.Sprint(r.Quarantined))
	}
	for _, w := range r.Warnings {
		p.row("warning", termtext.Line(w))
	}
}

func runStatus(ctx context.Context, a *app, offline bool) error {
	s, err := a.openStore(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	asking, cancel := a.deadline(ctx) // what is told from this machine waits for nobody
	defer cancel()
	offline = offline || s.Relay() == ""
	st, err := s.Endpoint().Status(asking, core.StatusOptions{Offline: offline})
	if err != nil {
		return err
	}
	answer := statusAnswer{
		Name: s.Identity().name, ACEID: st.ACEID, KELSeq: st.KELSeq, KeyExpiresAt: timeOrNull(st.UsableUntil), Relay: orNull(st.Relay),
		DescriptorExpiresAt: timeOrNull(st.DescriptorExpires), Handle: orNull(handleAddress(s.Identity().settings.Handle, s.Relay())), Contact: st.Contact, Dev: s.Identity().settings.Dev,
		Unread: st.Unhandled, OutboxPending: st.OutboxPending, ContactRequests: st.Requests, ApprovalsPending: st.Held, Quarantined: st.Quarantined,
		Warnings: append(append([]string{}, st.Warnings...), s.warnings(ctx)...),
	}
	if !offline {
		answer.Reachable = &st.Reachable
	}
	if st.Answered && !st.Unclear {
		answer.Registered = &st.Registered
	}
	return a.print(answer)
}
