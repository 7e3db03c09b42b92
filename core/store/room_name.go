package store

import "strings"

// IsRoomName reports whether a room has a name, in any case.
func (tx *Tx) IsRoomName(name string) (bool, error) {
	return tx.get("SELECT 1 FROM room WHERE name = ?", []any{NormalName(strings.ToLower(name))}, new(int))
}
