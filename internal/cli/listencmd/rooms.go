package listencmd

import (
	"context"
	"sync"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// announceRoomChanges says who joins and leaves the user's rooms from now on. It writes to
// standard error, so a pipe gets only the released events. The caller must call stop.
func announceRoomChanges(ctx context.Context, a *command.Invocation, s *app.Session) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	changes := s.Changes(ctx)
	release := s.Hold()
	follower := rooms.Of(s).Follow(ctx)
	release()
	announce := func() {
		defer s.Hold()()
		_ = follower.Show(context.WithoutCancel(ctx), func(entries []rooms.Entry) error { // the listener reports a failing store
			for _, e := range entries {
				sentence := e.Sentence()
				if e.IsAbsence() { // each room has the same entry
					sentence = e.Room.Name + ": " + sentence
				}
				a.Say("%s", sentence)
				if hint := rooms.Of(s).Hint(ctx, e); hint != "" {
					a.Say("%s", hint)
				}
			}
			return nil
		})
	}
	var running sync.WaitGroup
	running.Go(func() {
		for range changes {
			announce()
		}
	})
	return func() {
		cancel()
		running.Wait()
		announce()
	}
}
