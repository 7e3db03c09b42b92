package rooms

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/ownrelay"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// OpenLink returns the newest open link of a room that was made for a number of people, or
// has that many places left. If people is 0, any open link matches. A repeated command
// continues with that link, so that it does not admit more people than the user asked for.
func (r Service) OpenLink(ctx context.Context, in room.Room, people int) (link core.Pairing, found bool, err error) {
	list, err := r.linksOf(ctx, in)
	taken := map[string]int{}
	for _, p := range list {
		taken[p.Link]++
	}
	for _, p := range slices.Backward(list) {
		if p.Link == "" && p.State == core.PairingWaiting && slices.Contains([]int{0, p.Places, p.Places + taken[p.ID]}, people) {
			return p, true, err
		}
	}
	return link, false, err
}

// CreateLink makes a link that admits a number of people to a room. If an open link has that
// many places left, it returns that link again.
func (r Service) CreateLink(ctx context.Context, in room.Room, people int, o core.LinkOptions) (core.CreatedLink, error) {
	o.DisplayName = cmp.Or(userinput.Trim(o.DisplayName), r.peers.NameIn(in), r.peers.NameForRoom(ctx))
	if err := r.peers.CheckHomeRelay(); err != nil {
		return core.CreatedLink{}, err
	}
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	links, err := r.linksOf(ctx, in)
	if err != nil {
		return core.CreatedLink{}, err
	}
	made, err := r.s.App().LinkCodes(r.s.Endpoint()).Create(ctx, o, ownrelay.Request{
		Home: r.s.Relay(), Places: people,
		Exists: slices.ContainsFunc(links, func(p core.Pairing) bool { return p.State == core.PairingWaiting && p.Places == people }),
		Create: func(ctx context.Context, o core.LinkOptions) (core.CreatedLink, error) {
			return r.s.Rooms().CreateLink(ctx, in.ID, people, o)
		},
	})
	return made, r.explain(err, in)
}

// LinkWatcher gets the progress of a link. Each function is called once for each holder.
type LinkWatcher struct {
	Decide func(place core.Pairing) error // the holder's request awaits the owner's decision
	Joined func(place core.Pairing) error // the holder is a member
}

// AwaitLink receives until a link has no places left and the introductions of all its
// holders have been forwarded. The error names the cause if the link has expired or was
// cancelled.
func (r Service) AwaitLink(ctx context.Context, in room.Room, id string, w LinkWatcher) error {
	var link core.Pairing
	decided, joined := map[string]bool{}, map[string]bool{}
	once := func(seen map[string]bool, f func(core.Pairing) error, p core.Pairing) error {
		if seen[p.ID] {
			return nil
		}
		seen[p.ID] = true
		return f(p)
	}
	retry := r.peers.NewPairingRetry(ctx)
	err := r.s.Await(ctx, func(ctx context.Context) (done bool, err error) {
		list, err := r.linksOf(ctx, in) // before the room, which is then at least as new
		current, err2 := r.Find(ctx, in.ID)
		statuses, err3 := r.s.Rooms().Statuses(ctx, current)
		if err := cmp.Or(err, err2, err3); err != nil {
			return false, err
		}
		done, state := true, core.PairingWaiting
		for _, p := range list {
			_, listed := current.Member(p.Peer)
			switch {
			case p.ID == id:
				link, done = p, done && !p.Unfinished()
			case p.Link != id:
			case p.State == core.PairingConfirming:
				done, err = false, once(decided, w.Decide, p)
			case p.State == core.PairingAnswering:
				done, state = false, p.State
			case p.State == core.PairingPaired && current.Has(p.Peer):
				done, err = done && statuses[p.Peer].Reported, once(joined, w.Joined, p)
			case p.State == core.PairingPaired && !listed:
				done = false
			}
			if err != nil {
				return false, err
			}
		}
		if done = done || current.State != room.Joined || current.Owner != r.s.ACEID(); !done {
			retry(state)
		}
		return done, nil
	})
	if err != nil {
		return err
	}
	r.flush(ctx)
	again := r.s.Command("room invite " + in.Name + " --people N")
	switch link.State {
	case core.PairingExpired:
		return apperr.SetHint(fault.New(fault.Expired, "the link expired with %s unused", view.Count(link.Places, "place")), "make a new one: %s", again)
	case core.PairingCancelled:
		return apperr.SetHint(fault.New(fault.NotPermitted, "the link was cancelled, and no longer works"), "to make a new one: %s", again)
	}
	return nil
}

