package app

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
)

// BehindHint helps with an installation that is not the newest one.
const BehindHint = "another installation went on after the backup: use that one, or take the identity back with the next root (ace identity recover); ace identity backup restore --offline before that keeps the contacts and messages of the backup"

// settleRestored is done before the first thing a restored identity does at its
// relay: it makes sure that nobody knows of events that the log lacks, and
// publishes a new prekey, before anything is received. A sender whose packet
// cannot be opened any more then finds another prekey than the one it used,
// which ends its message otherwise (06#outbox-sender). Who sends nothing is told
// of it by a request (see [core.Endpoint.Upkeep]).
//
// Unasked says that the command is no ace publish: what was unregistered before the
// backup does nothing at its relay until then.
func (a *App) settleRestored(ctx context.Context, s *Session, unasked bool) error {
	backupAt, pending, err := s.Identity().Store.Restored()
	if err != nil || !pending {
		return err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	found, err := s.Endpoint().CompareLog(ctx)
	if err == nil {
		// A log that no descriptor carries any more still bounds a registration
		// (07#registration).
		_, err = s.Endpoint().Publish(ctx, core.PublishOptions{Force: true, Unasked: unasked})
	}
	if errors.Is(err, fault.KELConflict) || apperr.RemoteIs(err, relayapi.StaleSeq) || apperr.RemoteIs(err, fault.KELConflict) {
		return apperr.Hintf(err, "%s", BehindHint)
	}
	if err != nil {
		return err
	}
	if err := s.Identity().Store.ConfirmRestored(); err != nil {
		return err
	}
	a.Say("%s was restored from a backup of %s; its relay's log: %s; a new descriptor is published",
		s.Identity().Name, view.UTC(backupAt), found)
	return nil
}

// Warnings tells what is missing or wrong with the settings, the policy and the
// files of an identity. A next root that lies on the same machine is stolen together with
// the root it is to recover from (01#rotation-and-recovery).
func (s *Session) Warnings(ctx context.Context) (all []string) {
	if err := s.CheckPolicy(ctx); err != nil {
		all = append(all, fmt.Sprintf("%v; nothing goes out or comes in until the rule is corrected", err))
	}
	if s.Relay() == "" {
		all = append(all, fmt.Sprintf("there is no relay yet: set one with ace --as %s publish --relay URL", s.Identity().Name))
	}
	if at, pending, err := s.Identity().Store.Restored(); err != nil || pending {
		all = append(all, fmt.Sprintf("restored from a backup of %s and not yet settled with its relay: ace --as %s publish", view.UTC(at), s.Identity().Name))
	}
	path := s.Identity().Settings.NextRoot
	if path == "" || s.Identity().Settings.Dev {
		return all
	}
	if _, err := os.Stat(path); err == nil {
		all = append(all, fmt.Sprintf("the next root is still on this machine: move %s to a safe place", path))
	}
	return all
}
