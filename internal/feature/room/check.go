package room

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// CheckOwner returns the error with which an owner's operation would refuse this identity.
//
// Code: not_permitted, with [ErrNotMember] or [ErrNotOwner].
func (r Rooms) CheckOwner(ctx context.Context, roomID string) error {
	return r.view(ctx, func(tx txn) error {
		_, err := tx.owned(roomID)
		return err
	})
}

// CheckForm checks that a room can have a typed name, without an identity. Code:
// invalid_argument.
func CheckForm(typed string) error {
	if !roster.IsName(roster.Fold(typed)) {
		return fault.New(fault.InvalidArgument, "a room's name has up to %d letters, digits, hyphens and underscores, such as %s", roster.MaxNameLength, roster.NameFrom(typed, "team"))
	}
	return nil
}
