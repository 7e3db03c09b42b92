package store

// otherInstallation names the counter of [Tx.OtherInstallation].
const otherInstallation = "other_installation"

// OtherInstallation returns the issuedAt of the last descriptor of this identity that a relay
// has served and that this store has not published, or 0.
func (tx *Tx) OtherInstallation() (issuedAt int64, err error) {
	issuedAt, _, err = tx.counter(otherInstallation)
	return issuedAt, err
}

// SetOtherInstallation sets the result of [Tx.OtherInstallation].
func (tx *Tx) SetOtherInstallation(issuedAt int64) error {
	return tx.setCounter(otherInstallation, issuedAt)
}
