package identitycmd

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// departure is what an identity does before it is destroyed: it leaves its rooms and its relay.
// It opens the identity once, because some sources give the passphrase only once.
type departure struct {
	a                 *command.Invocation
	id                *app.Identity
	unregister, leave bool

	session  *app.Session // nil if it is not open
	openErr  error
	leavable []room.Room
	owned    []room.Room // these have other members, so their owner cannot leave
}

func (d *departure) close() {
	if d.session != nil {
		d.session.Close()
		d.session = nil
	}
}

// nameRooms warns of the rooms that the identity would abandon. Destroying needs no passphrase,
// so keys that do not open are only a warning.
func (d *departure) nameRooms(ctx context.Context) {
	a, name := d.a, d.id.Name
	if _, err := os.Stat(d.id.StorePath()); err != nil && !d.unregister && !d.leave {
		return // an identity without a store has no rooms
	}
	encrypted, _ := d.id.Store.Encrypted() // opening reports a failure
	switch {
	case !encrypted || d.unregister || d.leave || hasPassphraseSource(a, name) || a.IsUnlocked(d.id):
	case a.Interactive() && !a.Flags.Yes:
		a.Say("to see which rooms %s is in, unlock it; if you cannot, press Enter", name)
	default:
		d.openErr = app.NeedsPassphrase(name)
	}
	var all []room.Room
	if d.openErr == nil {
		if d.session, d.openErr = a.Unlock(ctx, d.id); d.openErr == nil {
			all, d.openErr = d.session.Rooms().List(ctx)
		}
	}
	if d.openErr != nil {
		a.Warn("the rooms of %s cannot be listed (%v); any that it is in keep it as a member, and any that it owns can admit nobody", name, d.openErr)
		return
	}
	service := rooms.Of(d.session)
	for _, in := range all {
		if in.State != room.Joined || len(in.Present()) < 2 {
			continue
		}
		if service.CheckLeave(in) != nil {
			d.owned = append(d.owned, in)
			a.Warn("%s owns the room %s, in which nobody could then invite or remove members; hand it over first: %s",
				name, in.Name, a.CommandLine(name, "room transfer "+in.Name+" MEMBER"))
		} else {
			d.leavable = append(d.leavable, in)
		}
		for _, line := range service.RelayDependence(ctx, in, "") {
			a.Warn("%s", line)
		}
	}
	switch {
	case len(d.leavable) == 0 || d.leave:
	case a.Interactive() && !a.Flags.Yes:
		a.Warn("%s is a member of %s", name, roomNames(d.leavable))
	default:
		a.Warn("%s is a member of %s, whose members would keep writing to it; to leave first, add --leave-rooms", name, roomNames(d.leavable))
	}
}

func roomNames(list []room.Room) string {
	var names []string
	for _, in := range list {
		names = append(names, in.Name)
	}
	if len(names) == 1 {
		return "the room " + names[0]
	}
	return "the rooms " + strings.Join(names, ", ")
}

// offerToLeave asks a person whether to leave the rooms. It refuses --leave-rooms for an owner.
func (d *departure) offerToLeave(ctx context.Context) error {
	if d.leave && len(d.owned) > 0 {
		return apperr.SetHint(rooms.Of(d.session).CheckLeave(d.owned[0]), "nothing was destroyed; transfer %s first, or omit --leave-rooms", roomNames(d.owned))
	}
	if d.leave || len(d.leavable) == 0 || !d.a.Interactive() || d.a.Flags.Yes {
		return nil
	}
	answer, err := d.a.Ask(ctx, "Leave "+roomNames(d.leavable)+" first, so that the members are told? (Y/n)", "")
	d.leave = !slices.Contains([]string{"n", "no"}, strings.ToLower(answer))
	return err
}

// run leaves the rooms and unregisters, as far as that was asked for.
func (d *departure) run(ctx context.Context) error {
	if !d.leave && !d.unregister {
		return nil
	}
	const skip = "nothing was destroyed; to skip the relay, omit --unregister and --leave-rooms"
	err := d.openErr
	if err == nil {
		d.session, err = d.a.Settle(ctx, d.session)
	}
	if err == nil && d.leave {
		err = d.leaveRooms(ctx)
	}
	if err == nil && d.unregister {
		_, err = unregisterSession(ctx, d.a, d.session)
	}
	return apperr.DefaultHint(err, skip)
}

func (d *departure) leaveRooms(ctx context.Context) error {
	release, err := d.a.LockListeners(d.id) // a running listener would stop the destruction afterwards
	if err == nil {
		err = release()
	}
	if err != nil {
		return err
	}
	service := rooms.Of(d.session)
	if err := service.RetryChanges(ctx); err != nil { // an earlier run may have queued a leave
		return err
	}
	for _, in := range d.leavable {
		if _, err := service.Leave(ctx, in); err != nil {
			return err
		}
		d.a.Say("left the room %s", in.Name)
	}
	untold, err := d.session.Rooms().Untold(ctx)
	if err != nil || len(untold) == 0 {
		return err
	}
	return apperr.SetHint(fault.New(fault.RelayUnavailable, "some members have not been told that %s has left", d.id.Name),
		"nothing was destroyed; to try again, run the command with --leave-rooms; to go ahead anyway, run it without")
}
