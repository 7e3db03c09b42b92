package identitycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/failpoint"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

// renewOptions holds the flags that delegate, rotate and recover share.
type renewOptions struct {
	notAfter          string
	dryRun, noPublish bool
}

func (o *renewOptions) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.notAfter, "not-after", "180d", "`TIME` when the new signing key expires: a duration such as 90d, or a UTC date; at most 366d")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the plan and change nothing")
	f.BoolVar(&o.noPublish, "no-publish", false, "do not contact the relay")
}

// renewal is a key change in progress.
type renewal struct {
	a         *command.Invocation
	id        *app.Identity
	now       int64  // the time of the new events, from which the key's lifetime counts
	pass      []byte // the identity's passphrase, or nil
	log       *kel.State
	plan      renewalPlan
	planShown bool // the confirmation prompt has shown the plan
	newFolder bool // a recovery creates the folder, so no peers are known
}

// ace returns a command line that acts as the identity.
func (r *renewal) ace(args string) string { return commandFor(r.a, r.id.Name, args) }

// renewalPlan describes a key change. Events are appended to the log and supersede
// the Dropped ones.
type renewalPlan struct {
	Name         string         `json:"name"`
	ACEID        string         `json:"ace_id"`
	Events       []plannedEvent `json:"events"`
	Dropped      []plannedEvent `json:"dropped"`
	KeyExpiresAt int64          `json:"key_expires_at"`
	// NextRoot is the file of the new next root, null when the root stays.
	NextRoot *string    `json:"next_root"`
	Budget   budgetLeft `json:"budget_after"`
	// RelayChecked is true if the home relay was checked for a newer log.
	RelayChecked  bool             `json:"relay_checked"`
	PermitsVoided *int             `json:"permits_voided"` // null if there is no store to count them in
	Refreshes     int              `json:"refreshes"`
	ClosedPeers   []closedPeer     `json:"closed_peers"`
	NotTakenOver  []omittedSetting `json:"not_taken_over"`
}

type plannedEvent struct {
	Seq  int64  `json:"seq"`
	Type string `json:"type"`
}

// budgetLeft is the room left in a log. Appends is the number of events that are
// certain to fit. Emergency is true if at most one rotation fits.
type budgetLeft struct {
	Events    int  `json:"events_left"`
	Bytes     int  `json:"bytes_left"`
	Appends   int  `json:"appends_left"`
	Emergency bool `json:"emergency"`
}

// closedPeer is a contact that may be unable to reach the identity after a key change.
type closedPeer struct {
	ACEID string  `json:"ace_id"`
	Name  *string `json:"name"`
	Known bool    `json:"known"` // its card says closed; false if no card is stored
	Lost  bool    `json:"lost"`  // we hold no valid permit with which to send it a new one
}

// render writes the peer's row of a plan.
func (c closedPeer) render(p *view.Page) {
	why := "is closed"
	if !c.Known {
		why = "has no known card and may be closed"
	}
	if c.Lost {
		planRow(p, label(p, "loses you", "loses contact"), p.Peer(c.ACEID, c.Name), why+", and you have no permit from it; invite it again: ace contact invite "+c.ACEID+" -o FILE")
		return
	}
	planRow(p, "at risk", p.Peer(c.ACEID, c.Name), why+", so it must not change its signing key at the same time")
}

// renewedResult is the result of rotate, delegate and recover.
type renewedResult struct {
	DryRun bool `json:"dry_run"`
	renewalPlan
	Published *view.PublishedResult `json:"published"`
	// ToCome lists the remaining steps.
	ToCome []string `json:"to_come"`

	planShown bool // the plan is already on the terminal
}

func (r renewedResult) Render(p *view.Page) {
	if r.planShown && p.TTY {
		sentence(p, "replaced the keys of %s", r.Name)
	} else {
		r.renewalPlan.Render(p)
	}
	if r.DryRun {
		p.Line("nothing was changed; to apply this plan, omit --dry-run")
		return
	}
	if r.Published != nil {
		r.Published.Render(p)
	}
	for _, step := range r.ToCome {
		sentence(p, "next: %s", step)
	}
}

