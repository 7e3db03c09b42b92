package room

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// The causes of errors, for which a front end can name the next step.
var (
	ErrNameTaken      = errors.New("the name is taken")
	ErrNotMember      = roomstate.ErrNotMember
	ErrNotOwner       = roster.ErrNotOwner
	ErrOwnerStays     = roster.ErrOwnerStays
	ErrPeerLacksRooms = errors.New("the contact runs a program that has no rooms")
	ErrUnconfirmed    = roster.ErrUnconfirmed
	ErrChangesOwner   = errors.New("the invitation would change the owner of a room to which you belong")
)

// change commits an operation and then tries to send what it calls for. The next pull or
// upkeep repeats what fails.
func (r Rooms) change(ctx context.Context, f func(txn) error) error {
	if err := r.update(ctx, f); err != nil {
		return err
	}
	_ = r.Endpoint.FeatureHost().Turn(ctx)
	return nil
}

// joined returns a room to which this identity belongs. Code: not_permitted.
func (tx txn) joined(id string) (Room, error) {
	room, _, err := tx.room(id)
	if err != nil {
		return room, err
	}
	room.ID = id
	return room, room.view().CheckJoined()
}

// owned returns a room that this identity owns. Code: not_permitted.
func (tx txn) owned(id string) (Room, error) {
	room, err := tx.joined(id)
	if owner, _ := room.Member(room.Owner); err == nil && room.Owner != tx.self {
		err = fault.Wrapf(fault.NotPermitted, ErrNotOwner, "%s belongs to %s/%s", room.Name, room.Name, owner.Name)
	}
	return room, err
}

// Create makes a room whose only member is its owner. ownName is the name that the members
// see. relay is the owner's home relay.
//
// Code: invalid_argument, with [ErrNameTaken] if another name is needed.
func (r Rooms) Create(ctx context.Context, name, ownName, relay string) (room Room, err error) {
	err = r.update(ctx, func(tx txn) error {
		id := threadid.NewRoomID()
		name, err := tx.chosenName(name, id)
		if err == nil {
			err = tx.saveName(id, name)
		}
		if err == nil {
			err = tx.apply(id, roster.Create{Title: name, OwnName: distinctName(nil, tx.self, roster.NameFrom(ownName, "owner")), Relay: relay})
		}
		if err == nil {
			room, _, err = tx.room(id)
		}
		return err
	})
	return room, err
}

// addMembers puts identities on the roster, under names like those that they wish for.
func (tx txn) addMembers(s *roster.State, joiners roster.Admit) error {
	named := slices.Clone(s.Members)
	for i, m := range joiners {
		joiners[i].Name, joiners[i].JoinedAt = distinctName(named, m.ACEID, m.Name), roster.Time(tx.posts().RelayNow())
		named = append(named, joiners[i])
		if err := tx.dropInvitation(s.Room, m.ACEID, true); err != nil {
			return err
		}
	}
	return tx.applyTo(s, joiners)
}

// vacancies returns how many more people can be invited, after those who already are.
func (tx txn) vacancies(room Room) (int, error) {
	promised := 0
	links, err := tx.Contacts().Pairings()
	if err != nil {
		return 0, err
	}
	for _, l := range links {
		if !l.Joining && l.Room == room.ID && (l.State == core.PairingWaiting || l.State == core.PairingConfirming) {
			promised += max(l.Places, 1)
		}
	}
	invitations, err := tx.invitations()
	for _, i := range invitations {
		if i.Room == room.ID && i.Outgoing {
			promised++
		}
	}
	return min(MaxMembers-len(room.Present()), roster.MaxEntries-len(room.Members)) - promised, err
}

func (tx txn) needVacancies(room Room, places int) error {
	if err := tx.admitJoiners(); err != nil {
		return err
	}
	room, _, err := tx.room(room.ID)
	if err != nil {
		return err
	}
	free, err := tx.vacancies(room)
	if err == nil && places > free {
		err = fault.New(fault.InvalidArgument, "a room has at most %d members, and %s has %d places that are neither taken nor offered", MaxMembers, room.Name, max(free, 0))
	}
	return err
}

