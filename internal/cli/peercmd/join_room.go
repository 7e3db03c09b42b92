package peercmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// finishRoomJoin waits for the room of a join unless noWait is set, and prints the next step.
func finishRoomJoin(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing, noWait bool) error {
	later := "any " + s.Command("pull") + " finishes joining"
	in, entered, err := rooms.Of(s).Entered(ctx, p.ID)
	if err != nil {
		return err
	}
	if !noWait {
		if !entered {
			a.Say("Waiting for the room's owner. You can press Ctrl-C; later, %s.", later)
		}
		waiting, cancel := a.GivenDeadline(ctx)
		defer cancel()
		if in, err = rooms.Of(s).AwaitJoin(waiting, p.ID); err != nil && waiting.Err() != nil {
			return apperr.Hintf(context.Cause(waiting), "your request stays open; later, %s", later)
		} else if err != nil {
			return err
		}
		entered = true
	}
	if p, _, err = s.Endpoint().Pairing(ctx, p.ID); err != nil {
		return err
	}
	result, err := peers.Of(s).DescribePairing(ctx, p)
	if err != nil {
		return err
	}
	if err := a.Print(result); err != nil {
		return err
	}
	a.OfferService(ctx, s.Identity())
	if !entered {
		a.Say("The room's owner has not answered yet. The relay keeps your request for a day, and each pull repeats it. Next: %s", s.Command("pull"))
		return nil
	}
	for _, line := range rooms.Of(s).Welcome(ctx, in, p.Room) {
		a.Say("%s", line)
	}
	return nil
}
