package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// noteOnline records that a relay has just served the identity, and tells the features if that
// ends an absence.
func (e *Endpoint) noteOnline(ctx context.Context) error {
	now, err := e.now()
	if err != nil || len(e.relays) == 0 {
		return err
	}
	var due bool
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		_, due, err = tx.OpenAbsence(now)
		return err
	})
	if err != nil || !due {
		return err
	}
	return e.store.Update(ctx, func(tx *store.Tx) error {
		ended, err := tx.SetOnline(now)
		if err != nil || ended == (store.Absence{}) {
			return err
		}
		return e.features.Returned(tx, ended, now)
	})
}
