package store

import "strings"

// ReportedOverdue returns the keys of the overdue messages of which a reader has been told
// before the store recorded their expiry.
func (tx *Tx) ReportedOverdue(reader string) ([]string, error) {
	keys, err := tx.note("overdue " + reader)
	return strings.Fields(keys), err
}

// SetReportedOverdue sets the result of [Tx.ReportedOverdue]. Keys contain no spaces.
func (tx *Tx) SetReportedOverdue(reader string, keys []string) error {
	return tx.setNote("overdue "+reader, strings.Join(keys, " "))
}
