package room

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/post"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

const (
	// invitationSeconds is how long an invitation to a contact can be accepted.
	invitationSeconds = 30 * day
	// maxInvitations limits the undecided invitations from one contact.
	maxInvitations = 20
)

// Invitation is an offer of membership between contacts, which needs no link.
type Invitation struct {
	Room      string // ID
	Peer      string // the contact who invites, or who is invited
	Outgoing  bool
	Title     string // untrusted
	Members   int    // untrusted
	ExpiresAt int64
	Accepted  bool // this identity has accepted it, and awaits the roster

	name, ownName string
}

// Invitations returns the open invitations of both directions, oldest first.
func (r Rooms) Invitations(ctx context.Context) (list []Invitation, err error) {
	err = r.view(ctx, func(tx txn) error {
		list, err = tx.invitations()
		return err
	})
	return list, err
}

func (tx txn) invitations() (list []Invitation, err error) {
	var i Invitation
	var members int64
	err = tx.Rows("SELECT room, peer, outgoing, title, members, expires_at, name, own_name FROM room_invitation WHERE expires_at > ? ORDER BY expires_at", []any{tx.Now},
		func() error {
			i.Members, i.Accepted = int(members), i.ownName != ""
			list = append(list, i)
			return nil
		}, &i.Room, &i.Peer, &i.Outgoing, &i.Title, &members, &i.ExpiresAt, &i.name, &i.ownName)
	return list, err
}

func (tx txn) invitation(room, peer string, outgoing bool) (Invitation, bool, error) {
	list, err := tx.invitations()
	if i := slices.IndexFunc(list, func(i Invitation) bool { return i.Room == room && i.Peer == peer && i.Outgoing == outgoing }); i >= 0 {
		return list[i], true, err
	}
	return Invitation{}, false, err
}

func (tx txn) saveInvitation(peer string, outgoing bool, body invite) error {
	return tx.Run(`INSERT INTO room_invitation (room, peer, outgoing, title, members, expires_at) VALUES (?, ?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET title = excluded.title, members = excluded.members, expires_at = excluded.expires_at`,
		body.Room, peer, outgoing, body.Title, int64(body.Members), tx.Now+invitationSeconds)
}

func (tx txn) dropInvitation(room, peer string, outgoing bool) error {
	return tx.Run("DELETE FROM room_invitation WHERE room = ? AND peer = ? AND outgoing = ?", room, peer, outgoing)
}

// onInvite stores an invitation. A member that gets one from its owner may have been removed.
// One from anybody else offers a change of the owner, which only a person can accept.
func (tx txn) onInvite(from string, body invite) error {
	if !threadid.IsRoomID(body.Room) || !roomstate.IsName(body.Title) {
		return fault.New(fault.InvalidBody, "the invitation has a malformed ID or title")
	}
	if room, _, err := tx.room(body.Room); err != nil {
		return err
	} else if room.State == Joined && room.Owner == from {
		return tx.tellOnce(room, from)
	}
	var open int64
	if _, err := tx.Row("SELECT count(*) FROM room_invitation WHERE peer = ? AND NOT outgoing AND room <> ?", []any{from, body.Room}, &open); err != nil {
		return err
	}
	if open >= maxInvitations {
		return fault.New(fault.NotPermitted, "too many invitations from this peer are undecided")
	}
	return tx.saveInvitation(from, false, body)
}

// Accept accepts an invitation. The room appears when the owner has answered. name is the
// local name, or "" for the title. ownName is the name that the other members see.
//
// Codes: invalid_argument, with [ErrNameTaken] if another name is needed, and not_permitted if
// the inviter is no longer a contact, or with [ErrChangesOwner].
func (r Rooms) Accept(ctx context.Context, i Invitation, name, ownName string) error {
	return r.change(ctx, func(tx txn) error {
		if room, _, err := tx.room(i.Room); err != nil || room.State == Joined {
			return cmp.Or(err, fault.Wrap(fault.NotPermitted, ErrChangesOwner))
		}
		name, err := tx.chosenName(cmp.Or(name, i.Title), i.Room)
		if err != nil {
			return err
		}
		return tx.accept(i, name, nameFrom(ownName, "member"))
	})
}

