package room

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

const (
	// invitationSeconds is how long an invitation to a contact can be accepted.
	invitationSeconds = 30 * day
	// maxInvitations limits the undecided invitations from one contact.
	maxInvitations = 20
	// refused is the expiry of an invitation whose sender has rejected the acceptance.
	refused = 0
)

// Invitation is an offer of membership between contacts, which needs no link.
type Invitation struct {
	Room      string // ID
	Peer      string // the contact who invites, or who is invited
	Outgoing  bool
	Title     string // untrusted
	Members   int    // untrusted
	ExpiresAt int64
	Accepted  bool   // this identity has accepted it, and awaits the roster
	Name      string // the local name that an accepted one gives the room

	ownName string
}

// Invitations returns the open invitations of both directions, oldest first.
func (r Rooms) Invitations(ctx context.Context) (list []Invitation, err error) {
	err = r.view(ctx, func(tx txn) error {
		list, err = tx.invitations()
		return err
	})
	return list, err
}

// IsRefused reports whether the inviter has rejected this identity's acceptance.
func (i Invitation) IsRefused() bool { return i.ExpiresAt == refused }

// TakeFailedAcceptances deletes and returns the accepted invitations that were refused or have expired.
func (r Rooms) TakeFailedAcceptances(ctx context.Context) (failed []Invitation, err error) {
	find := func(tx txn) (err error) {
		failed, err = tx.queryInvitations(selectInvitations + failedAcceptance + " ORDER BY expires_at")
		return err
	}
	if err := r.view(ctx, find); err != nil || len(failed) == 0 {
		return nil, err
	}
	err = r.update(ctx, func(tx txn) error {
		if err := find(tx); err != nil {
			return err
		}
		return tx.Run("DELETE FROM room_invitation WHERE "+failedAcceptance, tx.Now)
	})
	return failed, err
}

const (
	selectInvitations = "SELECT room, peer, outgoing, title, members, expires_at, name, own_name FROM room_invitation WHERE "
	failedAcceptance  = "expires_at <= ? AND own_name <> ''"
)

func (tx txn) invitations() ([]Invitation, error) {
	return tx.queryInvitations(selectInvitations + "expires_at > ? ORDER BY expires_at")
}

// queryInvitations runs a query whose parameter is the present time.
func (tx txn) queryInvitations(query string) (list []Invitation, err error) {
	var i Invitation
	var members int64
	err = tx.Rows(query, []any{tx.Now},
		func() error {
			i.Members, i.Accepted = int(members), i.ownName != ""
			list = append(list, i)
			return nil
		}, &i.Room, &i.Peer, &i.Outgoing, &i.Title, &members, &i.ExpiresAt, &i.Name, &i.ownName)
	return list, err
}

func (tx txn) invitation(room, peer string, outgoing bool) (Invitation, bool, error) {
	list, err := tx.invitations()
	if i := slices.IndexFunc(list, func(i Invitation) bool { return i.Room == room && i.Peer == peer && i.Outgoing == outgoing }); i >= 0 {
		return list[i], true, err
	}
	return Invitation{}, false, err
}

