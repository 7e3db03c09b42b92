package app

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// PullResult is what [Session.Pull] did.
type PullResult struct {
	core.PullReport
	Answered []core.Contact // contacts that were established or declined
	Withheld int            // messages that the policy withheld
	Relayed  int            // queued messages that a relay accepted
}

// Pull fetches up to most entries from the relay, or all if most is 0, and retries
// the messages that are due. It calls on for each event.
func (s *Session) Pull(ctx context.Context, most int, on func(core.Event)) (r PullResult, err error) {
	defer s.hold()()
	unknownPrekey := false
	record := func(e core.Event) {
		on(e)
		switch {
		case e.Contact != nil:
			r.Answered = append(r.Answered, *e.Contact)
		case e.Withheld != nil:
			r.Withheld++
		case e.Dropped != nil && e.Dropped.Code == string(fault.UnknownPrekey):
			unknownPrekey = true
		}
	}
	r.Relayed = s.WithRetries(ctx, func() { r.PullReport, err = s.fetch(ctx, most, record) })
	if err == nil && unknownPrekey {
		err = s.app.publishIfLost(ctx, s)
	}
	if err != nil && fault.CodeOf(err).Category() != fault.Transient {
		return r, pullEnded(ctx, err)
	}
	relayed, failed := s.Endpoint().RetryDue(ctx) // peers' relays answer when ours does not
	if err = cmp.Or(err, failed); err != nil {
		return r, pullEnded(ctx, err)
	}
	if r.Stopped != "" {
		return r, apperr.Hintf(fault.New(r.Stopped, "a packet could not be processed here, and waits at the relay"), "ace doctor looks at the store and the keys")
	}
	r.Relayed += relayed
	return r, nil
}

// pullEnded says what became of a pull that --timeout ended.
func pullEnded(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.Hintf(apperr.ErrDeadline, "what was fetched is stored, and the rest waits at the relay: run ace pull again")
	}
	return err
}

// homePatience is how long the attempts that are due wait for the home relay.
const homePatience = 5 * time.Second

// WithRetries does something at the home relay that is followed by the attempts
// that are due. When that takes long, or half of the time that is left, it makes them
// beside it: the relays of peers answer when ours does not. It returns how many of
// those a relay took.
func (s *Session) WithRetries(ctx context.Context, do func()) (relayed int) {
	defer s.hold()()
	patience := homePatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	taken := make(chan int, 1)
	timer := time.AfterFunc(patience, func() {
		n, _ := s.Endpoint().RetryDue(ctx) // the attempts that follow meet the same failure
		taken <- n
	})
	if do(); timer.Stop() {
		return 0
	}
	return <-taken
}
