package send_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/send"
)

// Concurrent calls share commits, so the cancellation of one must not fail another.
func TestCancelledCallDoesNotFailConcurrentCalls(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	s := send.New(alice.Session)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var calls sync.WaitGroup
	var ids sync.Map
	check := func(out core.Outgoing, err error) {
		if _, twice := ids.Swap(out.MessageID, true); err != nil || out.MessageID == "" || twice {
			t.Errorf("the result is message %q, %v; want a message of its own", out.MessageID, err)
		}
	}
	for i := range 8 {
		r := text(bob.ACEID(), fmt.Sprint(i))
		calls.Go(func() { s.Send(cancelled, r) })
		calls.Go(func() { check(s.Send(t.Context(), r)) })
		calls.Go(func() {
			all, err := s.ToAll(t.Context(), send.FanOut{Recipients: []string{"bob"}, Requests: []send.Request{r, r}})
			if len(all) != 2 {
				t.Errorf("ToAll returned %d results, %v; want 2", len(all), err)
			}
			for _, d := range all {
				check(d.Outgoing, d.Err)
			}
		})
	}
	calls.Wait()
}