// CreateLink makes a link that admits up to places people. If a link has that many unused
// places, it returns that link again.
//
// Codes: invalid_argument, not_permitted, and those of [core.Endpoint.CreateLink].
func (r Rooms) CreateLink(ctx context.Context, roomID string, places int, o core.LinkOptions) (core.CreatedLink, error) {
	if places < 1 {
		return core.CreatedLink{}, fault.New(fault.InvalidArgument, "a link must admit at least one person")
	}
	err := r.update(ctx, func(tx txn) error {
		room, err := tx.owned(roomID)
		if err != nil {
			return err
		}
		links, err := tx.Contacts().Pairings()
		shownAgain := slices.ContainsFunc(links, func(l feature.Pairing) bool {
			return l.Room == roomID && l.Places == places && l.State == core.PairingWaiting
		})
		if err != nil || shownAgain {
			return err
		}
		return tx.needVacancies(room, places)
	})
	if err != nil {
		return core.CreatedLink{}, err
	}
	o.Room, o.Places, o.Petname = roomID, places, ""
	return r.Endpoint.CreateLink(ctx, o)
}

// admitAnswered adds those who have used a link and were answered. Their roster then arrives
// after the answer, without which they would drop it.
func (tx txn) admitAnswered() error { return tx.admitPaired(core.PairingPaired) }

// admitJoiners adds all who have used a link, before the owner changes the membership.
func (tx txn) admitJoiners() error { return tx.admitPaired(core.PairingPaired, core.PairingAnswering) }

// admitPaired adds those whose pairings are in some states, with one new roster for each room.
func (tx txn) admitPaired(states ...string) error {
	links, err := tx.Contacts().Pairings()
	if err != nil {
		return err
	}
	links = slices.DeleteFunc(links, func(l feature.Pairing) bool {
		return l.Joining || !l.ForRoom || !slices.Contains(states, l.State)
	})
	used := map[string][]feature.Pairing{}
	for _, l := range links {
		if first, err := tx.usePairing(l, l.Room); err != nil {
			return err
		} else if first {
			used[l.Room] = append(used[l.Room], l)
		}
	}
	for room, places := range used {
		if err := tx.admitPlaces(room, places); err != nil {
			return err
		}
	}
	return nil
}

func (tx txn) admitPlaces(room string, places []feature.Pairing) error {
	s, err := tx.load(room)
	if err != nil || s.Status != roster.Joined || s.Owner != tx.self { // it was restored, and has since learnt of a transfer
		return err
	}
	joiners := make(roster.Admit, len(places))
	for i, l := range places {
		joiners[i] = roster.Member{ACEID: l.Peer, Name: l.PeerName}
	}
	err = tx.addMembers(&s, joiners)
	for i := 0; err == nil && i < len(places); i++ {
		err = tx.addUsedLink(room, places[i])
	}
	return err
}

// maxLinks limits the links that accompany a roster.
const maxLinks = 8

// usedLinks returns the IDs of the latest links that a member has used. The member cannot tell
// from a link to which room it leads, so its roster names them all.
func (tx txn) usedLinks(room, peer string) ([]string, error) {
	var links string
	_, err := tx.Row("SELECT links FROM room_member WHERE room = ? AND peer = ?", []any{room, peer}, &links)
	return strings.Fields(links), err
}

func (tx txn) addUsedLink(room string, place feature.Pairing) error {
	links, err := tx.usedLinks(room, place.Peer)
	links = append(links[max(len(links)+1-maxLinks, 0):], place.Link)
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_member SET links = ?, reported = 0 WHERE room = ? AND peer = ?", strings.Join(links, " "), room, place.Peer)
}

// repeatAdmission sends the roster again to a present member that still waits for the answer to its
// join, for example because it has restored a backup from before that answer.
func (tx txn) repeatAdmission(peer string) error {
	rooms, err := tx.Texts(`SELECT room FROM room_member JOIN room ON id = room
		WHERE peer = ? AND NOT gone AND links <> '' AND state = 'member'`, peer)
	for i := 0; err == nil && i < len(rooms); i++ {
		err = tx.apply(rooms[i], roster.Compare{With: peer, InFull: true})
	}
	return err
}

