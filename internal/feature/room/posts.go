package room

import (
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/post"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// This file has the hooks in which a post also concerns the membership.

func (r Rooms) posts() post.Posts {
	return post.Posts{
		Endpoint: r.Endpoint,
		WakesOnAll: func(in roomstate.Room) bool {
			return r.WakesOnAll != nil && r.WakesOnAll(Room{ID: in.ID, Name: in.Name, Title: in.Title, State: in.State, Owner: in.Owner, Members: in.Members})
		},
		IsLegacy: func(tx *feature.Tx, room, peer string) (bool, error) { return r.in(tx).isLegacy(room, peer) },
	}
}

// queued records a copy of this identity's post.
func (tx txn) queued(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	if first, err := tx.posts().Queued(p, m); err != nil || !first {
		return err
	}
	return tx.notePost(p.Room)
}

// received records a post, and compares its roster number with this identity's. See unknown.go for a
// room that this identity does not have.
func (tx txn) received(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	room, _, err := tx.room(p.Room)
	if err != nil {
		return err
	}
	unknownRoom, err := tx.posts().Received(room.view(), p, m)
	if err == nil && unknownRoom {
		err = tx.posts().KeepForUnknownRoom(p, m, tx.addUnknownRoom)
	}
	switch {
	case err == nil && room.State == Joined && room.Has(m.Peer):
		return tx.compare(room, m.Peer, p.Roster)
	case err == nil && room.State == "":
		return tx.askForRoom(p.Room, m.Peer)
	}
	return err
}
