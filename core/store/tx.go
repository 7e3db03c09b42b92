package store

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/sqlconn"
)

// Tx is one transaction. It is valid only during the function that received it
// and is not safe for concurrent use. Its methods fail once its context is done.
type Tx struct {
	ctx         context.Context
	conn        *sqlconn.Conn
	store       *Store
	writes      bool
	scrub       bool
	deletedKeys []string // prekeys whose rows it has deleted
}

// Version identifies a state of the store as seen by a write transaction. Equal
// versions mean the same state, except for changes made in [Tx.unversioned]. One
// state may have several versions.
type Version struct {
	conn   *sqlconn.Conn // the counters belong to one connection
	others int64         // SQLite's data_version, which covers other connections
	own    int64         // rows changed by this connection
}

// Version returns the store's version, including the changes of tx.
func (tx *Tx) Version() (v Version, err error) {
	_, err = tx.get("PRAGMA data_version", nil, &v.others)
	v.conn, v.own = tx.conn, tx.conn.TotalChanges()-tx.store.unversioned
	return v, err
}

func (tx *Tx) commit() error {
	if err := tx.ctx.Err(); err != nil {
		return err
	}
	return failed(tx.ctx, tx.conn.Commit())
}

var errReadOnly = fault.New(fault.StorageFailed, "a read transaction cannot change the store")

// statement returns a statement with its parameters bound.
func (tx *Tx) statement(query string, args []any) (*sqlconn.Stmt, error) {
	if err := tx.ctx.Err(); err != nil {
		return nil, err
	}
	s, err := tx.conn.Prepare(query)
	if err != nil {
		return nil, err
	}
	if !tx.writes && !s.ReadOnly() {
		return nil, errReadOnly
	}
	return s, s.Bind(args)
}

// exec runs a statement and returns how many rows it changed.
func (tx *Tx) exec(query string, args ...any) (int64, error) {
	s, err := tx.statement(query, args)
	if err == nil {
		err = s.Run()
	}
	if err != nil {
		return 0, failed(tx.ctx, err)
	}
	return tx.conn.Changes(), nil
}

// run is exec without the row count.
func (tx *Tx) run(query string, args ...any) error {
	_, err := tx.exec(query, args...)
	return err
}

// script runs statements without parameters and does not cache them.
func (tx *Tx) script(text string) error { return failed(tx.ctx, tx.conn.Script(text)) }

// get scans the one row of a query and reports whether there is one.
func (tx *Tx) get(query string, args []any, into ...any) (bool, error) {
	s, err := tx.statement(query, args)
	if err != nil {
		return false, failed(tx.ctx, err)
	}
	ok, err := s.Step()
	if err != nil || !ok {
		return false, failed(tx.ctx, err)
	}
	defer s.Reset()
	return true, failed(tx.ctx, s.Scan(into...))
}

// rows collects the rows of a query using scan, which must not run another
// query.
func rows[T any](tx *Tx, scan func(row scanner) (T, error), query string, args ...any) ([]T, error) {
	s, err := tx.statement(query, args)
	if err != nil {
		return nil, failed(tx.ctx, err)
	}
	defer s.Reset()
	var out []T
	for {
		more, err := s.Step()
		if err != nil || !more {
			return out, failed(tx.ctx, err)
		}
		v, err := scan(s)
		if err != nil {
			return nil, failed(tx.ctx, err)
		}
		out = append(out, v)
	}
}

// scanner is a row of a query.
type scanner interface{ Scan(into ...any) error }