// AcceptOwner accepts an invitation to a room to which this identity belongs. The inviter then
// becomes the owner without a proof, so a person must have confirmed that.
//
// Codes: invalid_argument, not_permitted.
func (r Rooms) AcceptOwner(ctx context.Context, i Invitation) error {
	return r.change(ctx, func(tx txn) error {
		room, err := tx.joined(i.Room)
		if err != nil {
			return err
		}
		own, _ := room.Member(tx.self)
		return tx.accept(i, room.Name, own.Name)
	})
}

func (tx txn) accept(i Invitation, name, ownName string) error {
	changed, err := tx.Exec("UPDATE room_invitation SET name = ?, own_name = ? WHERE room = ? AND peer = ? AND NOT outgoing AND expires_at > ?",
		name, ownName, i.Room, i.Peer, tx.Now)
	if err == nil && changed == 0 {
		err = fault.New(fault.InvalidArgument, "the invitation has expired; ask for a new one")
	}
	if err != nil {
		return err
	}
	return tx.queueAcceptance(i)
}

// queueAcceptance queues the answer to an invitation now, so that a refusal reaches the user.
func (tx txn) queueAcceptance(i Invitation) error {
	if err := tx.queue().Cancel(i.Room, i.Peer, reportType); err != nil {
		return err
	}
	t, err := tx.queue().Add(tx.newTask(i.Room, i.Peer, reportType))
	if err != nil {
		return err
	}
	queued, err := tx.queue().Start(t, tx.taskHandler(map[string]Room{i.Room: {ID: i.Room}}))
	state, err2 := tx.admission(i.Peer)
	if err := cmp.Or(err, err2); err != nil || queued && state == admission.Admitted {
		return err
	}
	return fault.New(fault.NotPermitted, "the inviter is no longer a contact to whom you can write; ask for a link to the room")
}

// Decline removes an invitation, and tells its sender.
func (r Rooms) Decline(ctx context.Context, i Invitation) error {
	return r.change(ctx, func(tx txn) error {
		body := leave{Room: i.Room}
		_, err := tx.Row("SELECT joined FROM room_invitation WHERE room = ? AND peer = ? AND NOT outgoing", []any{i.Room, i.Peer}, &body.Joined)
		if err == nil {
			_, err = tx.queue().Send(i.Peer, leaveType, body)
		}
		if err != nil {
			return err
		}
		return tx.dropInvitation(i.Room, i.Peer, false)
	})
}

// CheckName checks the local name for a room that is joined with a link. The caller then
// passes it to [core.Endpoint.Join] as the petname.
//
// Code: invalid_argument, with [ErrNameTaken] if another name is needed.
func (r Rooms) CheckName(ctx context.Context, name string) error {
	return r.update(ctx, func(tx txn) error {
		_, err := tx.chosenName(name, "")
		return err
	})
}

// OfJoin returns the room into which a pairing has led. It finds none before the roster
// has arrived. A deleted room has its ID as its name.
func (r Rooms) OfJoin(ctx context.Context, pairingID string) (room Room, found bool, err error) {
	err = r.view(ctx, func(tx txn) error {
		var id string
		if _, err := tx.Row("SELECT room FROM room_pairing WHERE pairing = ?", []any{pairingID}, &id); err != nil {
			return err
		}
		if room, found, err = tx.room(id); id != "" && !found {
			room, found = Room{ID: id, Name: id, State: Left}, true
		}
		return err
	})
	return room, found, err
}

