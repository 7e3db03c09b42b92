package room

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/post"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// This file has what a change of the membership means for the timeline, the posts and the contacts.

// carriedBy returns the transaction for the changes in a control message.
func (tx txn) carriedBy(m feature.Message) txn {
	tx.sentAt = m.SentAt
	return tx
}

// changeTime returns the time of a change whose statement has none: when the message that
// carries it was sent, or now for this identity's own.
func (tx txn) changeTime() int64 { return cmp.Or(tx.sentAt, tx.Now) }

// noteDepartures calls [txn.recordDeparture] while the tables still list the members.
func (tx txn) noteDepartures(before *roster.State, after *roster.Outcome) error {
	for _, c := range after.Changes {
		if c.Ends() && before.Status == roster.Joined {
			if err := tx.recordDeparture(after.Room, c.Before.ACEID); err != nil {
				return err
			}
		}
	}
	return nil
}

// followChanges acts on the changes after they are stored.
func (tx txn) followChanges(before *roster.State, after *roster.Outcome) error {
	for _, c := range after.Changes {
		err := tx.addToTimeline(before, after, c)
		switch {
		case err != nil:
		case c.Owner != "":
			err = tx.onNewOwner(before, c.Owner)
		case c.Ends():
			err = tx.onDeparture(after.Room, c.Before.ACEID)
		case c.Begins() && after.Status == roster.Joined && after.Members.Has(c.After.ACEID):
			err = tx.onArrival(after, c.After.ACEID)
		}
		if err != nil {
			return err
		}
	}
	if after.Entered {
		room, err := tx.state().Room(after.Room)
		if err == nil {
			err = tx.posts().JudgeEarlyPosts(room)
		}
		if err != nil {
			return err
		}
	}
	if after.Admitted || !slices.ContainsFunc(after.Changes, roster.Change.Begins) {
		return nil
	}
	return tx.posts().CatchUp() // the receipts that follow this message may release the content of a file
}

func (tx txn) onNewOwner(before *roster.State, owner string) error {
	if before.Owner == tx.self {
		if err := tx.withdrawOffers(before.Room); err != nil {
			return err
		}
	}
	return tx.dropInvitation(before.Room, owner, false)
}

// onArrival prepares the contact with a member. Rejections from an earlier membership no longer count.
func (tx txn) onArrival(after *roster.Outcome, peer string) error {
	if after.Admitted && peer == tx.self { // the creator of a room
		return nil
	}
	err := tx.Run("UPDATE room_member SET introduce_at = ?1, rejected_at = ?1 WHERE room = ?2 AND peer = ?3", tx.Now, after.Room, peer)
	if err == nil {
		err = tx.posts().AdoptPosts(after.Room, peer)
	}
	if err != nil || after.Admitted {
		return err
	}
	return tx.posts().NoteJoin(after.Room, peer)
}

// onDeparture stops what is queued for a former member, and has the contacts that rest on it reviewed.
func (tx txn) onDeparture(room, peer string) error {
	if err := tx.posts().StopCopies(room, peer); err != nil {
		return err
	}
	if peer == tx.self {
		return tx.Run("UPDATE room_contact SET review = 1, ends_at = 0 WHERE NOT chosen AND peer IN (SELECT peer FROM room_member WHERE room = ? AND NOT gone)", room)
	}
	if err := tx.queue().Cancel(room, peer, syncType); err != nil { // one that removes the member is queued afterwards
		return err
	}
	return tx.Run("UPDATE room_contact SET review = 1, ends_at = 0 WHERE peer = ? AND NOT chosen", peer)
}

// addToTimeline adds the entries for a change. The timeline starts with this identity's own join.
func (tx txn) addToTimeline(before *roster.State, after *roster.Outcome, c roster.Change) error {
	if c.Owner != "" {
		e := Entry{Kind: EntryOwner, Member: c.Owner, At: tx.changeTime()}
		if c.Unproven { // this protects the earlier posts
			e.Ref = post.OwnerUnproven
		}
		return tx.posts().AddChange(after.Room, e)
	}
	m, wasPresent := c.After, c.Before.ACEID != "" && !c.Before.Gone
	joins := m.ACEID != "" && !wasPresent && (m.Joined > c.Before.Joined || !m.Gone)
	if m.ACEID == tx.self {
		joins = joins && !m.Gone && !after.Admitted // the creator of a room does not join it
	} else {
		was, _ := before.Members.Find(tx.self)
		own, _ := after.Members.Find(tx.self)
		joins = joins && (before.Status == roster.Joined || after.Entered) && m.Joined > cmp.Or(own.Joined, was.Joined)
	}
	if joins {
		if err := tx.posts().AddChange(after.Room, Entry{Kind: EntryJoined, Member: m.ACEID, At: int64(m.JoinedAt)}); err != nil {
			return err
		}
	}
	if !m.Gone || !wasPresent && !joins {
		return nil
	}
	e := Entry{Kind: EntryGone, Member: m.ACEID, At: tx.changeTime()}
	switch h := after.DepartureOf(m.ACEID); {
	case h != nil && h.Departure().Ends(m, h.Term):
		e.Kind = departureKind(&h.Statement)
	case m.ACEID == tx.self: // its own leave has a statement
		e.Kind = EntryRemoved
	default: // the roster's number is its time
		e.At = min(e.At, int64(after.Number.Time()))
	}
	return tx.posts().AddChange(after.Room, e)
}

func departureKind(s *roster.Statement) EntryKind {
	if s.Departure().Left {
		return EntryLeft
	}
	return EntryRemoved
}

// explainDeparture records why a member is gone, if a roster has shown that before the statement arrived.
func (tx txn) explainDeparture(before *roster.State, s *roster.Statement) error {
	if m, _ := before.Members.Find(s.Members[0].ACEID); m.Gone && m.Joined == s.Departure().Of {
		return tx.posts().ExplainDeparture(before.Room, m.ACEID, departureKind(s))
	}
	return nil
}
