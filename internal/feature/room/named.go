package room

import (
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// Exists reports whether a store has a room with a local name or an ID. It needs no keys.
func Exists(tx *store.Tx, nameOrID string) (bool, error) {
	return tx.ForFeature().Row("SELECT 1 FROM room WHERE name = ? UNION ALL SELECT 1 FROM room WHERE id = ?", []any{roster.Fold(nameOrID), nameOrID}, new(int64))
}