// TakeFailedJoins returns the joins that have failed, except those that an earlier call has
// returned and those that the user has cancelled.
func (r Rooms) TakeFailedJoins(ctx context.Context) (failed []feature.Pairing, err error) {
	find := func(tx txn) error {
		list, err := tx.Contacts().Pairings()
		failed = slices.DeleteFunc(list, func(p feature.Pairing) bool {
			if !p.Joining || !p.ForRoom || slices.Contains([]string{core.PairingWaiting, core.PairingPaired, core.PairingCancelled}, p.State) {
				return true
			}
			known, failure := tx.Exists("SELECT 1 FROM room_pairing WHERE pairing = ?", p.ID)
			err = cmp.Or(err, failure)
			return known
		})
		return err
	}
	if err := r.view(ctx, find); err != nil || len(failed) == 0 {
		return nil, err
	}
	err = r.update(ctx, func(tx txn) error {
		err := find(tx)
		for _, p := range failed {
			if err == nil {
				err = tx.Run("INSERT INTO room_pairing VALUES (?, '')", p.ID)
			}
		}
		return err
	})
	return failed, err
}

// isOpenJoin reports whether a pairing is a join that a roster may answer, unless one has already.
func isOpenJoin(p feature.Pairing) bool {
	return p.Joining && p.ForRoom && slices.Contains([]string{core.PairingWaiting, core.PairingClosed, core.PairingPaired, core.PairingExpired}, p.State)
}

// mayEnter reports whether an invitation or an unspent join may still lead into a room.
func (tx txn) mayEnter(room string) (bool, error) {
	invitations, err := tx.invitations()
	joins, err2 := tx.Contacts().Pairings()
	if err := cmp.Or(err, err2); err != nil {
		return false, err
	}
	for _, p := range joins {
		if spent, err := tx.Exists("SELECT 1 FROM room_pairing WHERE pairing = ? AND room <> ''", p.ID); err != nil || !spent && isOpenJoin(p) {
			return true, err
		}
	}
	return slices.ContainsFunc(invitations, func(i Invitation) bool { return i.Room == room }), nil
}

// useJoins spends the joins that a batch names, and returns the latest. It reports false if
// there is no unspent one.
func (tx txn) useJoins(b batch) (join feature.Pairing, ok bool, err error) {
	if len(b.links) == 0 {
		return join, false, nil
	}
	list, err := tx.Contacts().Pairings()
	for _, p := range list {
		if err != nil || !isOpenJoin(p) || p.Peer != b.from || !slices.Contains(b.links, p.ID) {
			continue
		}
		var unspent bool
		if unspent, err = tx.usePairing(p, b.room); unspent {
			join, ok = p, true
		}
		if err == nil {
			err = tx.Contacts().FinishJoin(p.ID)
		}
	}
	return join, ok, err
}

// usePairing records that a pairing has put somebody into a room, unless it already has.
func (tx txn) usePairing(p feature.Pairing, room string) (first bool, err error) {
	added, err := tx.Exec("INSERT INTO room_pairing VALUES (?, ?) ON CONFLICT DO UPDATE SET room = excluded.room WHERE room = ''", p.ID, room)
	if err != nil || added == 0 || p.WasContact {
		return added > 0, err
	}
	return true, tx.markAdmitted(p.Peer)
}

