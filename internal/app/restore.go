package app

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// BehindHint is the hint for a restored identity whose log is outdated.
const BehindHint = "another installation changed the keys after this backup; use that one, or run ace identity recover with the recovery key (run ace identity backup restore --offline first to keep the backup's contacts and messages)"

// settleRestored runs before a restored identity first uses its relay. It checks
// that the relay has no newer log, and publishes a new prekey before anything is
// received. A sender whose packet no longer decrypts needs that prekey to retry
// (06#outbox-sender). Other peers get it with a request; see [core.Endpoint.Upkeep].
// unasked is false only for ace publish, which alone registers an identity that was
// unpublished before the backup.
func (a *App) settleRestored(ctx context.Context, s *Session, unasked bool) error {
	backupAt, pending, err := s.Identity().Store.Restored()
	if err != nil || !pending {
		return err
	}
	if err := s.reconcileRestoredFiles(ctx); err != nil {
		return err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	_, err = s.Endpoint().CompareLog(ctx)
	if err == nil {
		// The relay checks a registration against its log even after the descriptor has
		// expired (07#registration).
		_, err = s.Endpoint().Publish(ctx, core.PublishOptions{Force: true, Unasked: unasked})
	}
	if errors.Is(err, fault.KELConflict) || apperr.RemoteIs(err, relayapi.StaleSeq) || apperr.RemoteIs(err, fault.KELConflict) {
		return apperr.SetHint(err, "%s", BehindHint)
	}
	if err != nil {
		return err
	}
	// The store may be older than the restored keys, and has then found a descriptor that it expects.
	if err := s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error { return tx.SetOtherInstallation(0) }); err != nil {
		return err
	}
	if err := s.Identity().Store.ConfirmRestored(); err != nil {
		return err
	}
	a.Say("%s was restored from a backup of %s, and new messages now come to this machine", view.Identity(s.Identity().Name), view.UTC(backupAt))
	return nil
}
