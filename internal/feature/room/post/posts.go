// Package post has the posts of rooms, with their timeline, withdrawals and shares.
// docs/spec/room-history.md specifies the messages of the last two.
//
// Each author sends a copy of a post to each member. A copy is an ordinary text or file whose thread
// ID names the room, so the outbox delivers it like any other message.
//
// The package knows the members only through package roomstate. Package room calls the methods of
// [Tx] from the endpoint's hooks, and when the membership changes.
package post

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// Posts are the posts of one endpoint.
type Posts struct {
	Endpoint *core.Endpoint
	// WakesOnAll reports whether every post of a room wakes agents and handlers.
	WakesOnAll func(roomstate.Room) bool
	// IsLegacy reports whether a member is known to run a release without withdrawals and shares.
	IsLegacy func(tx *feature.Tx, room, peer string) (bool, error)
}

// Tx is a transaction on the tables of posts.
type Tx struct {
	roomstate.Tx
	posts Posts
}

// In returns the posts within a transaction.
func (r Posts) In(tx *feature.Tx) Tx { return Tx{roomstate.Tx{Tx: tx, Self: r.Endpoint.ACEID()}, r} }

func (tx Tx) queue() queue.Queue { return queue.In(tx.Tx.Tx) }

func (tx Tx) isLegacy(room, peer string) (bool, error) {
	return tx.posts.IsLegacy(tx.Tx.Tx, room, peer)
}

func (r Posts) view(ctx context.Context, f func(Tx) error) error {
	return r.Endpoint.FeatureHost().View(ctx, func(tx *feature.Tx) error { return f(r.In(tx)) })
}

func (r Posts) update(ctx context.Context, f func(Tx) error) error {
	return r.Endpoint.FeatureHost().Update(ctx, func(tx *feature.Tx) error { return f(r.In(tx)) })
}

// change commits an operation and then tries to send what it calls for. The next pull or
// upkeep repeats what fails.
func (r Posts) change(ctx context.Context, f func(Tx) error) error {
	if err := r.update(ctx, f); err != nil {
		return err
	}
	_ = r.Endpoint.FeatureHost().Turn(ctx)
	return nil
}

// Control handles a withdrawal or a share, and ignores other control messages.
func (tx Tx) Control(m feature.Message) error {
	switch m.Type {
	case withdrawType:
		return queue.Handle(m, tx.onWithdraw)
	case shareType:
		return queue.Handle(m, func(from string, body shareBody) error { return tx.onShare(from, body, m.Withholds) })
	case sharedType:
		return queue.Handle(m, tx.onShared)
	}
	return nil
}
