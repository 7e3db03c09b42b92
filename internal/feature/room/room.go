// Package room lets up to 100 identities share one conversation. docs/spec/room-profile.md
// specifies the messages.
//
// One owner keeps the roster, and each author sends a copy of a post to each member. The owner
// is needed only to change the membership. It signs each change, so any member can pass the
// change on to one that has missed it. Package roster has these rules.
//
// This package stores and sends the membership, and is what other packages import. It builds on the packages
// post, mention, queue and roomstate, none of which imports it.
//
// The hooks and the owner's operations change the tables, and record there what must be
// sent. [Rooms.upkeep] then sends it, so a process can be killed at any point.
package room

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/post"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// MaxMembers limits the size of a room, including its owner.
const MaxMembers = roster.MaxMembers

// State says whether this identity belongs to a room.
type State = roomstate.State

// The states of a [Room].
const (
	Joined  = roomstate.Joined
	Left    = roomstate.Left
	Removed = roomstate.Removed
	Unknown = roomstate.Unknown // [Rooms.List] omits such a room
)

// Member is one entry of a roster.
type Member = roomstate.Member

// Room is a room to which this identity belongs, or once belonged.
type Room struct {
	ID      string
	Name    string // local and unique
	Title   string // the owner's name for the room; untrusted
	State   State
	Owner   string   // ACE ID
	Members []Member // present and former ones, in the order of joining

	number int64 // of the roster in force
}

// view returns the room as posts and mentions know it.
func (r Room) view() roomstate.Room {
	return roomstate.Room{ID: r.ID, Name: r.Name, Title: r.Title, State: r.State, Owner: r.Owner, Number: r.number, Members: r.Members}
}

// Present returns the members who have not left or been removed.
func (r Room) Present() []Member { return r.view().Present() }

// Has reports whether an identity is a present member.
func (r Room) Has(aceID string) bool { return r.view().Has(aceID) }

// Member returns the present or former member with an ACE ID.
func (r Room) Member(aceID string) (Member, bool) { return r.view().Member(aceID) }

// Named returns the present or former member with a name, in any case. Blanks match the hyphen
// that has replaced them.
func (r Room) Named(name string) (Member, bool) {
	name = strings.Join(strings.Fields(roster.Fold(name)), "-")
	for _, m := range r.Members {
		if m.Name == name {
			return m, true
		}
	}
	return Member{}, false
}

// Rooms are the rooms of one endpoint, which must have been opened with [Rooms.Hooks].
type Rooms struct {
	Endpoint *core.Endpoint
	// IsList, if not nil, reports whether a name is that of a list of peers. No room takes it.
	IsList func(name string) bool
	// WakesOnAll, if not nil, reports whether every post of a room wakes agents and handlers.
	WakesOnAll func(Room) bool
}

// Hooks attaches rooms to the endpoint.
func (r Rooms) Hooks() feature.Hooks {
	return feature.Hooks{
		Profiles: []*profile.Manifest{manifest(), syncManifest()},
		Control:  func(tx *feature.Tx, m feature.Message) error { return r.in(tx).carriedBy(m).control(m) },
		Discards: func(tx *feature.Tx, m feature.Message) (bool, error) { return r.posts().In(tx).Discards(m) },
		Received: func(tx *feature.Tx, m feature.Message) error { return r.in(tx).received(m) },
		Queued:   func(tx *feature.Tx, m feature.Message) error { return r.in(tx).queued(m) },
		Withheld: func(tx *feature.Tx, m feature.Message) error { return r.posts().In(tx).Withheld(m) },
		Decided: func(tx *feature.Tx, m feature.Message, d feature.Decision) error {
			return r.posts().In(tx).Decided(m, d)
		},
		Obstacle: func(tx *feature.Tx, p feature.Passage) (feature.Obstacle, error) { return r.in(tx).obstacle(p) },
		Changed: func(tx *feature.Tx, peer string, c feature.ContactChange) error {
			return r.in(tx).contactChanged(peer, c)
		},
		Forget: func(tx *feature.Tx, peer string, erase bool) error {
			if err := r.in(tx).forget(peer); err != nil || !erase {
				return err
			}
			return r.in(tx).posts().ErasePeer(peer)
		},
		Expire:    func(tx *feature.Tx, until int64) error { return r.posts().In(tx).ExpireShared(until) },
		Returned:  func(tx *feature.Tx, a store.Absence) error { return r.posts().In(tx).Returned(a) },
		Turn:      r.upkeep,
		Unreached: func(tx *feature.Tx) ([]string, error) { return r.in(tx).unreached() },
		Covers: func(tx *feature.Tx, name string, m feature.Message) (bool, bool, error) {
			return r.in(tx).covers(name, m)
		},
		Account: func(tx *feature.Tx, m feature.Message) (string, bool, error) { return r.posts().In(tx).Account(m) },
	}
}

// txn is a transaction on the tables of rooms.
type txn struct {
	*feature.Tx
	self   string // this identity's ACE ID
	isList func(string) bool
	rooms  Rooms
	sentAt int64 // of the control message that is being applied, or 0
}

func (r Rooms) in(tx *feature.Tx) txn { return txn{tx, r.Endpoint.ACEID(), r.IsList, r, 0} }

func (tx txn) state() roomstate.Tx { return roomstate.Tx{Tx: tx.Tx, Self: tx.self} }

func (tx txn) queue() queue.Queue { return queue.In(tx.Tx) }

func (tx txn) posts() post.Tx { return tx.rooms.posts().In(tx.Tx) }

func (r Rooms) view(ctx context.Context, f func(txn) error) error {
	return r.Endpoint.FeatureHost().View(ctx, func(tx *feature.Tx) error { return f(r.in(tx)) })
}

func (r Rooms) update(ctx context.Context, f func(txn) error) error {
	return r.Endpoint.FeatureHost().Update(ctx, func(tx *feature.Tx) error { return f(r.in(tx)) })
}

// List returns all rooms, ordered by name.
func (r Rooms) List(ctx context.Context) (list []Room, err error) {
	err = r.view(ctx, func(tx txn) error {
		ids, err := tx.Texts("SELECT id FROM room WHERE state <> 'unknown' ORDER BY name /* scans: all are listed */")
		list = make([]Room, len(ids))
		for i := 0; err == nil && i < len(ids); i++ {
			list[i], _, err = tx.room(ids[i])
		}
		return err
	})
	return list, err
}

// Find returns the room with a local name, in any case, or with an ID.
func (r Rooms) Find(ctx context.Context, nameOrID string) (room Room, found bool, err error) {
	err = r.view(ctx, func(tx txn) error {
		id := nameOrID
		if _, err := tx.Row("SELECT id FROM room WHERE name = ?", []any{roster.Fold(nameOrID)}, &id); err != nil {
			return err
		}
		room, found, err = tx.roomOrUnknown(id)
		return err
	})
	return room, found, err
}

// Shared returns the rooms of which a peer is or was a member, those with the present
// member first.
func (r Rooms) Shared(ctx context.Context, peer string) (list []Room, err error) {
	err = r.view(ctx, func(tx txn) error {
		ids, err := tx.Texts("SELECT room FROM room_member WHERE peer = ? ORDER BY gone, joined_at, room", peer)
		list = make([]Room, len(ids))
		for i := 0; err == nil && i < len(ids); i++ {
			list[i], _, err = tx.room(ids[i])
		}
		return err
	})
	return list, err
}
