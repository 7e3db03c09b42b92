package identitycmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

func newIdentityMoveCmd(a *command.Invocation) *cobra.Command {
	var dry, noHandle bool
	var handle string
	c := &cobra.Command{
		Use:               "move URL [--handle NAME | --no-handle] [--dry-run]",
		ValidArgsFunction: cobra.NoFileCompletions,
		Short:             "Move to another relay and keep your contacts",
		Long: `Move your identity to the relay at URL. Your ACE ID, keys, contacts and messages
stay the same, and so do the relays of ace identity relay add. The command:

  1. publishes your descriptor and card at the new relay
  2. saves the new relay as your home relay
  3. sends your new address to every contact
  4. fetches the packets that are waiting at the old relay

A handle includes its relay's host, so yours changes. The same name is claimed
at the new relay, permanently, unless you pass --handle or --no-handle.

If step 1 or 2 fails, you stay at the old relay. Later steps are retried: upkeep
tells the remaining contacts, and ace pull checks the old relay for 14 days. The
old relay does not have to be running. You can safely repeat the command.`,
		Example: `  ace identity move https://relay.example --dry-run
  ace identity move https://relay.example`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "check the new relay and show the plan without moving")
	c.Flags().StringVar(&handle, "handle", "", "claim the handle `NAME` at the new relay")
	c.Flags().BoolVar(&noHandle, "no-handle", false, "claim no handle at the new relay")
	return a.Leaf(c, 1, 1, []any{moveResult{}, movePlan{}}, func(ctx context.Context, args []string) (err error) {
		switch {
		case noHandle && handle != "":
			return apperr.Usagef("--handle and --no-handle cannot be used together")
		case !noHandle && handle == "":
			return runIdentityMove(ctx, a, args[0], nil, dry)
		}
		if handle, err = parseHandle(handle); err != nil {
			return err
		}
		return runIdentityMove(ctx, a, args[0], &handle, dry)
	})
}

// movePlan is the result of --dry-run.
type movePlan struct {
	Action   string  `json:"action"`
	From     *string `json:"from"` // null if there is no relay to leave
	To       string  `json:"to"`
	Handle   *string `json:"handle"`   // at the new relay
	Contacts int     `json:"contacts"` // to be told
}

func (r movePlan) Render(p *view.Page) {
	sentence(p, "would publish at %s", r.To)
	if r.Handle != nil {
		sentence(p, "would be reachable as %s", *r.Handle)
	}
	sentence(p, "would tell %s", view.Count(r.Contacts, "contact"))
	if r.From != nil {
		sentence(p, "would fetch what is waiting at %s", *r.From)
	}
}

// moveResult describes a move. The identity has moved even if there are errors.
type moveResult struct {
	ACEID    string             `json:"ace_id"`
	From     *string            `json:"from"`
	To       string             `json:"to"`
	Handle   *string            `json:"handle"`
	Told     int                `json:"contacts_told"`
	Untold   int                `json:"contacts_untold"`
	Fetched  *int               `json:"fetched"` // packets from the old relay; null if it was not drained
	Messages int                `json:"messages"`
	Errors   []view.UpkeepError `json:"errors"`

	listening bool // another process holds the receive lock
}

// stepFetch is the step of an error about the old relay.
const stepFetch = "fetch"

func (r moveResult) Render(p *view.Page) {
	sentence(p, "your relay is now %s", r.To)
	if r.Handle != nil {
		sentence(p, "reachable as %s", *r.Handle)
	}
	renderAnnouncement(p, r.Told, r.Untold, r.Errors)
	switch {
	case r.From == nil:
	case r.Fetched != nil:
		sentence(p, "fetched %s from %s", view.Count(r.Messages, "message"), *r.From)
	case r.listening:
		sentence(p, "the running listener fetches what is waiting at %s", *r.From)
	default:
		sentence(p, "could not fetch from %s; ace pull keeps trying, and contacts resend unconfirmed messages to the new relay", *r.From)
	}
}

// renderAnnouncement describes the announcement of new relays to the contacts.
func renderAnnouncement(p *view.Page, told, untold int, failures []view.UpkeepError) {
	sentence(p, "told %s", view.Count(told, "contact"))
	for _, e := range failures {
		sentence(p, "%s", e.Line(p))
	}
	if untold > 0 {
		sentence(p, "could not notify %s yet; ace maintain and ace listen keep trying", view.Count(untold, "contact"))
	}
}

func runIdentityMove(ctx context.Context, a *command.Invocation, relay string, handle *string, dry bool) error {
	open := a.OpenSigning // checks a restored identity against its old relay first
	if dry {
		open = a.OpenLocal
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	m, err := s.PlanMove(ctx, relay, handle)
	if err != nil {
		return err
	}
	plan := movePlan{"move", view.OrNull(m.From), m.To, view.OrNull(config.HandleAddress(m.Handle, m.To)), m.Contacts}
	if dry {
		return a.Print(plan)
	}
	question := fmt.Sprintf("Move %s to %s and tell %s?", view.Identity(s.Identity().Name), m.To, view.Count(m.Contacts, "contact"))
	if plan.Handle != nil {
		question += " This claims the permanent handle " + *plan.Handle + "."
	}
	if err := a.Confirm(ctx, question); err != nil {
		return err
	}
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	done, err := s.Move(ctx, m, a.LogEvent)
	if err != nil {
		return err
	}
	r := moveResult{
		ACEID: s.ACEID(), From: plan.From, To: m.To, Handle: plan.Handle, Told: max(0, m.Contacts-done.Untold), Untold: done.Untold,
		Messages: done.Fetched.Delivered, Errors: a.NewMaintainResult(done.Upkeep).Errors, listening: errors.Is(done.FetchErr, fault.LockBusy),
	}
	switch {
	case done.FetchErr == nil:
		r.Fetched = &done.Fetched.Fetched
	case !r.listening:
		failure := apperr.NewReport(command.CauseOf(ctx, done.FetchErr), a.Options.Command)
		r.Errors = append(r.Errors, view.UpkeepError{Step: stepFetch, Error: failure})
	}
	return a.Print(r)
}
