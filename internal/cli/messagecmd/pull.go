package messagecmd

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// NewPullCmd returns ace pull.
func NewPullCmd(a *command.Invocation) *cobra.Command {
	var most int
	c := &cobra.Command{
		Use:   "pull [--max N]",
		Short: "Fetch new messages from your relay",
		Long: `Fetch new messages, receipts and contact requests from your relay, and confirm
each message with a receipt. The command also retries outgoing messages that are
due, and then exits, so it suits cron. To keep receiving, use ace listen.
At most once an hour, it also does the work of ace maintain.

It works beside ace tui, ace mcp and waiting commands, which may already have
fetched the messages. Beside a running ace listen, it exits with 31.`,
	}
	c.Flags().IntVar(&most, "max", 0, "fetch at most `N` messages and receipts (default all)")
	return a.Leaf(c, 0, 0, []any{pullResult{}}, func(ctx context.Context, _ []string) error { return runPull(ctx, a, most) })
}

// pullResult counts what ace pull processed.
type pullResult struct {
	Fetched         int `json:"fetched"`
	Messages        int `json:"messages"`
	Duplicates      int `json:"duplicates"`
	Receipts        int `json:"receipts"`
	ContactRequests int `json:"contact_requests"`
	// Contacts are those that were established or declined.
	Contacts    []view.ContactResult `json:"contacts"`
	Dropped     int                  `json:"dropped"`
	Rejected    int                  `json:"rejected"`
	Quarantined int                  `json:"quarantined"`
	Withheld    int                  `json:"withheld"` // messages that the policy quarantined
	// ReceiptsGivenUp counts processed packets whose receipt could not be sent.
	ReceiptsGivenUp int  `json:"receipts_given_up"`
	Relayed         int  `json:"relayed"`
	Held            bool `json:"held"`
	Retrying        bool `json:"retrying"`
	// FilePackets counts the parts of files, and the receipts for them.
	FilePackets int `json:"file_packets"`
	// AskedAgain counts the rejected packets that their senders repeat with a current key.
	AskedAgain int `json:"asked_again"`

	// RoomNotices are sentences about changes of membership and undecided invitations.
	RoomNotices []string `json:"room_notices,omitempty"`

	// Absence says once that messages may be missing after an absence or a restore.
	Absence string `json:"absence,omitempty"`
	// OtherInstallation means that the identity is also in use on another machine.
	OtherInstallation bool `json:"other_installation,omitempty"`

	// Undelivered has a cause for each peer whose last message has failed.
	Undelivered []undelivered `json:"undelivered,omitempty"`

	// shown is Contacts without the members of rooms, whom RoomNotices announce.
	shown []view.ContactResult
}

// undelivered says why messages do not reach a peer.
type undelivered struct {
	To    string            `json:"to"`
	Cause *view.CauseResult `json:"cause"`

	name string
}

// maxUndelivered limits the causes in the text form.
const maxUndelivered = 3

func listUndelivered(ctx context.Context, s *app.Session) (list []undelivered) {
	delays, _ := s.Endpoint().Delays(context.WithoutCancel(ctx)) // they are only advice
	for _, d := range delays {
		if !d.Control {
			list = append(list, undelivered{To: d.Peer, Cause: view.NewCauseResult(d.Cause, s.Reader()), name: d.Name})
		}
	}
	return list
}

// sayUndelivered writes to standard error, because scripts compare the output with "nothing new".
func sayUndelivered(a *command.Invocation, list []undelivered) {
	for i, u := range list {
		if i == maxUndelivered {
			a.Say("messages to %s are not delivered either: ace outbox list", view.Count(len(list)-i, "more peer"))
			return
		}
		a.Say("not delivered to %s: %s", termtext.Line(u.name), u.Cause.Summary)
	}
}

