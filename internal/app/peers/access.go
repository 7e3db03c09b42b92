package peers

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// Decide says whether a message may pass to or from a peer, and why not. It contacts no relay.
func (s *Service) Decide(ctx context.Context, peer string, stage access.Stage) (access.Decision, error) {
	return s.Endpoint().Access(ctx, peer, stage)
}

// Advice returns the cause and the next step of a decision, or "". Its commands act as this identity.
func (s *Service) Advice(ctx context.Context, d access.Decision) string {
	if d.Reason == "" {
		return ""
	}
	return s.Reader().Render(s.Steps(ctx, d))
}

// Steps is [Service.Advice] as data.
func (s *Service) Steps(ctx context.Context, d access.Decision) advice.Advice {
	names, _ := s.Mailbox().PeerNames(context.WithoutCancel(ctx), d.Peer) // the ID works too
	return d.Advice(cmp.Or(names.Petname, d.Peer), s.ACEID())
}

// Obstacle says why messages do not reach a peer and what to do, or returns "". It contacts no relay.
func (s *Service) Obstacle(ctx context.Context, peer string) (string, error) {
	cause, err := s.Endpoint().CauseFor(ctx, peer)
	if err != nil {
		return "", err
	}
	return s.Reader().Render(cause.Advice), nil
}

// ExplainRefusal gives the error of a decision its advice as the hint. It returns any other
// error unchanged.
func (s *Service) ExplainRefusal(ctx context.Context, err error) error {
	refusal, ok := errors.AsType[*access.Refusal](err)
	if !ok {
		return err
	}
	return apperr.Advise(err, s.Reader(), s.Steps(ctx, refusal.Decision))
}
