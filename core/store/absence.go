package store

import (
	"strconv"

	"github.com/ace-toolkit/ace/core/wire"
)

// Absence is a period from which this identity may lack messages. It is zero for none.
type Absence struct {
	From, Until int64
	// Restored means that the store is a backup from the start of the period. Otherwise nothing
	// was fetched for longer than a relay keeps a packet.
	Restored bool
}

// The names of counters.
const (
	onlineAt        = "online_at"
	restorePending  = "absence_restore_pending"
	absenceFrom     = "absence_from"
	absenceUntil    = "absence_until"
	absenceRestored = "absence_restored"
)

// onlineInterval limits how often [Tx.SetOnline] is needed, so that a pull rarely commits for it.
const onlineInterval = 6 * 3600

// lastOnline returns a recent time at which the identity has fetched, or 0. Upkeep follows or
// accompanies a fetch, and earlier releases have recorded only that.
func (tx *Tx) lastOnline() (int64, error) {
	fetched, _, err := tx.counter(onlineAt)
	if err != nil {
		return 0, err
	}
	upkeep, err := tx.UpkeepTimes()
	return max(fetched, upkeep.Done), err
}

// OpenAbsence returns the absence that ends if the identity fetches at now. due reports
// whether that fetch must be recorded with [Tx.SetOnline].
func (tx *Tx) OpenAbsence(now int64) (a Absence, due bool, err error) {
	last, err := tx.lastOnline()
	if err != nil || last == 0 {
		return a, true, err
	}
	_, restored, err := tx.counter(restorePending)
	if restored || now-last > wire.OfflineWindowSeconds {
		return Absence{From: min(last, now), Until: now, Restored: restored}, true, err
	}
	return a, now-last >= onlineInterval, err
}

// SetOnline records that a relay has accepted the identity's clock and requests at now. It
// returns the absence that this ends.
func (tx *Tx) SetOnline(now int64) (Absence, error) {
	a, _, err := tx.OpenAbsence(now)
	if err == nil {
		err = tx.setCounter(onlineAt, now)
	}
	if err == nil {
		err = tx.run("DELETE FROM counter WHERE name = ?", restorePending)
	}
	if err != nil || a == (Absence{}) {
		return a, err
	}
	for name, value := range map[string]any{absenceFrom: a.From, absenceUntil: a.Until, absenceRestored: a.Restored} {
		if err := tx.run("INSERT OR REPLACE INTO counter VALUES (?, ?)", name, value); err != nil {
			return a, err
		}
	}
	return a, nil
}

// LastAbsence returns the open absence, or else the last one that has ended.
func (tx *Tx) LastAbsence(now int64) (Absence, error) {
	a, _, err := tx.OpenAbsence(now)
	if err != nil || a != (Absence{}) {
		return a, err
	}
	_, err = tx.get("SELECT f.value, u.value, r.value FROM counter AS f, counter AS u, counter AS r WHERE f.name = ? AND u.name = ? AND r.name = ?",
		[]any{absenceFrom, absenceUntil, absenceRestored}, &a.From, &a.Until, &a.Restored)
	return a, err
}

// OpenAbsenceIfRestored starts an absence if the store is a snapshot that has no prekey yet.
// lastPublished stands in for a fetch that was never recorded.
func (tx *Tx) OpenAbsenceIfRestored(lastPublished int64) error {
	restored, err := tx.IsRestored()
	if err != nil || !restored {
		return err
	}
	if used, err := tx.get("SELECT 1 FROM prekey WHERE peer = '' LIMIT 1", nil, new(int)); err != nil || used {
		return err
	}
	if err := tx.run("INSERT OR IGNORE INTO counter VALUES (?, ?)", onlineAt, lastPublished); err != nil {
		return err
	}
	return tx.setCounter(restorePending, 1)
}

// ToldOfAbsence reports whether a reader has been told of an absence.
func (tx *Tx) ToldOfAbsence(reader string, a Absence) (bool, error) {
	told, err := tx.note("absence " + reader)
	return told == strconv.FormatInt(a.From, 10), err
}

// SetToldOfAbsence sets the result of [Tx.ToldOfAbsence].
func (tx *Tx) SetToldOfAbsence(reader string, a Absence) error {
	return tx.setNote("absence "+reader, strconv.FormatInt(a.From, 10))
}

// HasContact reports whether any peer is admitted.
func (tx *Tx) HasContact() (bool, error) {
	return tx.get("SELECT 1 FROM contact WHERE state = 'admitted' AND permit_under >= '' LIMIT 1", nil, new(int))
}
