package identitycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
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

// renderClosedPeer writes the peer's row of a plan.
func renderClosedPeer(p *view.Page, c rekey.ClosedPeer) {
	if c.Reconnects {
		if c.Lost {
			planRow(p, "lapsed", p.Peer(c.ACEID, c.Name), sealedpermit.Rule)
		}
		return
	}
	why := "is closed"
	if !c.Known {
		why = "has no known card and may be closed"
	}
	if c.Lost && c.Sealed {
		planRow(p, "lapsed", p.Peer(c.ACEID, c.Name), sealedpermit.Rule)
		return
	}
	if c.Lost {
		planRow(p, p.Label("loses you", "loses contact"), p.Peer(c.ACEID, c.Name), why+", and you have no permit from it; invite it again: ace contact invite "+c.ACEID+" -o FILE")
		return
	}
	planRow(p, "at risk", p.Peer(c.ACEID, c.Name), why+", so with an older release it must not change its signing key at the same time")
}

// renewedResult is the result of rotate, delegate and recover.
type renewedResult struct {
	DryRun bool `json:"dry_run"`
	rekey.Plan
	Published *view.PublishedResult `json:"published"`
	// ToCome lists the remaining steps.
	ToCome []string `json:"to_come"`
	// NotTold lists the contacts that a recovery could not notify.
	NotTold []rekey.UntoldPeer `json:"not_told,omitempty"`

	planShown bool // the plan is already on the terminal
}

func (r renewedResult) Render(p *view.Page) {
	if r.planShown && p.TTY {
		sentence(p, "replaced the keys of %s", p.Identity(r.Name))
	} else {
		planView{r.Plan}.Render(p)
	}
	if r.DryRun {
		p.Line("nothing was changed; to apply this plan, omit --dry-run")
		return
	}
	if r.Published != nil {
		r.Published.Render(p)
	}
	for _, peer := range r.NotTold {
		p.Row("not told", p.Peer(peer.ACEID, peer.Name))
	}
	for _, step := range r.ToCome {
		sentence(p, "next: %s", step)
	}
}

// planView shows a plan.
type planView struct{ rekey.Plan }

func (r planView) Render(p *view.Page) {
	if p.TTY {
		p.Row("identity", p.NamedID(r.Name, r.ACEID))
	} else {
		planRow(p, "identity", r.Name, r.ACEID)
	}
	for _, e := range r.Dropped {
		eventRow(p, "drops", e.Seq, e.Type)
	}
	for _, e := range r.Events {
		eventRow(p, p.Label("appends", "adds"), e.Seq, e.Type)
	}
	if r.ExtraKeys > 0 {
		planRow(p, "extra keys", strconv.Itoa(r.ExtraKeys), "of these signing keys, destroyed at once, so that other clients and earlier releases notice the recovery")
	}
	p.Row(p.Label("signing key until", "new key expires"), p.Time(r.KeyExpiresAt))
	if r.ShortensKeyLife {
		p.Row("shorter life", "the new key expires before the one that it replaces; --not-after 366d gives the longest life")
	}
	if r.NextRoot != nil {
		p.Row(p.Label("next root", "new recovery key"), *r.NextRoot)
	}
	if r.NextRootDigest != nil {
		p.Row(p.Label("offline next root", "offline recovery key"), *r.NextRootDigest)
	}
	p.Row(p.Label("room left", "room for key changes"), r.Budget.String())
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
		renderClosedPeer(p, peer)
	}
	for _, omitted := range r.NotTakenOver {
		planRow(p, p.Label("not taken over", "not restored"), termtext.Line(omitted.What)+p.Label("", ":"), omitted.Command)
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

// eventRow writes the row of a log event. A terminal gets it in plain words.
func eventRow(p *view.Page, title string, seq int64, kind string) {
	switch {
	case !p.TTY:
		p.Row(title, fmt.Sprintf("seq %d", seq), kind)
	case kind == kel.Delegation:
		p.Row(title, fmt.Sprintf("a signing key (key change %d)", seq))
	default:
		p.Row(title, fmt.Sprintf("a root key (key change %d)", seq))
	}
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

// forChange reads the clock once, for the new events and the key's expiry.
func (o renewOptions) forChange(a *command.Invocation) (rekey.Options, error) {
	now := a.Now()
	end, err := parseEnd(o.notAfter, now)
	return rekey.Options{Now: now, NotAfter: end, Offline: o.noPublish}, err
}

// renewal is a key change at the command line.
type renewal struct {
	*rekey.Change
	a         *command.Invocation
	planShown bool // the confirmation prompt has shown the plan
}

// beginRenewal starts a key change of the current identity.
func beginRenewal(ctx context.Context, a *command.Invocation, o renewOptions) (*renewal, error) {
	a.IO.CatchSignals()
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	options, err := o.forChange(a)
	if err != nil {
		return nil, err
	}
	change, err := rekey.Begin(ctx, a.App, id, options)
	return &renewal{Change: change, a: a}, err
}

// printPlan prints the result of --dry-run.
func (r *renewal) printPlan() error {
	return r.a.Print(renewedResult{DryRun: true, Plan: r.Plan, ToCome: []string{}})
}

// confirm shows the plan and asks for confirmation.
func (r *renewal) confirm(ctx context.Context, question string) error {
	if !r.a.Flags.Yes && r.a.Interactive() {
		p := r.a.NewPage(r.a.IO.Err)
		p.TTY, p.Columns = true, r.a.IO.ErrColumns
		if _, err := io.WriteString(r.a.IO.Err, p.Layout(planView{r.Plan}, nil)); err != nil {
			return err
		}
		r.planShown = true
	}
	return r.a.Confirm(ctx, question)
}

// finish publishes a saved key change and prints the result.
func (r *renewal) finish(ctx context.Context) error {
	outcome, err := r.Finish(ctx)
	answer := renewedResult{Plan: r.Plan, ToCome: outcome.NextSteps, NotTold: outcome.Untold, planShown: r.planShown}
	if outcome.Published != nil {
		answer.Published = new(command.PublishedResult(r.Plan.ACEID, *outcome.Published))
	}
	printErr := r.a.Print(answer)
	backup := commandFor(r.a, r.Identity.Name, "identity backup create -o FILE --include store")
	r.a.Say("%s", view.Hang("", "older backups lack the new key; make a new one: "+backup, r.a.IO.ErrColumns))
	return errors.Join(printErr, err)
}
