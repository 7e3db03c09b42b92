package peercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewContactCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "contact", Short: "Decide who may write to you"},
		newContactRequestsCmd(a), newContactAcceptCmd(a), newContactRejectCmd(a), newContactListCmd(a), newContactShowCmd(a), newContactNameCmd(a),
		newContactBlockCmd(a), newContactUnblockCmd(a), newContactForgetCmd(a), newContactInviteCmd(a), newContactImportCmd(a))
}

func newContactRequestsCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:   "requests [--fail-empty]",
		Short: "List the contact requests that wait for your decision",
		Long:  "List the contact requests that wait for your decision. A note is what the\nrequester wrote; nobody has checked it.",
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 when there is none")
	return a.Leaf(c, 0, 0, []any{requestList{}}, func(ctx context.Context, _ []string) error { return runContactRequests(ctx, a, failEmpty) })
}

func newContactAcceptCmd(a *command.Invocation) *cobra.Command {
	var name string
	c := &cobra.Command{Use: "accept PEER [--name NAME]", Short: "Accept a contact request", ValidArgsFunction: a.Complete(1, command.PeerValues)}
	c.Flags().StringVar(&name, "name", "", "a `NAME` of your own for the peer")
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runContactAccept(ctx, a, args[0], name)
	})
}

func newContactRejectCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "reject PEER", Short: "Reject a contact request", ValidArgsFunction: a.Complete(1, command.PeerValues)}
	return a.Leaf(c, 1, 1, []any{rejectedResult{}}, func(ctx context.Context, args []string) error {
		return runContactReject(ctx, a, args[0])
	})
}

func newContactListCmd(a *command.Invocation) *cobra.Command {
	var state string
	c := &cobra.Command{Use: "list [--state STATE]", Short: "List the peers with whom there is a contact"}
	c.Flags().StringVar(&state, "state", "", "only contacts in this `STATE`: pending, admitted or blocked")
	return a.Leaf(c, 0, 0, []any{contactList{}}, func(ctx context.Context, _ []string) error { return runContactList(ctx, a, state) })
}

type requestList []view.RequestResult

func (r requestList) Render(p *view.Page) {
	p.Head("FROM", "PROFILE", "RECEIVED", "EXPIRES", "NOTE (unverified)")
	for _, q := range r {
		p.Row(p.ID(q.From), termtext.Line(q.Profile), p.Time(q.ReceivedAt), p.Time(q.ExpiresAt), q.Note(p))
	}
}

func runContactRequests(ctx context.Context, a *command.Invocation, failEmpty bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil {
		return err
	}
	answer := requestList{}
	for _, r := range requests {
		answer = append(answer, view.NewRequestResult(r))
	}
	return a.PrintList(answer, len(answer), failEmpty)
}

type contactList []view.ContactResult

func (r contactList) Render(p *view.Page) {
	p.Head("PEER", "NAME", "STATE", "PROFILE", "MAY SEND UNTIL", "MAY RECEIVE UNTIL")
	for _, c := range r {
		p.Row(p.ID(c.ACEID), view.OrDash(c.PeerName), c.State, termtext.Line(view.OrDash(c.Profile)), p.TimeOr(c.HeldPermitExpiresAt), p.TimeOr(c.IssuedPermitExpiresAt))
	}
}

func runContactList(ctx context.Context, a *command.Invocation, state string) error {
	switch state {
	case "", view.StatePending, view.StateAdmitted, view.StateBlocked:
	default:
		return apperr.Usagef("--state is pending, admitted or blocked, not %q", state)
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return err
	}
	answer := contactList{}
	for _, c := range contacts {
		if state == "" || c.State == state {
			answer = append(answer, view.NewContactResult(c))
		}
	}
	return a.Print(answer)
}

func runContactAccept(ctx context.Context, a *command.Invocation, typed, name string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveRequester, typed, func(ctx context.Context, s *app.Session, from string) error {
		c, err := s.AcceptRequest(ctx, from, name)
		if err != nil {
			return err
		}
		return a.Print(view.NewContactResult(c))
	})
}

// rejectedResult is the answer of ace contact reject.
type rejectedResult struct {
	ACEID string `json:"ace_id"`
	State string `json:"state"`
	// Admitted says that there is a contact all the same, as behind two requests that
	// crossed.
	Admitted bool `json:"admitted"`
}

func (r rejectedResult) Render(p *view.Page) {
	p.Line("%s: request rejected", p.ID(r.ACEID))
	if r.Admitted {
		p.Line("it stays admitted and may write: ace contact forget ends that, ace contact block refuses what it writes")
	}
}

func runContactReject(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveRequester, typed, func(ctx context.Context, s *app.Session, from string) error {
		if err := s.RejectRequest(ctx, from); err != nil {
			return err
		}
		c, _, err := s.Endpoint().Contact(context.WithoutCancel(ctx), from)
		if err != nil {
			return err
		}
		return a.Print(rejectedResult{from, view.StateRejected, c.State == view.StateAdmitted})
	})
}
