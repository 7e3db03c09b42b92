package send

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
)

// dealFor returns a snapshot of the thread that a message belongs to.
func (s *Sender) dealFor(ctx context.Context, m core.OutMessage) (Deal, error) {
	v, err := s.Endpoint().ProfileThread(ctx, threadProfile(m.Type), m.To, m.ThreadID)
	if err != nil {
		return Deal{}, err
	}
	return s.DealOf(ctx, v)
}

// TermsOf returns the terms that an outgoing message names. ok is false if it names
// none, or if its thread has moved on.
func (s *Sender) TermsOf(ctx context.Context, out core.Outgoing) (t Terms, ok bool, err error) {
	if !app.NeedsThread(out.Type) {
		return t, false, nil
	}
	d, err := s.dealFor(ctx, core.OutMessage{To: out.To, Type: out.Type, ThreadID: out.ThreadID})
	t, ok = d.Terms(out.Type)
	return t, ok && t.namedBy(out.Body), err
}

// AnsweredTerms is [Sender.TermsOf] for a message that has been queued, and so may
// already have moved its thread on.
func (s *Sender) AnsweredTerms(ctx context.Context, out core.Outgoing) (t Terms, ok bool, err error) {
	if !app.NeedsThread(out.Type) {
		return t, false, nil
	}
	d, err := s.dealFor(ctx, core.OutMessage{To: out.To, Type: out.Type, ThreadID: out.ThreadID})
	for _, t := range d.statedTerms(out.Type) {
		if t.namedBy(out.Body) {
			return t, true, err
		}
	}
	return t, false, err
}

func (t Terms) namedBy(body wire.Value) bool {
	stated, _ := body.Get(t.Reference.Key)
	return stated.Equal(t.Reference.Value)
}

// bindTerms returns the final body of the owner's message. It adds a missing reference
// and reports the terms that the message agrees to. The reference and the terms come
// from one snapshot, so the message fails if the thread changes during a prompt.
func (s *Sender) bindTerms(ctx context.Context, r Request) (wire.Value, error) {
	m := r.message(r.Body)
	if app.NeedsThread(r.Type) && !r.ExactBody {
		d, err := s.dealFor(ctx, m)
		if err != nil {
			return m.Body, err
		}
		_, stated := m.Body.Get(referenceMember(r.Type))
		if !stated {
			m.Body = d.Refer(r.Type, m.Body)
		}
		switch all := d.Candidates(r.Type); {
		case len(all) == 0 || d.Pending != "" || !all[len(all)-1].namedBy(m.Body): // the outbox reports what is wrong
		case stated || len(all) == 1 && !all[0].Withheld:
			s.app.Say("this %s answers %s", config.ShortType(r.Type), all[len(all)-1])
		default:
			if err := s.app.ConfirmUnusual(ctx, unseenTerms(r.Type, all)); err != nil {
				return m.Body, err
			}
		}
	}
	warnOfAmounts(s.app, r.Type, m.Body)
	return m.Body, s.ConfirmExpired(ctx, m)
}

// unseenTerms asks about terms that the owner may not have read.
func unseenTerms(messageType string, all []Terms) app.Question {
	warning := fmt.Sprintf("this %s answers %s", config.ShortType(messageType), all[len(all)-1])
	if len(all) > 1 {
		warning += fmt.Sprintf("; these terms replaced %s", all[len(all)-2])
	}
	return app.Question{Warning: warning, Prompt: "Send it?"}
}

// AmbiguousTermsError means that a message does not say which terms it answers.
type AmbiguousTermsError struct {
	Candidates []Terms // see [Deal.Candidates]
}

func (e *AmbiguousTermsError) Error() string {
	return fmt.Sprintf("the thread has %d sets of terms, and body.%s does not name the newest", len(e.Candidates), e.Candidates[0].Reference.Key)
}

// ErrThreadClosedToAgent means that the policy has withheld the message that an agent
// would answer. Its text does not say so.
var ErrThreadClosedToAgent = fault.New(fault.NotPermitted, "the owner's policy does not allow this message")

// AsAgent is [Sender.Send] for an agent, which cannot be prompted and must not learn
// what the policy has withheld. It adds a reference only if there is one candidate, and
// fails with an [*AmbiguousTermsError] otherwise.
func (s *Sender) AsAgent(ctx context.Context, r Request) (core.Outgoing, error) {
	if err := s.route(ctx, &r); err != nil {
		return core.Outgoing{}, err
	}
	if err := s.bindForAgent(ctx, &r); err != nil {
		return core.Outgoing{}, err
	}
	out, err := s.Send(ctx, r)
	if err != nil && r.ExactBody { // the error may describe a message that has just been withheld
		bindErr := s.bindForAgent(ctx, &r)
		err = cmp.Or(bindErr, err)
	}
	return out, err
}

// bindForAgent judges a request by its thread without the withheld messages, and makes
// its body final.
func (s *Sender) bindForAgent(ctx context.Context, r *Request) error {
	known, err := s.Identity().Settings.Vocabulary()
	if err != nil {
		return err
	}
	if err := r.Complete(s.Identity(), known); err != nil || !app.NeedsThread(r.Type) {
		return err
	}
	if r.RequestID != "" { // a repeated request takes its reference from the first message
		if _, again, err := s.Endpoint().Requested(ctx, r.To, r.RequestID); err != nil || again {
			return err
		}
	}
	if err := s.Endpoint().MaySend(ctx, r.To, r.Type); err != nil {
		return err
	}
	v, err := s.Endpoint().VisibleThread(ctx, threadProfile(r.Type), r.To, r.ThreadID)
	switch {
	case err != nil:
		return err
	case v.Pending != "":
		return fault.New(fault.ThreadBusy, "your message %s in this thread awaits its receipt", v.Pending)
	case !slices.ContainsFunc(v.Next, func(m commerce.Move) bool { return m.Type == r.Type }):
		return fault.New(commerce.TransitionNotAllowed, "%s is not allowed in a thread that is %s", config.ShortType(r.Type), v.State)
	case v.Rewound:
		return ErrThreadClosedToAgent
	}
	d, err := s.DealOf(ctx, v)
	if err != nil {
		return err
	}
	all := d.Candidates(r.Type)
	_, stated := r.Body.Get(referenceMember(r.Type))
	if earlier := all[:max(0, len(all)-1)]; len(earlier) > 0 && (!stated || slices.ContainsFunc(earlier, func(t Terms) bool { return t.namedBy(r.Body) })) {
		code := commerce.BadReference
		if d.Profile == task.ID {
			code = task.StaleVersion
		}
		return fault.Wrap(code, &AmbiguousTermsError{all})
	}
	if !stated {
		r.Body = d.Refer(r.Type, r.Body)
	}
	r.ExactBody = true
	return nil
}
