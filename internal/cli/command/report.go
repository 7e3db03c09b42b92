package command

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

// WarnOfKey tells of a signing key that ends soon, 0 for never, and reports whether
// it did: what runs unattended has no root to replace it.
func (a *Invocation) WarnOfKey(ends int64) bool {
	now := a.Now()
	if ends == 0 || ends-now >= app.KeyEndsSoon {
		return false
	}
	when := "ends " + a.NewPage(nil).Time(ends)
	if ends <= now {
		when = "ended " + a.NewPage(nil).Time(ends) + ", and nothing leaves or is taken in"
	}
	a.Warn("the signing key %s: ace identity delegate makes a new one", when)
	return true
}

func (a *Invocation) NewMaintainResult(u core.UpkeepReport) view.MaintainResult {
	r := view.MaintainResult{
		Published: u.Published.Descriptor || u.Published.Card, Registered: view.OrNull(u.Published.Registered),
		Descriptor: u.Published.Descriptor, Card: u.Published.Card, DescriptorExpiresAt: view.TimeOrNull(u.Published.DescriptorExpires), KeyExpiresAt: view.TimeOrNull(u.KeyEnds),
		BlocksSynced: u.Blocks, PermitsSent: u.Permits, Retried: u.Relayed, Pruned: u.Pruned, Withdrawn: u.Withdrawn, Errors: []view.UpkeepError{},
	}
	for _, f := range u.Failures {
		r.Errors = append(r.Errors, view.UpkeepError{Step: f.Step, Peer: view.OrNull(f.Peer), Error: apperr.NewReport(f.Err, a.Options.Command)})
	}
	return r
}

func (a *Invocation) PublishWith(ctx context.Context, s *app.Session, o core.PublishOptions) (view.PublishedResult, error) {
	p, err := s.Publish(ctx, o)
	return view.PublishedResult{
		ACEID: s.ACEID(), Relay: p.Relay, Registered: view.OrNull(p.Registered), Descriptor: p.Descriptor,
		Card: p.Card, DescriptorExpiresAt: p.DescriptorExpires, Handle: view.OrNull(p.Handle),
	}, err
}

// LogEvent tells on standard error, with --verbose, what was received.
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
		a.Say("message %s from %s set aside by the policy", e.Withheld.MessageID, e.Withheld.From)
	case e.Dropped != nil:
		a.Say("dropped %s from %s: %s", termtext.Line(e.Dropped.MessageID), termtext.Line(e.Dropped.From), e.Dropped.Code)
	}
}
