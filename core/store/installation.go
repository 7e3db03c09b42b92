package store

// The counters of [Tx.OtherInstallation] and [Tx.TakeInstallationChange].
const (
	otherInstallation  = "other_installation"
	installationChange = "installation_change"
)

// OtherInstallation returns the issuedAt of the last descriptor of this identity that a relay
// has served and that this store has not published, or 0.
func (tx *Tx) OtherInstallation() (issuedAt int64, err error) {
	issuedAt, _, err = tx.counter(otherInstallation)
	return issuedAt, err
}

// SetOtherInstallation sets the result of [Tx.OtherInstallation].
func (tx *Tx) SetOtherInstallation(issuedAt int64) error {
	if known, err := tx.OtherInstallation(); err != nil || known == issuedAt {
		return err
	}
	if err := tx.setCounter(installationChange, 1); err != nil {
		return err
	}
	return tx.setCounter(otherInstallation, issuedAt)
}

// TakeInstallationChange reports whether [Tx.OtherInstallation] has changed since the last call.
// The other installation may then have fetched packets that this one needs.
func (tx *Tx) TakeInstallationChange() (bool, error) {
	if _, changed, err := tx.counter(installationChange); err != nil || !changed {
		return false, err
	}
	return true, tx.run("DELETE FROM counter WHERE name = ?", installationChange)
}