func (r pullResult) Render(p *view.Page) {
	var news []string
	for _, c := range []struct {
		n    int
		what string
	}{{r.Messages, "message"}, {r.Receipts, "receipt"}, {r.ContactRequests, "contact request"}, {len(r.shown), "contact answer"}} {
		if c.n > 0 {
			news = append(news, view.Count(c.n, c.what))
		}
	}
	switch {
	case news != nil:
	case r.FilePackets > 0:
		news = []string{view.Count(r.FilePackets, "update") + " about unfinished files; see " + p.OwnCommand("file list")}
	case len(r.RoomNotices) > 0, r.Absence != "": // they follow on standard error
		news = []string{"no new messages"}
	case r.Rejected+r.Dropped+r.Quarantined+r.Withheld > 0:
		news = []string{"no new messages in the inbox"}
	default:
		news = []string{"nothing new"}
	}
	p.Line("%s", strings.Join(news, ", "))
	for _, c := range r.shown {
		p.Line("%s", c.News(p))
	}
	if r.ContactRequests > 0 {
		p.Line("see who is asking: %s", p.OwnCommand("contact requests"))
	}
	if r.AskedAgain > 0 && r.OtherInstallation {
		p.Line("this machine does not have the key to open %s; the senders were told", view.Count(r.AskedAgain, "message"))
	} else if r.AskedAgain > 0 {
		p.Line("asked for %s again, because this device does not have the key that was used, as after a restore; no action is needed", view.Count(r.AskedAgain, "message"))
	}
	rejected := r.Rejected - r.AskedAgain
	if refused := rejected + r.Dropped + r.Quarantined; refused > 0 {
		p.Line("%s not accepted: %d rejected, %d dropped, %d quarantined", view.Count(refused, p.Label("packet", "message")), rejected, r.Dropped, r.Quarantined)
	}
	if r.ReceiptsGivenUp > 0 {
		p.Line("%s did not reach the sender's relay: %s", view.Count(r.ReceiptsGivenUp, "receipt"), p.OwnCommand("quarantine list"))
	}
	if r.Withheld > 0 {
		p.Line("%s quarantined by your policy: %s", view.Count(r.Withheld, "message"), p.OwnCommand("quarantine list"))
	}
	if r.Relayed > 0 {
		p.Line("%s relayed", view.Count(r.Relayed, "queued message"))
	}
	if r.Held {
		p.Line("stopped early: the inbox has no room for more messages")
	}
	if r.Retrying {
		p.Line("some messages wait because their sender's relay has not served its keys or taken their receipts; run ace pull again in 30 seconds")
	}
}

func runPull(ctx context.Context, a *command.Invocation, most int) error {
	if most < 0 {
		return apperr.Usagef("--max must be 0 or more, not %d", most)
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	progress := a.StartProgress("fetching")
	var received atomic.Int64
	refusals := map[string]bool{} // the codes of refused files
	roomNews := rooms.Of(s).Watch(context.WithoutCancel(ctx))
	finishUpkeep := s.UpkeepAroundPull(ctx)
	r, err := s.Pull(ctx, most, func(e core.Event) {
		a.LogEvent(e)
		if d := e.Dropped; d != nil && files.RefusedFileHint(d.Code) != "" {
			refusals[d.Code] = true
		}
		if e.Message != nil || e.Receipt != nil {
			progress.Set("fetching: %d messages and receipts", received.Add(1))
		}
	})
	progress.Stop()
	finishUpkeep(err)
	roomNotices := roomNews()
	defer func() {
		for _, line := range roomNotices {
			a.Say("%s", line)
		}
	}()
	a.WarnOfKey(s.KeyEnds())
	for code := range refusals {
		a.Warn("refused one or more files (%s); %s", code, files.RefusedFileHint(code))
	}

	delayed := listUndelivered(ctx, s)
	if !a.Flags.JSON {
		defer sayUndelivered(a, delayed)
	}
	if err != nil {
		return err
	}
	contacts := []view.ContactResult{}
	var shown []view.ContactResult
	for _, c := range r.Answered {
		contacts = append(contacts, view.NewContactResult(c))
		if c.State != view.StateAdmitted || !rooms.Of(s).IsOnlyMember(ctx, c) {
			shown = append(shown, view.NewContactResult(c))
		}
	}
	absence, told := s.AbsenceNotice(ctx, "pull "+string(a.Audience()))
	err = a.Print(pullResult{
		Fetched: r.Fetched, Messages: r.Delivered, Duplicates: r.Duplicates, Receipts: r.Receipts,
		ContactRequests: r.ContactRequests, Contacts: contacts, Dropped: r.Dropped, Rejected: r.Rejected, Quarantined: r.Quarantined, Withheld: r.Withheld,
		ReceiptsGivenUp: r.ReceiptsGivenUp, Relayed: r.Relayed, Held: r.Held, Retrying: r.Retrying, FilePackets: r.FilePackets,
		AskedAgain: r.AskedAgain, RoomNotices: roomNotices, shown: shown,
		Undelivered: delayed,
		Absence:     absence, OtherInstallation: s.OtherInstallation(ctx) != "",
	})
	if err == nil && absence != "" {
		a.Say("%s", absence)
		told()
	}
	return err
}
