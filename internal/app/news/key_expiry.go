package news

import (
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/feature/notify"
)

// keyReminderSeconds is how long before the signing key expires the warning is repeated.
const keyReminderSeconds = 7 * 86400

// keyNotice returns the latest notice that is due for a signing key, and when it became due.
// The line is "" if none is due.
func keyNotice(expiresAt, now int64) (line string, dueAt int64) {
	left := expiresAt - now
	if expiresAt == 0 || left >= app.KeyEndsSoon {
		return "", 0
	}
	if left <= 0 {
		return "Your signing key has expired, so you cannot send or receive. Run ace identity delegate.", expiresAt
	}

	date := time.Unix(expiresAt, 0).UTC().Format(time.DateOnly)
	line = "Your signing key expires on " + date + " (UTC). Run ace identity delegate."
	if left <= keyReminderSeconds {
		return line, expiresAt - keyReminderSeconds
	}
	return line, expiresAt - app.KeyEndsSoon
}

// noteKeyExpiry adds the due notice about the signing key, unless some process has done so.
func (a *announcer) noteKeyExpiry(ctx context.Context, s *app.Session) error {
	now := s.Now()
	line, dueAt := keyNotice(s.KeyEnds(), now)
	if line == "" {
		return nil
	}

	_, hasDesktop := a.desktop()
	canAnnounce := hasDesktop || a.config().Notify.URL != ""
	replacesKey := slices.Contains([]string{"ace identity delegate", "ace identity rotate", "ace identity recover"}, a.app.Options.Command)
	if !canAnnounce || replacesKey {
		return nil
	}

	return s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error {
		last, err := tx.KeyNotice()
		if err != nil || last == dueAt {
			return err
		}
		if err := tx.SetKeyNotice(dueAt); err != nil {
			return err
		}
		return notify.Owner(tx, line, now)
	})
}
