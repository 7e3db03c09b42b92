package identitycmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// NewStatusCmd returns ace status.
func NewStatusCmd(a *command.Invocation) *cobra.Command {
	var offline bool
	c := &cobra.Command{
		Use:   "status [--offline]",
		Short: "Show whether peers can reach you, and what is waiting",
		Long: `Show whether peers can reach you, and count unread messages, pending outgoing
messages and contact requests. If you have an agent or a handler, it also counts
the messages that they have not handled. In a pipe and in JSON, "unread" is that
second number.

At a terminal, the command first fetches new messages for at most 2 seconds. In
a pipe and in JSON, it fetches none and says when they were last fetched.

You are reachable if your signing key is valid, the relay confirms your
registration, and your entry at the relay has not expired. An unreachable
relay is reported as a warning; the command still succeeds. At a terminal, it
waits about 3 seconds in all for the relays, unless you give --timeout.

If a process is receiving, the result names it and shows its connection to each
relay. A warning says if it is suspended, blocked on its output or stalled.
Others say if the background service has stopped, is disabled or needs renewal.`,
	}
	c.Flags().BoolVar(&offline, "offline", false, "do not contact the relays")
	return a.Leaf(c, 0, 0, []any{statusResult{}}, func(ctx context.Context, _ []string) error { return runStatus(ctx, a, offline) })
}

// statusResult is the result of ace status. Reachable and Registered are null if the
// relay was not contacted. Registered is also null if the relay gave no clear answer.
type statusResult struct {
	Name                string                `json:"name"`
	ACEID               string                `json:"ace_id"`
	KELSeq              int64                 `json:"kel_seq"`
	KeyExpiresAt        *int64                `json:"key_expires_at"`
	Relay               *string               `json:"relay"`
	Reachable           *bool                 `json:"reachable"`
	Registered          *bool                 `json:"registered"`
	KeysReplaced        bool                  `json:"keys_replaced"` // the relay knows newer keys from another machine
	DescriptorExpiresAt *int64                `json:"descriptor_expires_at"`
	Handle              *string               `json:"handle"`
	Contact             string                `json:"contact"`
	OpenFor             view.ExpectedRequests `json:"open_for"`
	Dev                 bool                  `json:"dev"`
	Unread              int                   `json:"unread"`          // not handled
	Unseen              int                   `json:"unseen"`          // in the inbox, and not opened by a person
	LastFetchedAt       *int64                `json:"last_fetched_at"` // now if a receiver is connected; null if unknown
	OutboxPending       int                   `json:"outbox_pending"`
	ContactRequests     int                   `json:"contact_requests"`
	ApprovalsPending    int                   `json:"approvals_pending"`
	Quarantined         int                   `json:"quarantined"`
	Warnings            []string              `json:"warnings"`
	Absence             string                `json:"absence,omitempty"` // said once after an absence or a restore

	Relays   view.RelayStates     `json:"relays"`   // the home relay first
	Receiver *view.ReceiverResult `json:"receiver"` // null if no process receives
	Mesh     *view.MeshSummary    `json:"mesh"`     // null if the identity uses neither the mesh nor custody

	Rooms view.RoomList `json:"rooms,omitempty"` // and the invitations to rooms

	current   bool     // the command or a connected receiver has fetched everything
	automatic bool     // an agent or a handler reads the mail
	holds     []string // the messages that the owner can approve
	keys      string   // whether ace unlock is in effect or would help, or ""
}

func (r statusResult) Render(p *view.Page) {
	p.IdentityRow("identity", r.Name)
	p.Row("ace id", r.ACEID)
	if r.keys != "" {
		p.Row("keys", termtext.Line(r.keys))
	}
	p.Row("handle", view.OrDash(r.Handle))
	p.Row("relay", view.OrDash(r.Relay))
	r.Relays.Rows(p)
	if r.Reachable != nil {
		p.Row("reachable", view.YesNo(*r.Reachable))
	}
	if r.Registered != nil {
		p.Row("registered", view.YesNo(*r.Registered))
	}
	p.ContactRow(r.Contact)
	r.OpenFor.Render(p)
	switch {
	case r.DescriptorExpiresAt == nil:
		p.Row(p.Label("descriptor", "your keys"), "not published")
	case !p.TTY: // a person gets a warning if the renewal is overdue
		p.Row("descriptor until", p.Time(*r.DescriptorExpiresAt))
	}
	if r.KeyExpiresAt != nil {
		p.Row(p.Label("signing key until", "key expires"), p.Time(*r.KeyExpiresAt))
	}
	p.Row("unread", p.Label(fmt.Sprint(r.Unread), fmt.Sprint(r.Unseen)))
	if p.TTY && r.automatic {
		p.Row("unhandled", fmt.Sprintf("%d, which no agent or handler has finished", r.Unread))
	}
	p.Row("outbox pending", fmt.Sprint(r.OutboxPending))
	p.Row("contact requests", fmt.Sprint(r.ContactRequests))
	if r.ApprovalsPending > 0 {
		p.Row("waiting for approval", fmt.Sprint(r.ApprovalsPending))
	}
	for _, line := range r.holds {
		p.Row("held", line)
	}
	if r.Quarantined > 0 {
		p.Row("in quarantine", fmt.Sprint(r.Quarantined))
	}
	r.Rooms.Rows(p)
	r.Receiver.Render(p)
	r.Mesh.Render(p)
	if r.Relay != nil && !(p.TTY && r.current) {
		p.Row("last fetched", p.TimeOr(r.LastFetchedAt))
	}
	for _, w := range r.Warnings {
		p.Row("warning", termtext.Line(w))
	}
	if r.Absence != "" {
		p.Row("note", termtext.Line(r.Absence))
	}
}