// Invite offers a contact membership. A member is also sent the roster again, which repairs a
// member that has lost the room or follows another owner.
//
// Codes: invalid_argument, not_permitted, and unsupported_schema with [ErrPeerLacksRooms].
func (r Rooms) Invite(ctx context.Context, roomID, peer string) error {
	_ = r.Endpoint.FeatureHost().Find(ctx, "", peer) // the cached descriptor serves while the peer is away
	return r.change(ctx, func(tx txn) error {
		if err := tx.noteRestore(); err != nil { // later, it would end this invitation too
			return err
		}
		room, err := tx.owned(roomID)
		if err != nil {
			return err
		}
		if room.Has(peer) {
			return tx.inviteMember(room, peer)
		}
		// A legacy peer ends the contact with its last room, and would drop the invitation.
		reachable, err := tx.isConnected(peer)
		former, err2 := tx.isFormerMember(peer)
		canSync, err3 := tx.canSync(room.ID, peer)
		if err := cmp.Or(err, err2, err3); err != nil || !reachable || former && !canSync {
			return cmp.Or[error](err, fault.New(fault.NotPermitted, "%s is not a contact to whom you can write", peer))
		}
		if hasRooms, err := tx.lists(peer, manifest()); err != nil || !hasRooms {
			return cmp.Or(err, fault.Wrap(fault.UnsupportedSchema, ErrPeerLacksRooms))
		}
		if err := tx.dropInvitation(room.ID, peer, true); err != nil {
			return err
		}
		if err := tx.needVacancies(room, 1); err != nil {
			return err
		}
		if err := tx.saveInvitation(peer, true, invite{room.ID, room.Title, len(room.Present())}); err != nil {
			return err
		}
		return tx.queue().Renew(tx.newTask(room.ID, peer, inviteType))
	})
}

// inviteMember sends a present member the whole state, and an invitation that counts only if the
// member follows another owner.
func (tx txn) inviteMember(room Room, peer string) error {
	if peer == tx.self {
		return nil
	}
	if _, err := tx.queue().Send(peer, inviteType, invite{room.ID, room.Title, min(len(room.Present()), MaxMembers)}); err != nil {
		return err
	}
	return tx.apply(room.ID, roster.Compare{With: peer, InFull: true})
}

// onAccepted adds a contact that has accepted its invitation.
func (tx txn) onAccepted(room Room, from, name string) error {
	_, invited, err := tx.invitation(room.ID, from, true)
	restored, err2 := tx.Store.IsRestored() // noteRestore has not yet ended the invitation
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	if !invited || restored || room.State != Joined || room.Owner != tx.self {
		return fault.New(fault.NotPermitted, "the invitation has expired or was withdrawn")
	}
	s, err := tx.load(room.ID)
	if err != nil {
		return err
	}
	return tx.addMembers(&s, roster.Admit{{ACEID: from, Name: name}})
}

// Remove removes a member, or withdraws an invitation. Removing a present or former member
// also cancels the room's unused links, which that member may hold; Remove returns how many.
//
// Codes: invalid_argument, not_permitted.
func (r Rooms) Remove(ctx context.Context, roomID, peer string) (cancelled int, err error) {
	err = r.change(ctx, func(tx txn) error {
		if err := tx.admitJoiners(); err != nil {
			return err
		}
		room, err := tx.owned(roomID)
		if err != nil {
			return err
		}
		m, known := room.Member(peer)
		_, invited, err := tx.invitation(room.ID, peer, true)
		switch {
		case err != nil:
			return err
		case peer == tx.self:
			return fault.Wrap(fault.InvalidArgument, ErrOwnerStays)
		case !known && !invited:
			return fault.New(fault.InvalidArgument, "%s is not a member of %s", peer, room.Name)
		case !known:
			return tx.dropInvitation(room.ID, peer, true)
		}
		if cancelled, err = tx.Contacts().CancelLinks(room.ID); err != nil || m.Gone {
			if err != nil {
				return err
			}
			return tx.dropInvitation(room.ID, peer, true)
		}
		return tx.apply(room.ID, roster.Remove{ACEID: peer})
	})
	if cancelled > 0 {
		_ = r.Endpoint.AdvancePairings(ctx) // closes the card; the next pull repeats it
	}
	return cancelled, err
}

// withdrawOffers ends the links and invitations of an owner who stops being one.
func (tx txn) withdrawOffers(room string) error {
	if _, err := tx.Contacts().CancelLinks(room); err != nil {
		return err
	}
	return tx.Run("DELETE FROM room_invitation WHERE room = ? AND outgoing", room)
}

// Transfer makes another member the owner. Unused links and invitations stop working. If that
// member has already left, the room returns to this identity, or else to its oldest other member.
//
// Codes: invalid_argument, and not_permitted, with [ErrUnconfirmed] after a restore.
func (r Rooms) Transfer(ctx context.Context, roomID, peer string) error {
	return r.change(ctx, func(tx txn) error {
		if err := tx.admitJoiners(); err != nil {
			return err
		}
		room, err := tx.owned(roomID)
		if err != nil || peer == tx.self {
			return err
		}
		if !room.Has(peer) {
			return fault.New(fault.InvalidArgument, "%s is not a member of %s", peer, room.Name)
		}
		if err := tx.noteRestore(); err != nil {
			return err
		}
		s, err := tx.load(room.ID)
		if err == nil {
			err = tx.updateRelays(&s)
		}
		if err != nil {
			return err
		}
		return tx.applyTo(&s, roster.Transfer{To: peer})
	})
}

