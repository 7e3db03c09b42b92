package feature

// Run is [SQL.Exec] without the number of changed rows.
func (tx *Tx) Run(query string, args ...any) error {
	_, err := tx.Exec(query, args...)
	return err
}

// Exists reports whether a query, whose only column is an integer, has a row.
func (tx *Tx) Exists(query string, args ...any) (bool, error) { return tx.Row(query, args, new(int64)) }

// Texts returns the only column of a query.
func (tx *Tx) Texts(query string, args ...any) (all []string, err error) {
	var text string
	err = tx.Rows(query, args, func() error { all = append(all, text); return nil }, &text)
	return all, err
}