func (r renewalPlan) Render(p *view.Page) {
	planRow(p, "identity", r.Name, r.ACEID)
	for _, e := range r.Dropped {
		planRow(p, "drops", fmt.Sprintf("seq %d", e.Seq), eventType(p, e.Type))
	}
	for _, e := range r.Events {
		planRow(p, "appends", fmt.Sprintf("seq %d", e.Seq), eventType(p, e.Type))
	}
	p.Row(label(p, "signing key until", "new key expires"), p.Time(r.KeyExpiresAt))
	if r.NextRoot != nil {
		p.Row(label(p, "next root", "new next root"), *r.NextRoot)
	}
	p.Row(label(p, "room left", "room left in log"), r.Budget.String())
	if n := wire.MaxKELEvents - r.Budget.Events; n > wire.MaxStrangerKELEvents {
		p.Row("strangers", fmt.Sprintf("will refuse your contact requests: the log has %d events, and their limit is %d", n, wire.MaxStrangerKELEvents))
	}
	p.Row("relay", map[bool]string{true: "asked for a newer log", false: "not asked for a newer log"}[r.RelayChecked])
	voided := "all that you issued (number unknown)"
	if r.PermitsVoided != nil {
		voided = strconv.Itoa(*r.PermitsVoided)
	}
	p.Row("permits voided", voided)
	p.Row("credentials voided", "all from ace delegation issue")
	for _, peer := range r.ClosedPeers {
		peer.render(p)
	}
	for _, omitted := range r.NotTakenOver {
		planRow(p, label(p, "not taken over", "not restored"), termtext.Line(omitted.What)+label(p, "", ":"), omitted.Command)
	}
}

// planRow writes a row with two values. A terminal gets them in one cell, which can
// wrap.
func planRow(p *view.Page, name, first, second string) {
	if p.TTY {
		p.Row(name, first+" "+second)
		return
	}
	p.Row(name, first, second)
}

// eventType explains the type of a log event on a terminal.
func eventType(p *view.Page, name string) string {
	if name == kel.Rotation {
		return label(p, name, name+" (root key)")
	}
	return label(p, name, name+" (signing key)")
}

func (b budgetLeft) String() string {
	text := fmt.Sprintf("%s, %s", view.Count(b.Appends, "event"), view.Count(b.Bytes, "byte"))
	if b.Emergency {
		text += " (reserved for emergencies)"
	}
	return text
}

func newBudgetLeft(b kel.Budget) budgetLeft {
	return budgetLeft{Events: b.Events, Bytes: b.Bytes, Appends: b.Appends(), Emergency: b.Emergency()}
}

// beginRenewal opens the current identity, checks that its log is the newest, and
// starts the plan.
func beginRenewal(ctx context.Context, a *command.Invocation, o renewOptions) (*renewal, error) {
	a.IO.CatchSignals()
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	return beginRenewalOf(ctx, a, id, o, func(ctx context.Context, s *app.Session) error { return checkNewest(ctx, a, s) })
}

func beginRenewalOf(ctx context.Context, a *command.Invocation, id *app.Identity, o renewOptions, check func(context.Context, *app.Session) error) (*renewal, error) {
	now := a.Now()
	end, err := parseEnd(o.notAfter, now)
	if err != nil {
		return nil, err
	}
	r := &renewal{a: a, id: id, now: now, plan: renewalPlan{Name: id.Name, KeyExpiresAt: end, NotTakenOver: []omittedSetting{}}}
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return nil, err
	}
	if encrypted {
		if r.pass, err = a.UnlockPassphrase(ctx, id.Name); err != nil {
			return nil, err
		}
	}
	s, err := a.OpenSession(ctx, id, r.pass)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	r.log = s.Keys().Identity.State()
	r.plan.ACEID = r.log.ACEID()
	if ahead := r.log.LastTS() - now; ahead > 0 {
		a.Warn("the clock is %d s behind the last key event, so the new event gets that event's time", ahead)
	}
	if !o.noPublish && s.Relay() != "" {
		if err := check(ctx, s); err != nil {
			return nil, err
		}
		r.plan.RelayChecked = true
	}
	return r, r.addEffects(ctx, s)
}

func (r *renewal) addEffects(ctx context.Context, s *app.Session) error {
	effects, err := s.Endpoint().NewKeyEffects(ctx)
	if err != nil {
		return err
	}
	r.plan.PermitsVoided, r.plan.Refreshes = &effects.Permits, effects.Refreshes
	r.plan.ClosedPeers = []closedPeer{}
	for _, peer := range effects.Closed {
		r.plan.ClosedPeers = append(r.plan.ClosedPeers, closedPeer{peer.ACEID, view.OrNull(peer.Name), peer.Known, peer.Lost})
	}
	return nil
}

