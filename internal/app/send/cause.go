package send

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Cause says why a message has not arrived. For a post, it explains the copy that has come least
// far, and names its member. The result is only advice, so it is zero after a failure.
func (s *Sender) Cause(ctx context.Context, out core.Outgoing) access.Cause {
	lead := room.Lead(out)
	cause, _ := s.Endpoint().CauseOf(context.WithoutCancel(ctx), lead)
	if cause.Exists() && room.IsWhole(out) && !cause.Allows(access.Held) {
		cause.Summary = memberName(lead) + ": " + cause.Summary
	}
	return cause
}

// Explained is [view.NewOutgoingResult] with the causes.
func (s *Sender) Explained(ctx context.Context, out core.Outgoing) view.OutgoingResult {
	r := view.NewOutgoingResult(s.AsShown(ctx, out))
	if out.LastError == "" && out.RemoteCode == "" && !room.IsWhole(out) { // a batch prints thousands of these
		return r
	}

	r.Cause = view.NewCauseResult(s.Cause(ctx, out), s.Reader())
	for i, c := range out.Copies {
		if c.LastError != "" {
			r.Members[i].Cause = view.NewCauseResult(s.Cause(ctx, c), s.Reader())
		}
	}
	return r
}

// describeFailure explains why a message stays queued after its first attempt. failed is nil if
// another process has made that attempt. It returns "" if the attempt did not fail.
func (s *Sender) describeFailure(ctx context.Context, out core.Outgoing, failed error) string {
	if failed == nil && out.LastError == "" {
		return ""
	}
	if errors.Is(failed, context.DeadlineExceeded) && errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return s.describeTimeout(ctx, out.To, failed)
	}

	isRecorded := out.LastError != "" // the failure of a file's content is not
	if d := s.decisionBehind(ctx, out.To, failed); !isRecorded && d.Reason != "" {
		return s.peers.Advice(ctx, d)
	}

	cause := s.Cause(ctx, out)
	isVague := !isRecorded || !cause.Exists() || cause.Allows(access.RelayDown, access.Unexplained)
	if failed == nil || !isVague {
		return s.Reader().Render(cause.Advice)
	}

	// The store does not keep the text of an error, which names a refused certificate, for example.
	next := advice.New(failed.Error())
	if cause.Exists() {
		next = advice.New(fmt.Sprintf("%s (%v)", cause.Summary, failed), cause.Steps...)
	}
	hint := apperr.NetworkHint(failed)
	if hint == "" && !cause.Forwarded { // a relay that is out of reach has not moved
		hint = apperr.AddressHint(failed)
	}
	if hint != "" {
		next.Steps = []advice.Step{advice.You.Must(hint)}
	}
	return s.Reader().Render(next)
}

func (s *Sender) describeTimeout(ctx context.Context, peer string, failed error) string {
	timeout := s.app.Options.Timeout
	if upload, ok := errors.AsType[*fileoffer.Interrupted](failed); ok {
		return termtext.Line(fmt.Sprintf("the upload to your relay %s did not finish within --timeout %s", upload.Relay, timeout))
	}

	text := fmt.Sprintf("no relay responded within --timeout %s", timeout)
	known, err := s.Endpoint().KnownPeer(context.WithoutCancel(ctx), peer)
	if err != nil || known.Descriptor == nil { // the list of relays is optional
		return text
	}
	return termtext.Line(text + "; the peer's relays: " + strings.Join(known.Descriptor.Relays, " "))
}

// staysQueued gives the error of a retry or a wait the cause for which the message stays queued.
func (s *Sender) staysQueued(ctx context.Context, err error, out core.Outgoing) error {
	next := advice.New("the message stays queued")
	if cause := s.Cause(ctx, out); cause.Exists() {
		next = advice.New(next.Summary+"; "+cause.Summary, cause.Steps...)
	}
	return apperr.Advise(err, s.Reader(), next.Then(advice.You.May("see its state", "outbox", "show", out.MessageID)))
}