// saveInvitation adds or renews an invitation. The acceptance of an expired one does not carry over.
func (tx txn) saveInvitation(peer string, outgoing bool, body invite) error {
	if err := tx.Run("DELETE FROM room_invitation WHERE room = ? AND peer = ? AND +expires_at <= ?", body.Room, peer, tx.Now); err != nil {
		return err
	}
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
	if !threadid.IsRoomID(body.Room) || !roster.IsName(body.Title) {
		return fault.New(fault.InvalidBody, "the invitation has a malformed ID or title")
	}
	if room, _, err := tx.room(body.Room); err != nil {
		return err
	} else if room.State == Joined && room.Owner == from {
		return tx.apply(room.ID, roster.Compare{With: from})
	}
	var open int64
	if _, err := tx.Row("SELECT count(*) FROM room_invitation WHERE peer = ? AND NOT outgoing AND room <> ? AND +expires_at > ?", []any{from, body.Room, tx.Now}, &open); err != nil {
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
		return tx.accept(i, name, roster.NameFrom(ownName, "member"))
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
	queued, err := tx.queue().Start(t, tx.newTaskRun().handler())
	state, err2 := tx.admission(i.Peer)
	if err := cmp.Or(err, err2); err != nil || queued && state == admission.Admitted {
		return err
	}
	return fault.New(fault.NotPermitted, "the inviter is no longer a contact to whom you can write; ask for a link to the room")
}

// Decline removes an invitation, and tells its sender.
func (r Rooms) Decline(ctx context.Context, i Invitation) error {
	return r.change(ctx, func(tx txn) error {
		body := roster.LegacyLeave{Room: i.Room}
		_, err := tx.Row("SELECT joined FROM room_invitation WHERE room = ? AND peer = ? AND NOT outgoing", []any{i.Room, i.Peer}, (*int64)(&body.Joined))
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
// returned and those that the user has cancelled. An accepted join also expires with its link
// if no roster has arrived.
func (r Rooms) TakeFailedJoins(ctx context.Context) (failed []feature.Pairing, err error) {
	find := func(tx txn) error {
		list, err := tx.Contacts().Pairings()
		for i, p := range list {
			if p.State == core.PairingPaired && tx.Now >= p.ExpiresAt {
				list[i].State = core.PairingExpired
			}
		}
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
		if spent, err := tx.isSpent(p); err != nil || !spent && isOpenJoin(p) {
			return true, err
		}
	}
	return slices.ContainsFunc(invitations, func(i Invitation) bool { return i.Room == room }), nil
}

// consent is [roster.Consent] with the joins and the invitation that give it.
type consent struct {
	roster.Consent
	joins      []feature.Pairing
	invitation Invitation
}

// consent finds what the user has done to enter a room by way of a sender. owner is whom that sender
// follows, and links are the ones that its message names.
func (tx txn) consent(s *roster.State, from, owner string, links []string) (c consent, err error) {
	if s.Status != roster.Joined || owner == from && s.Owner != from {
		c.invitation, c.Invited, err = tx.invitation(s.Room, from, false)
		c.Accepted = c.invitation.Accepted
	}
	if err != nil || len(links) == 0 {
		return c, err
	}
	list, err := tx.Contacts().Pairings()
	for _, p := range list {
		if !isOpenJoin(p) || p.Peer != from || !slices.Contains(links, p.ID) {
			continue
		}
		if spent, err := tx.isSpent(p); err != nil {
			return c, err
		} else if !spent {
			c.Joined, c.joins = true, append(c.joins, p)
		}
	}
	return c, err
}

// isSpent reports whether a roster has answered a join.
func (tx txn) isSpent(join feature.Pairing) (bool, error) {
	return tx.Exists("SELECT 1 FROM room_pairing WHERE pairing = ? AND room <> ''", join.ID)
}

// useJoins records that joins have led to a room.
func (tx txn) useJoins(room string, joins []feature.Pairing) error {
	for _, p := range joins {
		if _, err := tx.usePairing(p, room); err != nil {
			return err
		}
		if err := tx.Contacts().FinishJoin(p.ID); err != nil {
			return err
		}
	}
	return nil
}

// usePairing records that a pairing has put somebody into a room, unless it already has.
func (tx txn) usePairing(p feature.Pairing, room string) (first bool, err error) {
	added, err := tx.Exec("INSERT INTO room_pairing VALUES (?, ?) ON CONFLICT DO UPDATE SET room = excluded.room WHERE room = ''", p.ID, room)
	if err != nil || added == 0 || p.WasContact {
		return added > 0, err
	}
	return true, tx.markAdmitted(p.Peer)
}

// inviteByRoster stores a roster that lists this identity as an invitation.
func (tx txn) inviteByRoster(from string, s *roster.Statement) error {
	if err := tx.onInvite(from, invite{s.Room, s.Title, min(len(s.Members.Present()), MaxMembers)}); err != nil {
		return err
	}
	own, _ := s.Members.Find(tx.self)
	return tx.Run("UPDATE room_invitation SET joined = ? WHERE room = ? AND peer = ? AND NOT outgoing", int64(own.Joined), s.Room, from)
}

// prepareEntry deletes what an entry into a room outdates, also from before, and names a room that is new.
// Joining is the explicit local decision to admit those whom the roster lists (05#flow step 2).
func (tx txn) prepareEntry(before, after *roster.State, c consent) error {
	if before.Status != roster.Joined {
		if err := tx.startMembership(after, c); err != nil {
			return err
		}
		*before = roster.State{Self: tx.self, Room: after.Room}
	}
	before.Statements = nil
	if err := tx.Run("DELETE FROM room_statement WHERE room = ?", after.Room); err != nil {
		return err
	}
	return tx.Run("DELETE FROM room_invitation WHERE room = ?", after.Room)
}

func (tx txn) startMembership(s *roster.State, c consent) error {
	former, _, err := tx.room(s.Room)
	if err != nil {
		return err
	}
	var join feature.Pairing
	if len(c.joins) > 0 {
		join = c.joins[len(c.joins)-1]
	}
	name, err := tx.nameOnEntry(s.Room, cmp.Or(join.Room, c.invitation.Name, former.Name, s.Title), former.Name, join)
	if err == nil { // any former member can send this roster, so it must not release the earlier posts to anybody
		err = tx.posts().MarkEarlier(s.Room)
	}
	if err == nil {
		err = tx.Run("DELETE FROM room_member WHERE room = ?", s.Room)
	}
	if err != nil {
		return err
	}
	return tx.saveName(s.Room, name)
}
