package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
)

func newPullCmd(a *app) *cobra.Command {
	var most int
	c := &cobra.Command{
		Use:   "pull [--max N]",
		Short: "Fetch what waits at the relay, then end",
		Long: `Fetch what waits at the relay, answer it with receipts, and make the attempts
that are due of your own messages. Then end: for cron.`,
	}
	c.Flags().IntVar(&most, "max", 0, "fetch at most `N` entries, 0 for all")
	return a.leaf(c, 0, 0, []any{pullAnswer{}}, func(ctx context.Context, _ []string) error { return runPull(ctx, a, most) })
}

// pullAnswer counts what a drain of the inbox did.
type pullAnswer struct {
	Fetched         int `json:"fetched"`
	Messages        int `json:"messages"`
	Duplicates      int `json:"duplicates"`
	Receipts        int `json:"receipts"`
	ContactRequests int `json:"contact_requests"`
	// Contacts are those that came about, or were declined.
	Contacts    []contactAnswer `json:"contacts"`
	Dropped     int             `json:"dropped"`
	Rejected    int             `json:"rejected"`
	Quarantined int             `json:"quarantined"`
	Withheld    int             `json:"withheld"` // messages, by the policy
	// ReceiptsGivenUp are of packets that are done with, as messages in the inbox.
	ReceiptsGivenUp int  `json:"receipts_given_up"`
	Relayed         int  `json:"relayed"`
	Held            bool `json:"held"`
	Retrying        bool `json:"retrying"`
}

func (r pullAnswer) text(p *page) {
	var news []string
	for _, c := range []struct {
		n    int
		what string
	}{{r.Messages, "message"}, {r.Receipts, "receipt"}, {r.ContactRequests, "contact request"}, {len(r.Contacts), "contact answer"}} {
		if c.n > 0 {
			news = append(news, count(c.n, c.what))
		}
	}
	if news == nil {
		news = []string{"nothing new"}
	}
	p.line("%s", strings.Join(news, ", "))
	for _, c := range r.Contacts {
		p.line("%s", c.news(p))
	}
	if r.ContactRequests > 0 {
		p.line("ace contact requests shows who asks")
	}
	if refused := r.Rejected + r.Dropped + r.Quarantined; refused > 0 {
		p.line("%s not taken: %d rejected, %d dropped, %d set aside", count(refused, "packet"), r.Rejected, r.Dropped, r.Quarantined)
	}
	if r.ReceiptsGivenUp > 0 {
		p.line("%s given up, of what was taken in or refused before: ace quarantine list", count(r.ReceiptsGivenUp, "receipt"))
	}
	if r.Withheld > 0 {
		p.line("%s set aside by your policy: ace quarantine list", count(r.Withheld, "message"))
	}
	if r.Relayed > 0 {
		p.line("%s relayed", count(r.Relayed, "queued message"))
	}
	if r.Held {
		p.line("stopped: no room for more messages")
	}
	if r.Retrying {
		p.line("some packets wait for somebody else's relay: ace pull again, half a minute from now")
	}
}

func runPull(ctx context.Context, a *app, most int) error {
	if most < 0 {
		return usagef("--max is not negative")
	}
	s, err := a.open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.givenDeadline(ctx)
	defer cancel()
	p := &pulling{app: a, contacts: []contactAnswer{}}
	var r core.PullReport
	beside := s.retryBeside(ctx, func() { r, err = s.Pull(ctx, most, p.on) })
	if err == nil && p.unopened {
		err = a.publishIfLost(ctx, s)
	}
	if err != nil && fault.CodeOf(err).Category() != fault.Transient {
		return pullEnded(ctx, err)
	}
	relayed, failed := s.RetryDue(ctx) // peers' relays answer when ours does not
	if err = cmp.Or(err, failed); err != nil {
		return pullEnded(ctx, err)
	}
	if r.Stopped != "" {
		return hintf(fault.New(r.Stopped, "a packet could not be processed here, and waits at the relay"), "ace doctor looks at the store and the keys")
	}
	return a.print(pullAnswer{
		Fetched: r.Fetched, Messages: r.Delivered, Duplicates: r.Duplicates, Receipts: r.Receipts,
		ContactRequests: r.ContactRequests, Contacts: p.contacts, Dropped: r.Dropped, Rejected: r.Rejected, Quarantined: r.Quarantined, Withheld: p.withheld,
		ReceiptsGivenUp: r.ReceiptsGivenUp, Relayed: beside + relayed, Held: r.Held, Retrying: r.Retrying,
	})
}

// pulling is what the events of a pull have told.
type pulling struct {
	app      *app
	contacts []contactAnswer
	withheld int
	unopened bool // a packet was for a prekey that is not here
}

func (p *pulling) on(e core.Event) {
	p.app.tellEvent(e)
	switch {
	case e.Contact != nil:
		p.contacts = append(p.contacts, newContactAnswer(*e.Contact))
	case e.Withheld != nil:
		p.withheld++
	case e.Dropped != nil && e.Dropped.Code == string(fault.UnknownPrekey):
		p.unopened = true
	}
}

// publishIfLost publishes for a store that never has, although peers have a descriptor:
// the store with its prekey is lost, and no retry opens until they find another
// (05#admission-recovery).
func (a *app) publishIfLost(ctx context.Context, s *session) error {
	status, err := s.Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || status.DescriptorAt != "" {
		return err
	}
	if _, err := a.publishWith(ctx, s, core.PublishOptions{Unasked: true}); err != nil {
		return err
	}
	a.warn("packets came for a prekey that this store never had: a new one is published, and their senders will try again")
	return nil
}

// pullEnded says what became of a pull that --timeout ended.
func pullEnded(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), errDeadline) {
		return hintf(errDeadline, "what was fetched is stored, and the rest waits at the relay: run ace pull again")
	}
	return err
}

// tellEvent tells on standard error, with --verbose, what was received.
func (a *app) tellEvent(e core.Event) {
	if a.flags.verbose == 0 {
		return
	}
	switch {
	case e.Message != nil:
		a.say("message %s from %s", e.Message.MessageID, e.Message.From)
	case e.Receipt != nil:
		a.say("receipt for %s: %s", e.Receipt.MessageID, e.Receipt.Outcome)
	case e.Request != nil:
		a.say("contact request from %s", e.Request.From)
	case e.Contact != nil:
		a.say("contact %s: %s", e.Contact.ACEID, newContactAnswer(*e.Contact).State)
	case e.Withheld != nil:
		a.say("message %s from %s set aside by the policy", e.Withheld.MessageID, e.Withheld.From)
	case e.Dropped != nil:
		a.say("dropped %s from %s: %s", clean(e.Dropped.MessageID, false), clean(e.Dropped.From, false), e.Dropped.Code)
	}
}
