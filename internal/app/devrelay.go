package app

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/devrelay"
)

// RelayDev is the value of --relay that stands for the development relay.
const RelayDev = "dev"

// DevRelays returns this user's development relays, as this command sees them.
func (a *App) DevRelays() devrelay.Scope {
	home, _ := filepath.Abs(a.DataDir()) // it only helps to choose a relay
	return devrelay.Scope{
		Dir:   devrelay.DirOf(a.Options.Process.Env),
		Home:  home,
		Suite: a.Options.Process.Env(devrelay.SuiteVariable),
	}
}

// followedRelay returns the relay of an identity that follows the development relay. It is
// the stored one for as long as that runs.
func (a *App) followedRelay(stored string) string {
	relays := a.DevRelays()
	if _, runs := relays.Running(stored); runs {
		return stored
	}

	next := relays.Successor()
	if next == "" {
		return stored // a request there reports that it has stopped
	}
	return next
}

// saveFollowedRelay records that an identity has followed to another development relay, so
// that it stays there when a third one starts. The next send or pull publishes it there.
func (a *App) saveFollowedRelay(ctx context.Context, endpoint *core.Endpoint, id *Identity, relay string) error {
	stored := id.Settings.Relay
	if !id.Settings.FollowDev || relay == stored || relay != a.followedRelay(stored) {
		return nil
	}

	if err := endpoint.Store().Update(ctx, a.makeUpkeepDue); err != nil {
		return err
	}

	saved := *id // see nameEcho
	id.Settings.Relay = relay
	return a.ChangeSettings(&saved, func(s *config.Settings) error {
		if s.FollowDev && s.Relay == stored {
			s.Relay = relay
		}
		return nil
	})
}

// makeUpkeepDue dates a recent run of upkeep back by an hour; see [core.Endpoint.ClaimUpkeep].
func (a *App) makeUpkeepDue(tx *store.Tx) error {
	times, err := tx.UpkeepTimes()
	if err != nil {
		return err
	}

	const hour = 3600
	due := a.Now() - hour
	if times.Done == 0 || times.Done > due {
		if err := tx.SetUpkeepDone(due); err != nil {
			return err
		}
	}
	return tx.SetUpkeepTried(0)
}

// echoName is the petname of the echo agent of a development relay.
const echoName = "echo"

// nameEcho gives the petname echo to the development relay's echo agent. It moves
// the name from an earlier echo agent, but never from a peer that the user named.
func (a *App) nameEcho(ctx context.Context, s *Session) error {
	if !s.Identity().Settings.Dev {
		return nil
	}
	echo := a.echoAt(s.Relay())
	if echo == "" || echo == s.Identity().Settings.Echo {
		return nil
	}
	named, err := s.Endpoint().Resolve(ctx, echoName)
	switch {
	case errors.Is(err, fault.UnknownPeer):
	case err != nil:
		return err
	case named != s.Identity().Settings.Echo:
		return nil
	default:
		if err := s.Endpoint().SetName(ctx, named, ""); err != nil {
			return err
		}
	}
	if err := s.Endpoint().SetName(ctx, echo, echoName); err != nil {
		return err
	}
	// ChangeSettings reloads the settings of its argument. Pass a copy, because the
	// caller may be trying a relay or a handle that it saves only after publishing.
	saved := *s.Identity()
	s.Identity().Settings.Echo = echo
	return a.ChangeSettings(&saved, func(s *config.Settings) error {
		s.Echo = echo
		return nil
	})
}

// echoAt returns the ACE ID of a development relay's echo agent, or "".
func (a *App) echoAt(relay string) string {
	relays, err := a.DevRelays().List()
	if err != nil {
		return "" // commands that need the relay report the error
	}
	for _, d := range relays {
		if d.URL == relay {
			return d.Echo
		}
	}
	return ""
}