// At a terminal, the relays get what the fetch has left of terminalWait, but at least minRelayWait.
const (
	terminalWait = 3 * time.Second
	minRelayWait = time.Second
)

// readStatus returns the endpoint's status. If a relay keeps a person waiting, it gives up and
// returns the offline status with a warning, because that relay may merely be slow.
func readStatus(ctx context.Context, a *command.Invocation, s *app.Session, offline bool, started time.Time) (st core.Status, gaveUp bool, err error) {
	asking, cancel := a.Deadline(ctx)
	defer cancel()

	options := core.StatusOptions{Offline: offline, Contacts: true}
	personWaits := a.IO.OutTTY && !a.Flags.JSON
	if offline || !personWaits || a.Flags.TimeoutGiven {
		st, err = s.Status(asking, options)
		return st, false, err
	}

	timer := time.AfterFunc(max(terminalWait-time.Since(started), minRelayWait), cancel)
	st, err = s.Status(asking, options)
	if inTime := timer.Stop(); inTime {
		return st, false, err
	}

	options.Offline = true
	st, err = s.Status(ctx, options)
	st.Warnings = append(st.Warnings, "a relay has not answered yet, so it is unknown whether peers can reach you; "+
		"to wait longer, run "+s.Command("status --timeout 30s"))
	return st, true, err
}

func runStatus(ctx context.Context, a *command.Invocation, offline bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()

	started := time.Now()
	var fetched bool
	if !offline {
		var finishFetch func()
		fetched, finishFetch = a.FetchFirst(ctx, s)
		defer finishFetch()
	}

	offline = offline || s.Relay() == ""
	st, gaveUp, err := readStatus(ctx, a, s, offline, started)
	if err != nil {
		return err
	}
	answer := statusResult{
		Name: s.Identity().Name, ACEID: st.ACEID, KELSeq: st.KELSeq, KeyExpiresAt: view.TimeOrNull(st.UsableUntil), Relay: view.OrNull(st.Relay),
		DescriptorExpiresAt: view.TimeOrNull(st.DescriptorExpires), Handle: view.OrNull(config.HandleAddress(s.Identity().Settings.Handle, s.Relay())), Contact: st.Contact, OpenFor: s.ExpectedRequests(ctx), Dev: s.Identity().Settings.Dev,
		Unread: st.Unhandled, OutboxPending: st.OutboxPending, ContactRequests: st.Requests, ApprovalsPending: st.Held, Quarantined: st.Quarantined,
		KeysReplaced: st.KeysReplaced, Relays: view.NewRelayStates(st.Relays),
		Warnings: append([]string{}, st.Warnings...),
	}

	fetchedAt, live := s.LastFetched()
	if live && !gaveUp {
		fetchedAt = s.Now()
	}
	answer.LastFetchedAt = view.TimeOrNull(fetchedAt)
	answer.current = fetched || (live && !gaveUp)

	counts, err := s.Mailbox().Counts(ctx)
	if err != nil {
		return err
	}
	answer.Unseen, answer.automatic = counts.Inbox.Unseen, a.IO.OutTTY && s.HasAutomaticReader(ctx)
	if answer.holds, err = news.NewReader(s).DescribeHolds(ctx); err != nil {
		return err
	}
	if answer.Rooms, err = rooms.Of(s).List(ctx); err != nil {
		return err
	}
	receiving := s.Receiver()
	answer.Receiver = view.NewReceiverResult(receiving)
	if problem := receiving.Problem(); problem != "" {
		answer.Warnings = append(answer.Warnings, problem)
	}
	for _, w := range a.Services().Findings(ctx, answer.Name) {
		answer.Warnings = append(answer.Warnings, w.String())
	}
	if a.UnlockWouldHelp(s.Identity()) {
		answer.keys = "locked; to enter the passphrase once per login, run " + a.CommandLine(answer.Name, "unlock")
	} else if encrypted, _ := s.Identity().Store.Encrypted(); encrypted && a.IsUnlocked(s.Identity()) {
		answer.keys = "unlocked; to end an ace unlock, run " + a.CommandLine(answer.Name, "lock")
	}
	mesh, warnings := custodian.Of(s).Summary(ctx)
	answer.Mesh, answer.Warnings = mesh, append(answer.Warnings, warnings...)
	if !offline && !gaveUp {
		answer.Reachable = &st.Reachable
	}
	if st.Answered && !st.Unclear {
		answer.Registered = &st.Registered
	}
	absence, told := s.AbsenceNotice(ctx, "status "+string(a.Audience()))
	if absence == "" || st.ClockRefused { // a clock that is ahead looks like an absence
		return a.Print(answer)
	}
	answer.Absence = absence
	if err = a.Print(answer); err == nil {
		told()
	}
	return err
}