// planEvents records the events to append after the given seq, and the room that they
// leave.
func (r *renewal) planEvents(after int64, budget kel.Budget, types ...string) {
	for i, t := range types {
		r.plan.Events = append(r.plan.Events, plannedEvent{after + int64(i) + 1, t})
	}
	r.plan.Dropped = []plannedEvent{}
	for _, e := range r.log.Events()[after+1:] {
		r.plan.Dropped = append(r.plan.Dropped, plannedEvent{e.Seq, e.Type})
	}
	r.plan.Budget = newBudgetLeft(budget.After(len(types)))
}

// checkNewest refuses to append to a log that is not the newest: the home relay
// may hold events that another copy of the identity, or a thief of its root,
// has signed, and no seq may be signed twice (01#rotation-and-recovery).
func checkNewest(ctx context.Context, a *command.Invocation, s *app.Session) error {
	served, err := servedLog(ctx, a, s)
	if err != nil {
		return err
	}
	if served == nil {
		return checkKey(ctx, a, s)
	}
	log := s.Keys().Identity.State()
	outcome, _, err := kel.Reconcile(log, served)
	if err == nil && outcome == kel.Unchanged {
		return checkKey(ctx, a, s)
	}
	return outdatedLog(s.Relay(), log, served, outcome, err)
}

// checkKey detects a newer log that the relay holds but does not serve. It also refuses
// a wrong clock: an event dated in the future makes the log invalid until that time
// (01#verifier-rules rule 1).
func checkKey(ctx context.Context, a *command.Invocation, s *app.Session) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if !s.Keys().Identity.State().Usable(a.Now()) {
		return checkClock(ctx, a, s.Relay(), a.URLPolicy(s.Identity())) // an expired key cannot sign a request
	}
	err := s.Endpoint().KeyAtRelay(ctx)
	switch {
	case errors.Is(err, fault.KELConflict):
		return apperr.Hintf(err, newestHint)
	case errors.Is(err, fault.IdentityUnavailable):
		return apperr.Hintf(err, clockHint)
	case err != nil:
		return apperr.Hintf(err, relayFirstHint)
	}
	return nil
}

// checkClock checks the clock without a signed request. A key may only seem expired
// because the clock is ahead.
func checkClock(ctx context.Context, a *command.Invocation, relay string, urls wire.URLPolicy) error {
	health, _ := a.AskHealth(ctx, relay, urls) // the date is valid even with an error
	ahead := a.Now() - health.Date
	if health.Date == 0 || ahead <= wire.TimestampWindowSeconds {
		return nil
	}
	return apperr.Hintf(fault.New(fault.IdentityUnavailable, "the clock of this machine is %d s ahead of the relay %s", ahead, relay), clockHint)
}

// The hints for the checks that precede a key change.
const (
	clockHint      = "set the clock first, because peers reject a key dated in the future; if the relay's clock is the wrong one, pass --no-publish"
	relayFirstHint = "ace checks the relay for a newer log first; try again, or skip the check with --no-publish"
	newestHint     = "the keys were changed on another machine. If that was you, use that machine. If not, run: ace identity recover --next-root FILE"
)

// outdatedLog returns the error for a relay whose log is newer than the local one or
// conflicts with it. outcome and err are the results of [kel.Reconcile].
// Code: kel_conflict.
func outdatedLog(relay string, log, served *kel.State, outcome kel.Outcome, err error) error {
	what := fmt.Sprintf("has events up to seq %d, this copy only up to seq %d", served.Seq(), log.Seq())
	switch {
	case err != nil:
		what = fmt.Sprintf("has a conflicting log: %v", err)
	case outcome == kel.Recovered:
		what = "has a newer log: the identity was recovered with its next root"
	}
	return apperr.Hintf(fault.New(fault.KELConflict, "the relay %s %s", relay, what), newestHint)
}

// servedLog returns the log that the home relay serves, nil for none.
func servedLog(ctx context.Context, a *command.Invocation, s *app.Session) (*kel.State, error) {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	own, err := a.LookupOwn(ctx, s.Relay(), s.ACEID(), a.URLPolicy(s.Identity()), a.Now())
	if err != nil {
		return nil, apperr.Hintf(err, relayFirstHint)
	}
	return own.Log, nil
}

