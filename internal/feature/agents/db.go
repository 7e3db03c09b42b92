package agents

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// SQL is the part of a feature's access to the store that needs no keys.
type SQL interface {
	Exec(query string, args ...any) (int64, error)
	Row(query string, args []any, into ...any) (bool, error)
	Rows(query string, args []any, each func() error, into ...any) error
}

// Store is an open store, or one that a command without a passphrase reads.
type Store interface {
	View(context.Context, func(*store.Tx) error) error
	Update(context.Context, func(*store.Tx) error) error
}

// transact runs f in a transaction. A write transaction commits if f returns nil.
func (r *Registry) transact(ctx context.Context, write bool, f func(*store.Tx) error) error {
	return r.use(func(s Store) error {
		if write {
			return s.Update(ctx, f)
		}
		return s.View(ctx, f)
	})
}

// db is transact for the feature's own queries.
func (r *Registry) db(ctx context.Context, write bool, f func(SQL) error) error {
	return r.transact(ctx, write, func(tx *store.Tx) error { return f(tx.ForFeature()) })
}

// read calls f in a read transaction, with the view of a caller that is no agent.
func (r *Registry) read(ctx context.Context, f func(SQL, view) error) error {
	v, err := r.view()
	if err != nil {
		return err
	}
	return r.db(ctx, false, func(tx SQL) error { return f(tx, v) })
}
