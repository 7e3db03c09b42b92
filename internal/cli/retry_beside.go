package cli

import (
	"context"
	"time"
)

// homePatience is how long the attempts that are due wait for the home relay.
const homePatience = 5 * time.Second

// retryBeside does something at the home relay that is followed by the attempts
// that are due. When that takes long, or half of the time that is left, it makes them
// beside it: the relays of peers answer when ours does not. It returns how many of
// those a relay took.
func (s *session) retryBeside(ctx context.Context, do func()) (relayed int) {
	patience := homePatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	taken := make(chan int, 1)
	timer := time.AfterFunc(patience, func() {
		n, _ := s.RetryDue(ctx) // the attempts that follow meet the same failure
		taken <- n
	})
	if do(); timer.Stop() {
		return 0
	}
	return <-taken
}
