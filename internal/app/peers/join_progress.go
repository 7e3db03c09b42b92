package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// NetworkAllowance states the limit of 07#send step 5 that colleagues reach with one link.
const NetworkAllowance = "a relay holds only two requests from one network for the same person"

// isInboxFull reports whether a relay had no room for a request.
func isInboxFull(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Remote == string(relayapi.RecipientInboxFull)
}

// JoinProgress says how far an unfinished join has come. State and Next are clauses.
type JoinProgress struct {
	// Queued says that the maker of the link may not be able to fetch the request.
	Queued      bool
	State, Next string
}

// Sentences returns the state and the next step as a paragraph.
func (p JoinProgress) Sentences() string { return Sentence(p.State) + " " + Sentence(p.Next) }

// Sentence turns a clause that starts with an ASCII letter into a sentence.
func Sentence(clause string) string { return strings.ToUpper(clause[:1]) + clause[1:] + "." }

// ProgressOf describes a join that has neither failed nor finished.
func (s *Service) ProgressOf(ctx context.Context, p core.Pairing) JoinProgress {
	who, pull := "the person who made the link", s.Command("pull")
	if p.ForRoom {
		who = "the room's owner"
	}
	if p.State == core.PairingPaired {
		return JoinProgress{State: who + " has admitted you, but the list of members has not arrived", Next: "after the owner's next ace pull, run " + pull}
	}
	var relayedAt int64
	_ = s.Endpoint().Store().View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) { // the next step reports a broken store
		relayedAt, err = tx.RequestRepeated(p.Peer)
		return err
	})
	switch until := relayedAt + wire.ContactRequestTTLSeconds; {
	case relayedAt == 0:
		return JoinProgress{
			Queued: true,
			State:  "no relay has accepted your request to join yet, so " + who + " cannot see it",
			Next: fmt.Sprintf("ask them to run ace pull, because %s; then run %s to try again, or leave ace join or a listener running",
				NetworkAllowance, pull),
		}
	case until <= s.Now():
		return JoinProgress{Queued: true, State: "your request to join is over a day old, so the relay may have dropped it", Next: "run " + pull + " to repeat it"}
	default:
		return JoinProgress{
			State: who + " has not answered your join yet",
			Next:  fmt.Sprintf("the relay keeps your request until at least %s; once they have run ace pull or a listener, run %s", view.UTC(until), pull),
		}
	}
}

// WaitingJoins returns the joins that wait for an answer or for their room, oldest first.
func (s *Service) WaitingJoins(ctx context.Context) (waiting []core.Pairing, err error) {
	list, err := s.Endpoint().Pairings(ctx)
	for _, p := range list {
		if !p.Joining || !p.Unfinished() && (!p.ForRoom || p.State != core.PairingPaired || s.Now() >= p.ExpiresAt) {
			continue
		}
		if _, entered, err := s.Rooms().OfJoin(ctx, p.ID); err != nil {
			return nil, err
		} else if !entered {
			waiting = append(waiting, p)
		}
	}
	return waiting, err
}

// MayLeadInto reports whether a join can be for a known room. A link names only the room's owner.
func MayLeadInto(p core.Pairing, in room.Room) bool {
	return p.ForRoom && p.Peer == in.Owner && (p.Room == "" || strings.EqualFold(p.Room, in.Name))
}

// HowToRejoin returns the next step for a former member of a room.
func (s *Service) HowToRejoin(ctx context.Context, in room.Room) string {
	invitations, _ := s.Rooms().Invitations(ctx) // they only improve a hint
	if i := slices.IndexFunc(invitations, func(i room.Invitation) bool { return i.Room == in.ID && !i.Outgoing }); i >= 0 {
		if !invitations[i].Accepted {
			return "you are invited again: " + s.Command("room accept "+invitations[i].Title)
		}
		return "you have accepted a new invitation; once the owner has run ace pull or a listener, run " + s.Command("pull")
	}
	joins, _ := s.WaitingJoins(ctx)
	for _, p := range slices.Backward(joins) {
		if MayLeadInto(p, in) {
			progress := s.ProgressOf(ctx, p)
			return "you have used a new link of the owner, and " + progress.State + "; " + progress.Next
		}
	}
	return "to join again, ask the owner for a new link"
}
