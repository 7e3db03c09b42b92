package store

const keyNotice = "key_notice"

// KeyNotice returns the due time of the last notice about the expiry of the signing key, or 0.
func (tx *Tx) KeyNotice() (dueAt int64, err error) {
	dueAt, _, err = tx.counter(keyNotice)
	return dueAt, err
}

// SetKeyNotice sets the result of [Tx.KeyNotice].
func (tx *Tx) SetKeyNotice(dueAt int64) error { return tx.setCounter(keyNotice, dueAt) }
