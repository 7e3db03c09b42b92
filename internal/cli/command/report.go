package command

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// WarnOfKey warns if the signing key expires soon, and reports whether it did. An
// unattended process cannot replace the key itself. ends is 0 for a key that never
// expires.
func (a *Invocation) WarnOfKey(ends int64) bool {
	now := a.Now()
	if ends == 0 || ends-now >= app.KeyEndsSoon {
		return false
	}
	when := "expires " + a.NewPage(nil).At(ends)
	if ends <= now {
		when = "expired " + a.NewPage(nil).At(ends) + ", so you cannot send or receive"
	}
	a.Warn("the signing key %s; create a new one: ace identity delegate", when)
	return true
}

// NewMaintainResult converts an upkeep report to a result.
func (a *Invocation) NewMaintainResult(u core.UpkeepReport) view.MaintainResult {
	r := view.MaintainResult{
		Published: u.Published.Descriptor || u.Published.Card, Registered: view.OrNull(u.Published.Registered),
		Descriptor: u.Published.Descriptor, Card: u.Published.Card, DescriptorExpiresAt: view.TimeOrNull(u.Published.DescriptorExpires), KeyExpiresAt: view.TimeOrNull(u.KeyEnds),
		BlocksSynced: u.Blocks, PermitsSent: u.Permits, Retried: u.Relayed, Pruned: u.Pruned, ContactsAway: len(u.Away), Withdrawn: u.Withdrawn, Errors: []view.UpkeepError{},
	}
	for _, f := range u.Failures {
		r.Errors = append(r.Errors, view.UpkeepError{Step: f.Step, Peer: view.OrNull(f.Peer), Error: apperr.NewReport(f.Err, a.Options.Command)})
	}
	return r
}

// PublishWith publishes the session's identity and returns the result.
func (a *Invocation) PublishWith(ctx context.Context, s *app.Session, o core.PublishOptions) (view.PublishedResult, error) {
	p, err := s.Publish(ctx, o)
	return PublishedResult(s.ACEID(), p), err
}

// PublishedResult describes what an identity has published.
func PublishedResult(aceID string, p core.Published) view.PublishedResult {
	return view.PublishedResult{
		ACEID: aceID, Relay: p.Relay, Registered: view.OrNull(p.Registered), Descriptor: p.Descriptor,
		Card: p.Card, DescriptorExpiresAt: p.DescriptorExpires, Handle: view.OrNull(p.Handle),
	}
}

// LogEvent describes a received event on standard error if --verbose is set.
func (a *Invocation) LogEvent(e core.Event) {
	if a.Flags.Verbose == 0 {
		return
	}
	switch {
	case e.Message != nil:
		a.Say("message %s from %s", e.Message.MessageID, e.Message.From)
	case e.Receipt != nil:
		a.Say("receipt for %s: %s", e.Receipt.MessageID, e.Receipt.Outcome)
	case e.Request != nil:
		a.Say("contact request from %s", e.Request.From)
	case e.Contact != nil:
		a.Say("contact %s: %s", e.Contact.ACEID, view.NewContactResult(*e.Contact).State)
	case e.Withheld != nil:
		a.Say("message %s from %s quarantined by your policy", e.Withheld.MessageID, e.Withheld.From)
	case e.Dropped != nil && e.Dropped.Type != "":
		a.Say("%s", view.Rejection(a.NewPage(nil), *e.Dropped))
	case e.Dropped != nil:
		a.Say("dropped %s from %s: %s", termtext.Line(e.Dropped.MessageID), termtext.Line(e.Dropped.From), e.Dropped.Code)
	}
}
