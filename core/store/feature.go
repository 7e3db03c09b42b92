package store

import (
	"cmp"
	"context"
)

// ForFeature returns the transaction in the form that ace's bundled features use for their
// own tables. It is not for other programs, and its result may change in any release.
func (tx *Tx) ForFeature() featureTx { return featureTx{tx} }

// featureTx implements SQL of internal/feature, which documents the methods.
type featureTx struct{ tx *Tx }

func (f featureTx) Context() context.Context { return f.tx.ctx }

func (f featureTx) Exec(query string, args ...any) (int64, error) { return f.tx.exec(query, args...) }

func (f featureTx) Erase(query string, args ...any) (int64, error) {
	n, err := f.tx.exec(query, args...)
	f.tx.scrub = f.tx.scrub || n > 0
	return n, err
}

func (f featureTx) Row(query string, args []any, into ...any) (bool, error) {
	return f.tx.get(query, args, into...)
}

func (f featureTx) Rows(query string, args []any, each func() error, into ...any) error {
	var stopped error // rows would report it as a failure of the store
	_, err := rows(f.tx, func(r scanner) (none struct{}, err error) {
		if err := r.Scan(into...); err != nil {
			return none, err
		}
		stopped = each()
		return none, stopped
	}, query, args...)
	return cmp.Or(stopped, err)
}

func (f featureTx) Seal(table, key string, value []byte) []byte {
	return f.tx.sealBody(featureTables, table, key, value)
}

func (f featureTx) Open(table, key string, sealed []byte) ([]byte, error) {
	return f.tx.openBody(featureTables, table, key, sealed)
}

func (f featureTx) Try(try func() error) error {
	if err := f.tx.run("SAVEPOINT feature"); err != nil {
		return err
	}
	failure := try()
	if failure != nil {
		if err := f.tx.run("ROLLBACK TO feature"); err != nil {
			return err
		}
	}
	err := f.tx.run("RELEASE feature")
	return cmp.Or(err, failure)
}
