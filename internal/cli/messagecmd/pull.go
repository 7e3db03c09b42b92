package messagecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewPullCmd(a *command.Invocation) *cobra.Command {
	var most int
	c := &cobra.Command{
		Use:   "pull [--max N]",
		Short: "Fetch what waits at the relay, then end",
		Long: `Fetch what waits at the relay, answer it with receipts, and make the attempts
that are due of your own messages. Then end: for cron.`,
	}
	c.Flags().IntVar(&most, "max", 0, "fetch at most `N` entries, 0 for all")
	return a.Leaf(c, 0, 0, []any{pullResult{}}, func(ctx context.Context, _ []string) error { return runPull(ctx, a, most) })
}

// pullResult counts what a drain of the inbox did.
type pullResult struct {
	Fetched         int `json:"fetched"`
	Messages        int `json:"messages"`
	Duplicates      int `json:"duplicates"`
	Receipts        int `json:"receipts"`
	ContactRequests int `json:"contact_requests"`
	// Contacts are those that came about, or were declined.
	Contacts    []view.ContactResult `json:"contacts"`
	Dropped     int                  `json:"dropped"`
	Rejected    int                  `json:"rejected"`
	Quarantined int                  `json:"quarantined"`
	Withheld    int                  `json:"withheld"` // messages, by the policy
	// ReceiptsGivenUp are of packets that are done with, as messages in the inbox.
	ReceiptsGivenUp int  `json:"receipts_given_up"`
	Relayed         int  `json:"relayed"`
	Held            bool `json:"held"`
	Retrying        bool `json:"retrying"`
}

func (r pullResult) Render(p *view.Page) {
	var news []string
	for _, c := range []struct {
		n    int
		what string
	}{{r.Messages, "message"}, {r.Receipts, "receipt"}, {r.ContactRequests, "contact request"}, {len(r.Contacts), "contact answer"}} {
		if c.n > 0 {
			news = append(news, view.Count(c.n, c.what))
		}
	}
	if news == nil {
		news = []string{"nothing new"}
	}
	p.Line("%s", strings.Join(news, ", "))
	for _, c := range r.Contacts {
		p.Line("%s", c.News(p))
	}
	if r.ContactRequests > 0 {
		p.Line("ace contact requests shows who asks")
	}
	if refused := r.Rejected + r.Dropped + r.Quarantined; refused > 0 {
		p.Line("%s not taken: %d rejected, %d dropped, %d set aside", view.Count(refused, "packet"), r.Rejected, r.Dropped, r.Quarantined)
	}
	if r.ReceiptsGivenUp > 0 {
		p.Line("%s given up, of what was taken in or refused before: ace quarantine list", view.Count(r.ReceiptsGivenUp, "receipt"))
	}
	if r.Withheld > 0 {
		p.Line("%s set aside by your policy: ace quarantine list", view.Count(r.Withheld, "message"))
	}
	if r.Relayed > 0 {
		p.Line("%s relayed", view.Count(r.Relayed, "queued message"))
	}
	if r.Held {
		p.Line("stopped: no room for more messages")
	}
	if r.Retrying {
		p.Line("some packets wait for somebody else's relay: ace pull again, half a minute from now")
	}
}

func runPull(ctx context.Context, a *command.Invocation, most int) error {
	if most < 0 {
		return apperr.Usagef("--max is not negative")
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	r, err := s.Pull(ctx, most, a.LogEvent)
	if err != nil {
		return err
	}
	contacts := []view.ContactResult{}
	for _, c := range r.Answered {
		contacts = append(contacts, view.NewContactResult(c))
	}
	return a.Print(pullResult{
		Fetched: r.Fetched, Messages: r.Delivered, Duplicates: r.Duplicates, Receipts: r.Receipts,
		ContactRequests: r.ContactRequests, Contacts: contacts, Dropped: r.Dropped, Rejected: r.Rejected, Quarantined: r.Quarantined, Withheld: r.Withheld,
		ReceiptsGivenUp: r.ReceiptsGivenUp, Relayed: r.Relayed, Held: r.Held, Retrying: r.Retrying,
	})
}