// Leave ends this identity's membership. The posts stay in the mailbox.
// The queued ones are still delivered, except to those of [Rooms.WouldMissPosts].
//
// Codes: not_permitted, with [ErrOwnerStays] for the owner of a room that has other members.
func (r Rooms) Leave(ctx context.Context, roomID string) error {
	return r.change(ctx, func(tx txn) error {
		if err := tx.admitJoiners(); err != nil {
			return err
		}
		room, _, err := tx.room(roomID)
		if err != nil || room.State != Joined {
			return err
		}
		if err = tx.apply(room.ID, roster.Leave{}); err == nil {
			err = tx.withdrawOffers(room.ID)
		}
		for _, m := range room.Present() {
			if err == nil && m.ACEID != tx.self {
				err = tx.sendBeforeLeave(room.ID, m.ACEID)
			}
		}
		return err
	})
}

// sendBeforeLeave makes what is queued for a member due, because the member refuses what the leave
// overtakes. A member that cannot be reached gets no more posts, and learns of the leave from the others.
func (tx txn) sendBeforeLeave(room, peer string) error {
	queued, reachable, err := tx.lastPosts(room, peer)
	if err == nil && !reachable {
		err = tx.posts().StopCopies(room, peer)
	}
	for _, id := range queued {
		if err == nil {
			err = tx.Store.MakeDue(id, tx.Now)
		}
	}
	state, unfinished, err2 := tx.queue().Find(queue.Task{Room: room, Peer: peer, Kind: syncType})
	if err = cmp.Or(err, err2); err != nil || !unfinished {
		return err
	}
	return tx.queue().Rebuild(state) // a legacy member needs a transfer before the leave
}

// lastPosts returns the pending copies for a member, and whether they can reach it after a leave.
func (tx txn) lastPosts(room, peer string) (queued []string, reachable bool, err error) {
	queued, err = tx.posts().PendingCopies(room, peer)
	reachable, err2 := tx.staysReachable(room, peer)
	return queued, reachable, cmp.Or(err, err2)
}

// staysReachable reports whether this identity can reach a member after it has left the room. Nobody is
// introduced to a former member.
func (tx txn) staysReachable(room, peer string) (bool, error) {
	_, introduced, err := tx.Store.Permit(peer, store.PermitHeld)
	sharesAnother, err2 := tx.Exists(`SELECT 1 FROM room_member JOIN room ON id = room
		WHERE peer = ? AND room <> ? AND NOT gone AND state = 'member'`, peer, room)
	return introduced || sharesAnother, cmp.Or(err, err2)
}

// WouldMissPosts returns the members whose queued posts [Rooms.Leave] would end, because this
// identity has not been introduced to them yet.
func (r Rooms) WouldMissPosts(ctx context.Context, room Room) (peers []string, err error) {
	err = r.view(ctx, func(tx txn) error {
		for _, m := range room.Present() {
			if queued, reachable, err := tx.lastPosts(room.ID, m.ACEID); err != nil {
				return err
			} else if len(queued) > 0 && !reachable {
				peers = append(peers, m.ACEID)
			}
		}
		return nil
	})
	return peers, err
}

// UnrelayedPosts returns the members, except the owner, for whom no relay has accepted a post
// of this identity. They refuse it if they first hear of a leave from the owner.
func (r Rooms) UnrelayedPosts(ctx context.Context, room Room) (peers []string, err error) {
	err = r.view(ctx, func(tx txn) (err error) {
		peers, err = tx.posts().Unrelayed(room.ID, room.Owner)
		return err
	})
	return peers, err
}

// Rename changes a room's local name. An owner's name is also what later members get.
//
// Code: invalid_argument, with [ErrNameTaken] if another name is needed.
func (r Rooms) Rename(ctx context.Context, roomID, name string) error {
	return r.change(ctx, func(tx txn) error {
		room, found, err := tx.room(roomID)
		if err != nil || !found {
			return cmp.Or[error](err, fault.New(fault.InvalidArgument, "there is no room %.80q", roomID))
		}
		if room.Name, err = tx.chosenName(name, room.ID); err != nil {
			return err
		}
		if err := tx.saveName(room.ID, room.Name); err != nil || room.State != Joined || room.Owner != tx.self {
			return err
		}
		return tx.apply(room.ID, roster.Rename{Title: room.Name})
	})
}