// confirm shows the plan and asks for confirmation.
func (r *renewal) confirm(ctx context.Context, question string) error {
	if !r.a.Flags.Yes && r.a.Interactive() {
		p := r.a.NewPage(r.a.IO.Err)
		p.TTY, p.Columns = true, r.a.IO.ErrColumns
		if _, err := io.WriteString(r.a.IO.Err, p.Layout(r.plan, nil)); err != nil {
			return err
		}
		r.planShown = true
	}
	return r.a.Confirm(ctx, question)
}

// noteKey records the key change and the voided permits in the audit log.
func (r *renewal) noteKey(event audit.Event) {
	notes := []core.Note{{Event: event, KELSeq: r.plan.Events[len(r.plan.Events)-1].Seq}}
	if n := r.plan.PermitsVoided; n != nil && *n > 0 {
		notes = append(notes, core.Note{Event: audit.PermitVoided, Count: int64(*n)})
	}
	r.a.Note(r.id, notes...)
}

// finish publishes a saved key change and prints the result. The change stays in
// force if publishing fails.
func (r *renewal) finish(ctx context.Context, o renewOptions, event audit.Event, publish core.PublishOptions) error {
	r.noteKey(event)
	failpoint.Here(failpoint.ChangeMade)
	answer := renewedResult{renewalPlan: r.plan, ToCome: r.nextSteps(), planShown: r.planShown}
	var err error
	if !o.noPublish {
		answer.Published, err = r.publish(ctx, publish)
	}
	if o.noPublish || err != nil {
		answer.ToCome = slices.Insert(answer.ToCome, 0, "publish the new key, or the relay will refuse this identity: "+r.ace("publish"))
	}
	printErr := r.a.Print(answer)
	r.a.Say("%s", view.Hang("", "older backups lack the new key; make a new one: "+r.ace("identity backup create -o FILE --include store"), r.a.IO.ErrColumns))
	return errors.Join(printErr, apperr.WithHint(err, "the new keys are saved; to publish them: %s", r.ace("publish")))
}

func (r *renewal) publish(ctx context.Context, o core.PublishOptions) (*view.PublishedResult, error) {
	s, err := r.a.OpenSession(ctx, r.id, r.pass)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if s.Relay() == "" {
		return nil, nil
	}
	o.Unasked = true
	answer, err := r.a.PublishWith(ctx, s, o)
	if errors.Is(err, core.ErrWithdrawn) {
		r.a.Warn("%s is unregistered, so the new key is not published; to publish it: %s", r.id.Name, r.ace("publish"))
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &answer, nil
}

// nextSteps lists what peers need after the key change.
func (r *renewal) nextSteps() []string {
	all := []string{}
	if last := r.plan.Events[len(r.plan.Events)-1].Seq; r.plan.droppedKey() >= last {
		again := "permit renew PEER"
		if r.newFolder {
			again = "connect PEER" // there are no contacts yet
		}
		// A receiver refreshes its pin only for a greater seq
		// (06#receive-pipeline step 3).
		all = append(all, fmt.Sprintf("a peer that pinned a dropped key of seq %d or later ignores you until it runs ace lookup or its copy of your descriptor expires; after that, give it a permit: %s", last, r.ace(again)))
	}
	if r.plan.Refreshes > 0 {
		all = append(all, fmt.Sprintf("issue new permits to %s (a running ace listen does this for you): %s", view.Count(r.plan.Refreshes, "contact"), r.ace("maintain")))
	}
	return all
}

// droppedKey is the seq of the last signing key that the change drops, -1 for none.
func (p renewalPlan) droppedKey() int64 {
	for _, e := range slices.Backward(p.Dropped) {
		if e.Type == kel.Delegation {
			return e.Seq
		}
	}
	return -1
}

// parseEnd parses --not-after and returns Unix seconds. Dates are in UTC.
func parseEnd(text string, now int64) (int64, error) {
	end, err := userinput.Until("--not-after", text, time.Unix(now, 0).UTC())
	if err != nil {
		return 0, app.AsUsage(err)
	}
	at := end.Unix()
	if at <= now || at > now+wire.MaxSigningKeyLifetime {
		return 0, apperr.Usagef("--not-after must be in the future and within %d days, not %q", wire.MaxSigningKeyLifetime/86400, text)
	}
	return at, nil
}