// flush sends the rosters and introductions that are due before a command exits.
func (r Service) flush(ctx context.Context) {
	limited, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	e := r.s.Endpoint()
	pairingErr := e.AdvancePairings(limited)
	upkeepErr := e.FeatureHost().Turn(limited)
	err := cmp.Or(pairingErr, upkeepErr)
	// The end of the wait may have interrupted an attempt.
	if _, failed := e.RetryDue(limited); cmp.Or(err, failed) != nil && ctx.Err() == nil {
		r.s.App().Warn("some introductions are still queued, and the next ace pull or listener repeats them: %v", cmp.Or(err, failed))
	}
}

// CheckJoinName checks the local name that the user chose for the room of a link, or "".
func (r Service) CheckJoinName(ctx context.Context, link pairing.Link, name string) error {
	if name == "" {
		return nil
	}
	err := r.s.Rooms().CheckName(ctx, name)
	if !errors.Is(err, room.ErrNameTaken) {
		return app.AsUsage(err)
	}
	if holder, found, _ := r.s.Rooms().Find(ctx, name); found { // the command may be a repetition
		if _, known := holder.Member(link.Inviter); known {
			return nil
		}
	}
	return apperr.SetHint(app.AsUsage(err), "choose another name for the room with --petname")
}

// AwaitJoin receives until the room of a join has arrived, and then sends this identity's
// introductions. The error names the cause if the link does not work.
func (r Service) AwaitJoin(ctx context.Context, id string) (in room.Room, err error) {
	retry := r.peers.NewPairingRetry(ctx)
	err = r.s.Await(ctx, func(ctx context.Context) (found bool, err error) {
		if in, found, err = r.Entered(ctx, id); err != nil || found {
			return found, err
		}
		p, _, err := r.s.Endpoint().Pairing(ctx, id)
		if err == nil {
			err = r.peers.PairingError(p)
		}
		if err == nil {
			retry(p.State)
		}
		return false, err
	})
	if err == nil {
		r.flush(ctx)
		r.awaitIntroductions(ctx, in)
	}
	return in, err
}

// introductionWait is the time for the members who are online to answer a newcomer.
const introductionWait = 3 * time.Second

// awaitIntroductions receives briefly, so that a post right after joining reaches the members
// who are online.
func (r Service) awaitIntroductions(ctx context.Context, in room.Room) {
	ctx, cancel := context.WithTimeout(ctx, introductionWait)
	defer cancel()
	_ = r.s.Await(ctx, func(ctx context.Context) (bool, error) { // a later command finishes the rest
		statuses, err := r.s.Rooms().Statuses(ctx, in)
		return !slices.ContainsFunc(slices.Collect(maps.Values(statuses)), func(s room.Status) bool { return s.Connection == room.Introducing }), err
	})
}

// Entered returns the room into which a join has led. It is an error if the membership has
// ended since, because a link admits an identity only once.
func (r Service) Entered(ctx context.Context, id string) (in room.Room, found bool, err error) {
	if in, found, err = r.s.Rooms().OfJoin(ctx, id); found && in.State != room.Joined {
		err = r.explain(fault.Wrapf(fault.NotPermitted, room.ErrNotMember, "you have already used this link for %s", in.Name), in)
	}
	return in, found, err
}
