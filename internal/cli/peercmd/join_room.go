package peercmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// finishRoomJoin waits for the room of a join unless noWait is set, and prints the next step.
func finishRoomJoin(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing, displayName string, noWait bool) error {
	in, entered, err := rooms.Of(s).Entered(ctx, p.ID)
	if err != nil {
		return err
	}
	if !entered {
		sayIfMember(ctx, a, s, p, displayName)
	}
	if !noWait {
		if !entered && !sayIfQueued(ctx, a, s, p) {
			a.Say("Waiting for the room's owner. You can press Ctrl-C; later, any %s finishes joining.", s.Command("pull"))
		}
		waiting, cancel := a.GivenDeadline(ctx)
		defer cancel()
		if in, err = rooms.Of(s).AwaitJoin(waiting, p.ID); err != nil && waiting.Err() != nil {
			if now, found, _ := s.Endpoint().Pairing(context.WithoutCancel(ctx), p.ID); found {
				p = now
			}
			progress := peers.Of(s).ProgressOf(ctx, p)
			return apperr.SetHint(context.Cause(waiting), "%s; %s", progress.State, progress.Next)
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
	a.Services().OfferListener(ctx, s.Identity())
	if !entered {
		a.Say("%s", peers.Of(s).ProgressOf(ctx, p).Sentences())
		return nil
	}
	for _, line := range rooms.Of(s).Welcome(ctx, in, p.Room) {
		a.Say("%s", line)
	}
	return nil
}

// sayIfMember names the rooms of this identity into which a join may lead again.
func sayIfMember(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing, displayName string) {
	list, _ := s.Rooms().List(ctx) // the caller's next step reports a broken store
	for _, in := range list {
		if in.State == room.Joined && peers.MayLeadInto(p, in) {
			a.Say("You are already a member of %s, whose owner made this link. You need to wait only if the link is for another room.", in.Name)
			if note := rooms.Of(s).ExplainOwnName(in, displayName); note != "" {
				a.Say("%s", note)
			}
		}
	}
}

// sayIfQueued explains a wait that begins before a relay has accepted the request to join.
func sayIfQueued(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing) bool {
	progress := peers.Of(s).ProgressOf(ctx, p)
	if progress.Queued {
		a.Say("%s This command keeps trying. If you press Ctrl-C, each %s tries again.", peers.Sentence(progress.State), s.Command("pull"))
	}
	return progress.Queued
}