// onFirstRoster handles a roster that lists this identity in a room to which it does not belong.
// Nobody is put into a room without joining it, so a roster that was not asked for is only an
// invitation. A newcomer trusts the identity that has admitted it. former is the zero Room unless
// this identity was a member before. The result is the room afterwards.
func (tx txn) onFirstRoster(b batch, first arrival, former Room) (Room, error) {
	own, _ := findMember(first.Members, tx.self)
	ended, departed, err := tx.statement(b.room, slotDeparture, tx.self)
	if before, was := former.Member(tx.self); was && !departed {
		ended = former.departure(former.Owner, before)
		if former.State == Left {
			ended.Kind = kindLeave
		}
	}
	// The sender has missed the departure. A later owner is not bound by a removal, though.
	switch {
	case err != nil:
		return former, err
	case ended.Kind == kindLeave && ended.ends(own), ended.Kind == kindRemoval && own.Joined <= ended.Members[0].Joined && first.Term <= ended.Term:
		return former, nil
	}
	join, joining, err := tx.useJoins(b)
	if err != nil {
		return former, err
	}
	invited, _, err := tx.invitation(b.room, b.from, false)
	switch {
	case err != nil || !joining && !invited.Accepted && !b.claimsOwner:
		return former, err
	case !joining && !invited.Accepted:
		return former, tx.inviteByRoster(b.from, first.statement)
	}
	room := Room{ID: b.room, State: Joined}
	if room.Name, err = tx.nameOnEntry(room.ID, cmp.Or(join.Room, invited.name, former.Name, first.Title), former.Name, join); err != nil {
		return former, err
	}
	// Any former member can send this roster, so it must not release the earlier posts to anybody.
	if err := tx.posts().MarkEarlier(room.ID); err != nil {
		return former, err
	}
	if err := tx.Run("DELETE FROM room_member WHERE room = ?", room.ID); err != nil {
		return former, err
	}
	if err := tx.enter(&room, first); err != nil || former.State == "" || former.Owner == room.Owner {
		return room, err
	}
	// Nothing proves the change of the owner. This entry protects the earlier posts; see [post.OwnerUnproven].
	return room, tx.posts().AddChange(room.ID, Entry{Kind: EntryOwner, Member: room.Owner, At: tx.changeTime(), Ref: post.OwnerUnproven})
}

// inviteByRoster stores a roster that lists this identity as an invitation.
func (tx txn) inviteByRoster(from string, roster statement) error {
	if err := tx.onInvite(from, invite{roster.Room, roster.Title, min(len(Room{Members: roster.Members}.Present()), MaxMembers)}); err != nil {
		return err
	}
	own, _ := findMember(roster.Members, tx.self)
	return tx.Run("UPDATE room_invitation SET joined = ? WHERE room = ? AND peer = ? AND NOT outgoing", own.Joined, roster.Room, from)
}

// onRosterForMember spends the joins that accompany a roster. If its sender claims a room that
// has another owner here, a join becomes an invitation, and an accepted invitation changes the owner.
func (tx txn) onRosterForMember(b batch, roster arrival, room *Room) error {
	_, joining, err := tx.useJoins(b)
	if err != nil || !b.claimsOwner || roster.Signer != b.from || room.Owner == b.from {
		return err
	}
	invited, _, err := tx.invitation(room.ID, b.from, false)
	switch {
	case err == nil && invited.Accepted:
		if err := tx.enter(room, roster); err != nil {
			return err
		}
		return tx.tell(*room, room.Owner) // it warns of this identity until then
	case err == nil && joining:
		return tx.inviteByRoster(b.from, roster.statement)
	}
	return err
}

// enter follows the signer of a roster. Joining is the explicit local decision to admit those
// whom the roster lists (05#flow step 2).
func (tx txn) enter(room *Room, first arrival) error {
	for _, query := range []string{
		"DELETE FROM room_statement WHERE room = ?", "DELETE FROM room_invitation WHERE room = ?", "UPDATE room_member SET disputes = 0 WHERE room = ?",
	} {
		if err := tx.Run(query, room.ID); err != nil {
			return err
		}
	}
	room.rosterTerm = -1
	signature, err := tx.verify(first.Signer, first.signature)
	if err == nil {
		err = tx.setOwner(room, first.Signer, first.Term)
	}
	if err == nil {
		err = tx.applyRoster(room, first.statement, signature)
	}
	if err == nil {
		err = tx.posts().JudgeEarlyPosts(room.view())
	}
	// A member that is a contact already could get a post before the owner's roster, and reject it.
	for _, m := range room.Present() {
		var connected bool
		if err == nil && m.ACEID != room.Owner {
			connected, err = tx.isConnected(m.ACEID)
		}
		if err == nil && connected {
			err = tx.tell(*room, m.ACEID)
		}
	}
	return err
}
